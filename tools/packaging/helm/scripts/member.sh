#!/bin/sh
# member.sh OPTIONS: run the member of this pod.  POD_NAME and POD_IP come from the environment,
# and so may S3_PORT, and RESTORE with the arguments of veristore-admin restore.
set -euf
identity=/etc/veristore/$POD_NAME
id=$(sed -n 's/^node=//p' "$identity")
# A member that replaces another begins with an empty directory.
data=/var/lib/veristore/node-$id
ln -sfn "$data" /run/veristore/data

# The daemon records beside its identity file that it has been a member, and a Secret is read-only.
# cluster= would avoid that, but would let two members with lost volumes begin an empty cluster.
ln -sfn "$identity" "$data.identity"

# The other members of a new cluster wait for this one, and get its files.  One that replaces another
# never has the lowest id.
lowest=$(head -n 1 /etc/veristore/cluster.members | tr + '\n' | sort -n | sed 's/@.*//;q')
if [ -n "${RESTORE:-}" ] && [ "$id" = "$lowest" ] && [ ! -e "$data" ]; then
	trap exit TERM
	rm -rf "$data.restoring"
	# shellcheck disable=SC2086 # a list of words
	TMPDIR=/var/lib/veristore veristore-admin restore $RESTORE "$data.restoring" &
	wait $!
	mv "$data.restoring" "$data"
	sync
fi

case $POD_IP in
*:*) any='[::]' ;;
*) any=0.0.0.0 ;;
esac
exec veristore "$data" --no-mount -f -o "identity=$data.identity,http=$any:9470${S3_PORT:+,s3=$any:$S3_PORT}${1:+,$1}"
