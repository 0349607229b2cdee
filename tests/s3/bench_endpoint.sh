# shellcheck shell=bash
# The S3 endpoint beside MinIO (one node) and Garage (three nodes), with one client (load.c).
# The programs minio and garage come from PATH.  SECONDS_EACH (5) is the length of a measurement.
# With BASELINE=DIRECTORY, it is compared with the VeriStore programs in that directory instead.
#
# Every system syncs before it answers a PUT: Garage is told to, and the others do by default.
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
need s3-load
[ -z "${BASELINE:-}" ] || [ -x "$BASELINE/veristore" ] || fail "$BASELINE has no veristore"
[ -n "${BASELINE:-}" ] || need minio garage

LARGE=$((64 << 20))
: "${SECONDS_EACH:=5}"
CL_OPTIONS=loglevel=warning

put() # ADDRESS/PATH CURL_OPTION...
{
	curl -fsS -o /dev/null -X PUT --aws-sigv4 aws:amz:us-east-1:s3 \
		--user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
		-H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "http://$1" "${@:2}" 2>"$T/out"
}

measure() # NAME ADDRESS
{
	local row
	vs_wait 60 put "$2/bench" || fail "$1: no bucket: $(cat "$T/out")"
	s3-load "$2" PUT 4096 16 20 0 >/dev/null && s3-load "$2" PUT $LARGE 1 2 0 >/dev/null ||
		fail "$1: cannot put the objects to read"
	for row in 'PUT 4096 1 0' 'PUT 4096 16 0' 'GET 4096 1 20' 'GET 4096 16 20' \
		"PUT $LARGE 1 2" "GET $LARGE 1 2"; do
		# shellcheck disable=SC2086
		s3-load "$2" $row "$SECONDS_EACH" || fail "$1: $row" >&2
	done >"$T/$1.rates"
}

# Garage has no versioning, and a baseline may have none, so this is compared only with MinIO.
measure_versioned() # NAME ADDRESS
{
	local row
	[ -z "${BASELINE:-}" ] || return 0
	put "$2/versioned" && put "$2/versioned?versioning=" -H 'Content-Type: application/xml' \
		-d '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>' &&
		BUCKET=versioned s3-load "$2" PUT 4096 16 64 0 >/dev/null || fail "$1: no versioned bucket: $(cat "$T/out")"
	for row in 'LIST 0 1 0' 'GET 4096 1 20' 'GET 4096 16 20' 'PUT 4096 1 0' 'PUT 4096 16 0'; do
		# shellcheck disable=SC2086
		BUCKET=versioned s3-load "$2" $row "$SECONDS_EACH" || fail "$1: versioned $row" >&2
	done >"$T/$1.versioned"
}

veristore_one() # NAME
{
	veristore "$DATA" --no-mount -o s3=9000 || fail "VeriStore does not start"
	eval "$(vs_admin key create bench --user "$UID" --env)"
	measure "$1" 127.0.0.1:9000
	measure_versioned "$1" 127.0.0.1:9000
	vs_kill
	rm -r "$DATA"
}

# Through a follower, which is the slower way.
veristore_three() # NAME
{
	local id
	CL_COUNT=3
	CL_MEMBERS=1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3)
	for id in 1 2 3; do
		cl_start $id "s3=900$id"
	done
	id=$(($(cl_leader) % 3 + 1))
	eval "$(cl_admin $id key create bench --user "$UID" --env)"
	measure "$1" 127.0.0.1:900$id
	cl_stop 1 2 3
	rm -r "$T"/d[123]
}

minio_one()
{
	MINIO_ROOT_USER=$AWS_ACCESS_KEY_ID MINIO_ROOT_PASSWORD=$AWS_SECRET_ACCESS_KEY MINIO_UPDATE=off \
		MINIO_BROWSER=off minio server --quiet --address 127.0.0.1:9010 "$T/minio" >"$T/minio.err" 2>&1 &
	measure minio 127.0.0.1:9010
	measure_versioned minio 127.0.0.1:9010
	kill $!
}

garage_at() # NODE ARGS...
{
	garage -c "$T/garage$1.toml" "${@:2}" 2>>"$T/garage.err"
}

garage_three()
{
	local n pids=()
	for n in 1 2 3; do
		cat >"$T/garage$n.toml" <<-END
			metadata_dir = "$T/garage$n/meta"
			data_dir = "$T/garage$n/data"
			db_engine = "lmdb"
			replication_factor = 3
			metadata_fsync = true
			data_fsync = true
			rpc_bind_addr = "127.0.0.1:910$n"
			rpc_public_addr = "127.0.0.1:910$n"
			rpc_secret = "$(printf %064d 1)"
			[s3_api]
			s3_region = "us-east-1"
			api_bind_addr = "127.0.0.1:902$n"
		END
		RUST_LOG=error garage -c "$T/garage$n.toml" server 2>>"$T/garage.err" &
		pids+=($!)
		vs_wait 60 garage_at $n status >/dev/null || fail "Garage does not start"
		[ $n = 1 ] || garage_at 1 node connect "$(garage_at $n node id -q)" >/dev/null
		vs_wait 60 garage_at 1 layout assign -z "zone$n" -c 100G \
			"$(garage_at $n node id -q | cut -c-16)" >/dev/null || fail "Garage has no layout"
	done
	AWS_ACCESS_KEY_ID=GK$(printf %024d 1) AWS_SECRET_ACCESS_KEY=$(printf %064d 2)
	{
		garage_at 1 layout apply --version 1 &&
			vs_wait 60 garage_at 1 key import --yes "$AWS_ACCESS_KEY_ID" "$AWS_SECRET_ACCESS_KEY" &&
			garage_at 1 key allow --create-bucket "$AWS_ACCESS_KEY_ID"
	} >/dev/null || fail "Garage has no key"
	measure garage 127.0.0.1:9021
	kill "${pids[@]}"
}

veristore_one veristore1
if [ -n "${BASELINE:-}" ]; then
	rivals=(baseline1 baseline3) titles=(Baseline Baseline)
	PATH=$BASELINE:$PATH veristore_one baseline1
	veristore_three veristore3
	PATH=$BASELINE:$PATH veristore_three baseline3
else
	rivals=(minio garage) titles=(MinIO Garage)
	minio_one
	veristore_three veristore3
	garage_three
fi

echo "| Workload | VeriStore, 1 node | ${titles[0]} | Ratio | VeriStore, 3 nodes | ${titles[1]} | Ratio |"
echo '|---|---:|---:|---:|---:|---:|---:|'
printf '%s\n' 'PUT 4 KiB, 1 connection, per second' 'PUT 4 KiB, 16 connections, per second' \
	'GET 4 KiB, 1 connection, per second' 'GET 4 KiB, 16 connections, per second' \
	'PUT 64 MiB, MiB/s' 'GET 64 MiB, MiB/s' |
	paste - "$T"/{veristore1,"${rivals[0]}",veristore3,"${rivals[1]}"}.rates | awk -F'\t' '{
		unit = $1 ~ /MiB/ ? 64 : 1
		printf "| %s | %.0f | %.0f | %.2f | %.0f | %.0f | %.2f |\n", $1, unit * $2, unit * $3,
			$2 / $3, unit * $4, unit * $5, $4 / $5
	}'
[ -n "${BASELINE:-}" ] ||
	printf 'Versioned: %s, per second\n' 'list 1,000 keys' 'GET 4 KiB, 1 connection' 'GET 4 KiB, 16 connections' \
		'PUT 4 KiB, 1 connection' 'PUT 4 KiB, 16 connections' | paste - "$T"/{veristore1,minio}.versioned |
	awk -F'\t' '{ printf "| %s | %.0f | %.0f | %.2f | | | |\n", $1, $2, $3, $2 / $3 }'
