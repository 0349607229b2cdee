#!/bin/bash
# Files and variables work as people save them, and users' text stays text in logs and JSON.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
need curl jq python3 openssl
unset "${!AWS_@}" {http,https,no,all}_proxy {HTTP,HTTPS,NO,ALL}_PROXY
export HOME=$T
cd "$T" || exit 1
BOM=$'\xef\xbb\xbf'

# As Ansible, Notepad and a paste from a web page leave it.
by_hand() # FILE
{
	printf '%s# managed by a tool\r\n\r\n%s' "$BOM" "$(sed 's/.*/  & \r/' "$1")" >"$1.saved"
}

vs_expect 0 '' veristore-admin cert --cluster "1@$(cl_addr 1)" --client c
vs_expect 0 '' openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 900 \
	-subj /CN=s3 -keyout s3.key -out s3.crt -addext "subjectAltName=IP:$CL_IP"
for file in node-1.identity client-c.identity s3.crt s3.key; do
	by_hand $file
done
by_hand cluster.members
mv cluster.members.saved cluster.members
vs_expect 0 '' veristore-admin cert --client later
vs_expect 0 '' grep -x "cluster=1@$(cl_addr 1)" client-later.identity
VS_CLIENT='' vs_mount "segment=4M,identity=node-1.identity.saved,cluster=1@$(cl_addr 1),s3=$CL_IP:9000,s3-tls-cert=s3.crt.saved,s3-tls-key=s3.key.saved"
mkdir "$MNT/bucket" client
vs_mount_client veristore:// "$T/client" identity=client-c.identity.saved
iconv -t UTF-16 client-c.identity >wide
vs_expect 1 UTF-16 veristore veristore:// client -o identity=wide

status_of() # KEY:SECRET PATH
{
	curl -sS --cacert s3.crt -m 60 -o /dev/null -w '%{http_code}' --aws-sigv4 aws:amz:us-east-1:s3 \
		--user "$1" -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "https://$CL_IP:9000/$2"
}

n=0
for form in %s '%s \n' '%s\n\n' '\t%s\r\n\r\n' "$BOM%s\r\n"; do
	# shellcheck disable=SC2059
	vs_expect 0 '' vs_admin key import key$((++n)) --user 0 < <(printf "$form" 'a secret')
	vs_expect 0 200 status_of "key$n:a secret" bucket
done
vs_expect 1 'one line' vs_admin key import two --user "$UID" <<<$'first-line\nsecond-line'
vs_expect 1 UTF-16 vs_admin key import wide --user "$UID" < <(echo a-secret | iconv -t UTF-16)

# U+202E reverses the rest of a line.
vs_expect 0 403 status_of unknown:unknown bucket/a%E2%80%AEtxt.exe
vs_wait 60 grep -qF 'a\xe2\x80\xaetxt' "$DATA/veristore.log" || fail "the log does not escape U+202E"

for name in $'M\xe4rz' 'back\nslash' 'März'; do
	vs_expect 0 '' vs_admin snapshot create "$name"
	vs_expect 0 '' vs_admin snapshot delete "$(printf %b "$(vs_admin snapshot list --json | jq -r '.snapshots[0].name')")"
done

# Two servers note who was asked: the proxy on port 9001, and the endpoint on 9002.
python3 - "$CL_IP" <<'END' &
import http.server, sys, threading
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        with open("asked", "a") as asked:
            print(self.server.server_port, file=asked)
        self.send_error(403)
    do_CONNECT = do_HEAD = do_GET
    def log_message(self, *args):
        pass
for port in 9001, 9002:
    threading.Thread(target=http.server.HTTPServer((sys.argv[1], port), Handler).serve_forever).start()
END
vs_wait 60 bash -c ": </dev/tcp/$CL_IP/9002" 2>/dev/null || fail "the servers do not start"

asks() # PORT SCHEME VARIABLE...
{
	: >asked
	env AWS_ACCESS_KEY_ID=a AWS_SECRET_ACCESS_KEY=b "${@:3}" \
		veristore-admin restore -o "tier-endpoint=$2://$CL_IP:9002" --list s3://bucket/files >out 2>&1 &
	vs_wait 60 test -s asked || fail "${*:3}: nobody was asked: $(cat out)"
	kill -KILL $! 2>/dev/null
	wait $! 2>/dev/null
	[ "$(head -n1 asked)" = "$1" ] || fail "${*:3}: port $(head -n1 asked) was asked"
}

proxy=http://$CL_IP:9001
asks 9001 http "HTTP_PROXY=$proxy"
asks 9001 http "http_proxy=$CL_IP:9001"$'\r'
asks 9001 https "HTTPS_PROXY=$proxy"
asks 9002 http "HTTPS_PROXY=$proxy"
asks 9002 http "HTTP_PROXY=$proxy" http_proxy=
asks 9002 http "HTTP_PROXY=$proxy" "NO_PROXY=example.org, $CL_IP"
asks 9002 http "HTTP_PROXY=$proxy" "no_proxy=$CL_IP:9002"
asks 9001 http "HTTP_PROXY=$proxy" "no_proxy=$CL_IP:9003"
