#!/bin/sh
# stop.sh DOMAIN: return when this pod's member may stop.  A disruption budget holds back only
# evictions, and a StatefulSet restarts its last pod even while another is down.
#
# It asks under the member's name in DNS, which goes with the release, so an uninstall does not wait.
# Without the last dot, it would find that name in /etc/hosts.
# A member without a majority may stop too, but a few such answers can be just an election.
ACCOUNT=/var/run/secrets/kubernetes.io/serviceaccount

# A namespace loses its names only after its pods.
is_namespace_deleted()
{
	case $KUBERNETES_SERVICE_HOST in
	*:*) api="[$KUBERNETES_SERVICE_HOST]" ;;
	*) api=$KUBERNETES_SERVICE_HOST ;;
	esac
	echo "Authorization: Bearer $(cat $ACCOUNT/token)" | curl -s --noproxy '*' --max-time 5 --cacert $ACCOUNT/ca.crt -H @- \
		"https://$api:$KUBERNETES_SERVICE_PORT/api/v1/namespaces/$(cat $ACCOUNT/namespace)" | grep -q '"phase": *"Terminating"'
}

doubts=0
while [ $doubts -lt 8 ]; do
	case $(curl -s --noproxy '*' --max-time 15 -o /dev/null -w '%{http_code}' "http://$POD_NAME.$1.:9470/spare") in
	200) exit ;;
	412)
		! is_namespace_deleted || exit 0
		doubts=0
		[ -n "${has_told:-}" ] || echo "not stopping until the other members are a majority without this one" >/proc/1/fd/2
		has_told=1
		;;
	*) doubts=$((doubts + 1)) ;;
	esac
	sleep 1
done
