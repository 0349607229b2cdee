# The cases of S3, the schedules, the tier and the restore.  A single node outside the cluster has their buckets.
# shellcheck shell=bash

SAFE=http://192.0.2.1:9900
S3_VALUES='s3.enabled=true,s3.tlsSecret=tls,s3.keysSecret=keys,s3.keys[0].name=app,s3.keys[0].buckets={uploads}'

start_safe()
{
	VERISTORE_ACCESS_KEY=safe VERISTORE_SECRET_KEY=safe-secret VERISTORE_BUCKETS='backups tier' \
		VERISTORE_OPTIONS="s3=${SAFE#*//},s3-insecure-plaintext" \
		setsid -f sh "$SRC/tools/packaging/image/veristore-s3.sh" "$T/safe" "$T/none" >"$T/safe.log" 2>&1
}

create_secrets() # SECRET_OF_THE_KEY
{
	[ -e "$T/key" ] || openssl rand -hex 32 >"$T/key"
	[ -e "$T/tls.crt" ] || openssl req -x509 -newkey rsa:2048 -nodes -days 90 -subj /CN=localhost \
		-addext subjectAltName=DNS:localhost -keyout "$T/tls.key" -out "$T/tls.crt"
	k create secret tls tls --cert "$T/tls.crt" --key "$T/tls.key"
	k create secret generic keys --from-literal "app=$1"
	k create secret generic encryption --from-file "$T/key"
	k create secret generic aws --from-literal credentials=$'[default]\naws_access_key_id = safe\naws_secret_access_key = safe-secret\n'
}

s3() # POD SECRET PATH [CURL_ARGUMENT...]
{
	curl -sS --fail-with-body --noproxy '*' --max-time 60 --cacert "$T/tls.crt" --connect-to "::$(pod_field "$1" .status.podIP):" \
		--aws-sigv4 aws:amz:us-east-1:s3 -u "app:$2" -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "${@:4}" "https://localhost:9000/$3"
}

member_containers()
{
	k get pod -l app.kubernetes.io/component=member -o jsonpath='{..containerID}'
}

stop_all_pods()
{
	kubectl delete pod --all --timeout "${WAIT_S}s"
	eventually nothing_is_mounted
}

# Leave a cluster that has nothing of the release or its volumes, but the Secrets that a user creates.
begin_again() # SECRET_OF_THE_KEY
{
	kubectl delete namespace "$NS" --timeout "${WAIT_S}s"
	kubectl delete csidriver,storageclass,clusterrole,clusterrolebinding -l app.kubernetes.io/instance=veristore
	kubectl delete pvc --all
	kubectl get pv -o json | jq -r '.items[] | select(.spec.csi) | .metadata.name' | xargs -r kubectl delete pv
	kubectl create namespace "$NS"
	create_secrets "$1"
}

# The server of the backups is down during the installation.
serves_s3_and_backs_up()
{
	local before
	stop_all_pods
	helm uninstall veristore -n "$NS"
	k delete secret veristore-{ca,members}
	refuses "claims exist" helm install veristore "$CHART" -n "$NS"
	begin_again first-secret
	install_release --set "$S3_VALUES,snapshotSchedule.daily=7,credentialsSecret=aws,networkPolicy.enabled=true,monitoring.dashboard=true" \
		--set backup.url=s3://backups/files,backup.endpoint=$SAFE,backup.region=us-east-1,backup.keySecret=encryption
	before=$(member_containers)
	eventually s3 veristore-0 first-secret uploads/a -X PUT --data-binary object
	same "$(s3 veristore-1 first-secret uploads/a)" object
	eventually prints 'repeated: backup schedule' k logs veristore-0 -c setup
	create_volume pvc-1 $((64 << 20)) '"parameters": [{"key": "csi.storage.k8s.io/pvc/namespace", "value": "default"},
		{"key": "csi.storage.k8s.io/pvc/name", "value": "precious"}]'
	claim early pvc-1
	start_pod early early
	in_pod early 'echo kept | dd of=/data/file conv=fsync'
	refuses 403 s3 veristore-1 first-secret pvc-1/file
	eventually prints daily admin veristore-0 snapshot list
	start_safe

	k patch secret keys -p '{"stringData": {"app": "second-secret"}}'
	k annotate pod veristore-2 changed=1 # kubelet then updates its files at once
	eventually s3 veristore-0 second-secret uploads/a
	refuses 403 s3 veristore-0 first-secret uploads/a

	eventually prints 'done: backup schedule' k logs veristore-0 -c setup
	eventually admin veristore-0 backup schedule --now
	same "$(member_containers)" "$before"
}

# The namespace is deleted under running members.  The other steps are those of docs/kubernetes.md.
restores_everything()
{
	stop_all_pods
	begin_again third-secret
	install_release --set "$S3_VALUES,credentialsSecret=aws,restore.url=s3://backups/files,restore.endpoint=$SAFE,restore.keySecret=encryption" \
		--set tier.url=s3://tier/files,tier.endpoint=$SAFE,tier.keySecret=encryption
	eventually prints '^object$' s3 veristore-2 third-secret uploads/a
	k exec deployment/veristore-controller -- veristore-csi claims --identity /etc/veristore/identity | kubectl create -f -
	kubectl create -f - <<<'{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "precious"}, "spec": {
		"storageClassName": "veristore", "accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "64Mi"}}}}'
	start_pod restored precious
	same "$(in_pod restored 'cat /data/file && head -c 1000000 /dev/urandom >/data/new')" kept
	eventually admin veristore-0 tier flush
	admin veristore-0 tier backup # or it is degraded for five minutes
	eventually admin veristore-0 health
	prints files veristore-admin -s "$T/safe" bucket list tier
	delete_pods restored
}
