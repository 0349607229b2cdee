#!/bin/bash
# Client certificates as the user of a client meets them, IPv6, and the README's three commands.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"
need ip
vs_unshare --net

cl_addr()
{
	echo "[::1]:$((7000 + $1))"
}

tls() # NAME [DIRECTORY]
{
	echo "tls-ca=$T/pki/ca.crt,tls-cert=$T/${2:-pki}/$1.crt,tls-key=$T/${2:-pki}/$1.key"
}

refused() # TEXT OPTIONS: at once, whatever the timeout
{
	vs_expect 1 "$1" timeout 60 veristore "veristore://$(cl_addr 1)" "$MNT" -o "timeout=1h,$2"
}

vs_expect 0 '' veristore-admin cert --dir "$T/pki" --cluster "1@$(cl_addr 1)"
vs_expect 0 '' veristore-admin cert --dir "$T/pki" --client reader --read-only
vs_expect 0 '' veristore-admin cert --dir "$T/pki" --client brief --days 1
vs_expect 0 '' veristore-admin cert --dir "$T/foreign" --client stranger
cl_form 1 "$(tls node-1)"
echo hello >"$T/m1/hello"

refused TLS defaults
refused 'unknown CA' "$(tls client-stranger foreign)"
refused 'must be given together' "tls-ca=$T/pki/ca.crt"

client_start reader 1 "rw,$(tls client-reader)"
findmnt -no VFS-OPTIONS --mountpoint "$T/reader" | grep -qw ro || fail "a read-only certificate mounts rw"
client_holds reader hello hello
vs_expect 0 '' flock "$T/reader/hello" true
vs_expect 0 '' python3 - "$T" <<'END'
import errno, fcntl, os, sys
def gets(file, mode):
    try:
        fcntl.flock(file, mode | fcntl.LOCK_NB)
        return True
    except BlockingIOError:
        return False
with open(sys.argv[1] + "/m1/new", "w") as creator, open(sys.argv[1] + "/reader/new") as reader:
    try:
        sys.exit(f"a lock that cannot keep the new file is not refused: {gets(reader, fcntl.LOCK_SH)}")
    except OSError as error:
        assert error.errno == errno.EROFS, error
    os.fsync(creator.fileno())
    assert gets(creator, fcntl.LOCK_EX) and not gets(reader, fcntl.LOCK_SH)
    assert gets(creator, fcntl.LOCK_UN) and gets(reader, fcntl.LOCK_SH) and not gets(creator, fcntl.LOCK_EX)
END
vs_expect 1 Read-only touch "$T/reader/hello"
vs_expect 0 'read-only: its certificate is read-only' client_admin reader health
vs_expect 1 'certificate is read-only' veristore "veristore://$(cl_addr 1)" "$T/reader" -o remount,rw
client_stop reader

client_start brief 1 "$(tls client-brief)"
client_reports brief client-certificate
vs_wait 60 eval '! cl_admin 1 health >/dev/null' || fail "the member does not report its client"
vs_expect 3 client-certificate cl_admin 1 health --json
vs_expect 0 '' veristore-admin cert --dir "$T/pki" --client brief
vs_wait 60 client_is brief state healthy || fail "a renewed certificate is not loaded"
vs_wait 60 cl_admin 1 health >/dev/null || fail "the member still sees the old certificate"

# Write access is taken from a mounted client.  A shell would not notice an error at close.
echo before >"$T/brief/note" || fail "cannot write"
vs_expect 0 '' cl_admin 1 revoke client brief
rm "$T"/pki/client-brief.{crt,key,identity}
vs_expect 0 '' veristore-admin cert --dir "$T/pki" --client brief --read-only
client_reports brief mounted-read-only
for name in note new; do
	vs_expect 1 Read-only bash -c "echo after >'$T/brief/$name'"
done
client_holds brief note before
vs_wait 60 grep -q VS7008 "$T/brief.err" || fail "the change is not logged"
client_stop brief

ssh() # HOST COMMAND...
{
	bash -ec "${*:2}"
}
export -f ssh
awk '$0 == "<!-- client -->" {on = 1; next} on && /^    / {print; seen = 1; next} on && seen {exit}' "$SRC/README.md" |
	sed "s|/etc/veristore|$T/etc|g; s|/mnt/files|$MNT|g" >"$T/readme.sh"
vs_expect 0 '' env -C "$T/pki" bash -e "$T/readme.sh"
vs_mounted || fail "the README mounts nothing"
veristore-admin -s "$MNT" status --json | jq .pid >"$MNT.pid"
echo again >"$MNT/hello" && cl_holds 1 hello again
client_stop mnt
