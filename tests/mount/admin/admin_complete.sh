# bash completion of the tools: commands, words, options, objects of the store.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tools/packaging/completion/veristore-admin"
. "$SRC/tools/packaging/completion/veristore"

# completes WANT FUNCTION WORD...: what the last word can become, blank between
completes()
{
	local want=$1 function=$2
	shift 2
	COMP_WORDS=("$@")
	COMP_CWORD=$(($# - 1))
	$function 2>/dev/null
	[ "${COMPREPLY[*]}" = "$want" ] || fail "$*: \"${COMPREPLY[*]}\" instead of \"$want\""
}
A=_veristore_admin

vs_mount
vs_admin bucket create photos && vs_admin bucket create photos/old || fail "bucket create"
echo x >"$MNT/photos/one"
echo x >"$MNT/photos/two three"
completes 'status' $A veristore-admin sta
completes 'metrics' $A veristore-admin -s "$DATA" --timeout 3 met
completes 'SETBATCH' $A veristore-admin kv SETB
completes 'delete' $A veristore-admin object d
completes 'create' $A veristore-admin bucket cr
completes '--start-after' $A veristore-admin object list photos --st
completes '--watch' $A veristore-admin status --w
completes 'photos/' $A veristore-admin -s "$DATA" object get ph
completes 'photos/old/ photos/one' $A veristore-admin -s "$DATA" object get photos/o
completes 'photos/two three' $A veristore-admin -s "$DATA" object head photos/tw
echo x >"$MNT/photos/"'x$(echo expanded)'
completes 'photos/x$(echo expanded)' $A veristore-admin -s "$DATA" object get photos/x
completes 'transfer-leader' $A veristore-admin tra
completes "$DATA" $A veristore-admin -s "${DATA%a}"
(cd "$T" && completes 'mnt' $A veristore-admin object put photos/new mn) || exit 1
completes 'durability=close durability=strict durability=fsync' _veristore veristore a b -o dura
completes 'ro,cache=' _veristore veristore a b -o ro,cac
vs_unmount
