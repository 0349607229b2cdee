#!/bin/sh
# certificates.sh NAME ID@HOST:PORT...: create or renew the Secrets NAME-ca, NAME-members,
# NAME-provisioner and NAME-client.  Those that exist are mounted below /secrets, and keep their keys.
# It also refuses changes of the members that are not safe.  The environment has LABELS as a JSON
# object, and the RELEASE and the SIZE of its members.
set -eu
name=$1
shift
ACCOUNT=/var/run/secrets/kubernetes.io/serviceaccount

refuse()
{
	echo "$*" | tee /dev/termination-log >&2
	exit 2 # the Job does not try again
}

restore() # SOURCE DESTINATION
{
	[ ! -e "$1" ] || cp "$1" "$2"
}

# A member keeps its address, and an id is never used again.
check_member() # ID@HOST:PORT
{
	same_id=$(echo "$before" | grep "^${1%@*}@" || true)
	if [ -n "$same_id" ]; then
		[ "$same_id" = "$1" ] ||
			refuse "cannot move member $same_id to ${1#*@}: keep clusterDomain and the order of members.ids;" \
				"if the members have never found each other, uninstall and delete the Secret $name-members"
		kept=$((kept + 1))
	elif [ "${1%@*}" -le "$(echo "$before" | sort -n | sed -n '$s/@.*//p')" ]; then
		refuse "members.ids has the id ${1%@*}, but the members are $(echo "$before" | cut -d@ -f1 | xargs):" \
			"list these, and give a new member a higher id"
	fi
}

# A member that is dropped while it votes would count as down for ever.
check_dropped() # ID@HOST:PORT...
{
	dropped=$(echo "$before" | grep -vF "$(for member; do echo "@${member#*@}"; done)" | cut -d@ -f1)
	[ -n "$dropped" ] || return 0
	for member; do
		host=${member#*@}
		voters=$(curl -fs --noproxy '*' --max-time 15 "http://${host%:*}:9470/status.json" |
			sed -n 's/.*"node_ids": *"\([0-9 ]*\)".*/\1/p')
		[ -z "$voters" ] || break
	done
	[ -n "$voters" ] || refuse "members.ids is shorter than before, and no member answers: list all of $(echo "$before" | cut -d@ -f1 | xargs)"
	for id in $dropped; do
		case " $voters " in
		*" $id "*) refuse "members.ids drops $id, which is still a member: first run veristore-admin member remove $id" ;;
		esac
	done
}

# It leaves the status in `code`, and the body in /tmp/reply.
ask() # METHOD GROUP PATH [CURL_ARGUMENT...]
{
	method=$1 url="https://$api/$2/namespaces/$(cat $ACCOUNT/namespace)/$3"
	shift 3
	code=$(curl -sS --max-time 60 -o /tmp/reply -w '%{http_code}' --cacert $ACCOUNT/ca.crt -H @/tmp/authorization \
		-X "$method" "$@" "$url")
	case $method:$code in
	*:20? | GET:404) ;;
	*) cat /tmp/reply >&2 && exit 1 ;;
	esac
}

# Server-side apply, because a Role can limit that to the Secrets with these names.
store() # SUFFIX IS_IMMUTABLE KEY=FILE...
{
	secret=$name-$1 is_immutable=$2 data=
	shift 2
	for pair; do
		data="$data${data:+,} \"${pair%=*}\": \"$(base64 -w 0 "${pair#*=}")\""
	done
	ask PATCH api/v1 "secrets/$secret?fieldManager=veristore&force=true" \
		-H 'Content-Type: application/apply-patch+yaml' --data-binary @- <<-END
			{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "$secret", "labels": $LABELS},
			 "immutable": $is_immutable, "data": {$data}}
		END
	echo "stored the Secret $secret"
}

# A StatefulSet's template for claims cannot change.  So it goes, and its successor adopts the pods.
follow_size()
{
	ask GET apis/apps/v1 "statefulsets/$name"
	[ "$code" != 404 ] && ! grep -qE "\"(storage|veristore/size)\": *\"$SIZE\"" /tmp/reply || return 0
	ask DELETE apis/apps/v1 "statefulsets/$name?propagationPolicy=Orphan"
	until [ "$code" = 404 ]; do
		sleep 1
		ask GET apis/apps/v1 "statefulsets/$name"
	done
	echo "removed the StatefulSet $name without its pods, for the new size"
}

pod_of() # ID@HOST:PORT
{
	host=${1#*@}
	echo "${host%%.*}"
}

umask 077
mkdir /tmp/certificates
cd /tmp/certificates
echo "Authorization: Bearer $(cat $ACCOUNT/token)" >/tmp/authorization
case $KUBERNETES_SERVICE_HOST in
*:*) api="[$KUBERNETES_SERVICE_HOST]:$KUBERNETES_SERVICE_PORT" ;;
*) api=$KUBERNETES_SERVICE_HOST:$KUBERNETES_SERVICE_PORT ;;
esac

restore /secrets/ca/ca.key .
restore /secrets/ca/ca.crt .
restore /secrets/members/cluster.members .
restore /secrets/provisioner/identity provisioner-kubernetes.identity
restore /secrets/client/identity client-kubernetes.identity
[ -e ca.key ] || [ ! -e cluster.members ] ||
	refuse "the Secret $name-ca is missing, and the members would not trust a new CA: restore it"
if [ ! -e ca.key ]; then
	ask GET api/v1 "persistentvolumeclaims?labelSelector=app.kubernetes.io/instance=$RELEASE,app.kubernetes.io/name=veristore"
	! grep -q "\"data-$name-" /tmp/reply ||
		refuse "the Secret $name-ca is missing, but the members' claims exist: restore the Secrets, or create that one with your own CA"
fi

if [ -e cluster.members ]; then
	before=$(head -n 1 cluster.members | tr + '\n') kept=0
	for member; do
		check_member "$member"
	done
	[ $((2 * kept)) -gt "$(echo "$before" | wc -l)" ] ||
		refuse "members.ids must keep a majority of the members, because new ones get their data from those"
	check_dropped "$@"
fi

cluster='' identities=''
for member; do
	file=node-${member%@*}.identity old=/secrets/members/$(pod_of "$member")
	! grep -qsx "node=${member%@*}" "$old" || cp "$old" "$file"
	cluster=$cluster${cluster:++}$member
	identities="$identities $(pod_of "$member")=$file"
done

veristore-admin cert --cluster "$cluster" --client kubernetes --provisioner kubernetes

# First, so that no certificate outlives its CA.  Immutable, so that no later run can replace it.
[ -e /secrets/ca/ca.key ] || store ca true ca.key=ca.key ca.crt=ca.crt
# shellcheck disable=SC2086 # a list of words
store members false cluster.members=cluster.members $identities
store provisioner false identity=provisioner-kubernetes.identity
store client false identity=client-kubernetes.identity
follow_size
