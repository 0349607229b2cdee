#!/bin/sh
# stop.sh DOMAIN: return when this pod's member may stop.  A disruption budget holds back only
# evictions, and a StatefulSet restarts its last pod even while another is down.
#
# It asks under the member's name in DNS, which goes with the release, so an uninstall does not wait.
# Without the last dot, it would find that name in /etc/hosts.
# A member without a majority may stop too, but a few such answers can be just an election.
doubts=0
while [ $doubts -lt 8 ]; do
	case $(curl -s --noproxy '*' --max-time 15 -o /dev/null -w '%{http_code}' "http://$POD_NAME.$1.:9470/spare") in
	200) exit ;;
	412)
		doubts=0
		[ -n "${has_told:-}" ] || echo "not stopping until the other members are a majority without this one" >/proc/1/fd/2
		has_told=1
		;;
	*) doubts=$((doubts + 1)) ;;
	esac
	sleep 1
done
