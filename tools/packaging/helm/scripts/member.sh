#!/bin/sh
# member.sh OPTIONS: run the member of this pod.  POD_NAME and POD_IP come from the environment.
set -eu
identity=/etc/veristore/$POD_NAME
id=$(sed -n 's/^node=//p' "$identity")
# A member that replaces another begins with an empty directory.
data=/var/lib/veristore/node-$id
ln -sfn "$data" /run/veristore/data

# The daemon records beside its identity file that it has been a member, and a Secret is read-only.
# cluster= would avoid that, but would let two members with lost volumes begin an empty cluster.
ln -sfn "$identity" "$data.identity"

case $POD_IP in
*:*) any='[::]' ;;
*) any=0.0.0.0 ;;
esac
exec veristore "$data" --no-mount -f -o "identity=$data.identity,http=$any:9470${1:+,$1}"
