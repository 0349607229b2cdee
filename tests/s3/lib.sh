# shellcheck shell=bash
# Helpers for the cases that need an S3 server.  The case runs in a network namespace that has
# only loopback, with dummy credentials.  S3_SERVER is radosgw (the default) or seaweedfs.
#
#   s3_start                 start the server with an empty bucket
#   s3_pause, s3_resume      make it hang, and go on
#   s3 ARGS...               rclone; the bucket is s3:bucket
#   s3_packs PREFIX          list the packs below a prefix
#   tier_options PREFIX      print the mount options for it
#   tier_number FIELD        a field of `tier status --json` for $DATA
#   small_disk DIR SIZE      mount a small file system
#   stream NAME MIB          print pseudo-random data that depends only on NAME
. "$(dirname "$0")/../mount/lib.sh"
vs_unshare --net

unset "${!AWS_@}" "${!RCLONE_@}" http_proxy https_proxy all_proxy HTTP_PROXY HTTPS_PROXY ALL_PROXY
export HOME=$T AWS_EC2_METADATA_DISABLED=true AWS_ACCESS_KEY_ID=test-key AWS_SECRET_ACCESS_KEY=test/secret+1
S3_URL=http://127.0.0.1:8000
S3_DIR=$T/server
: "${S3_SERVER:=radosgw}"

s3()
{
	AWS_CA_BUNDLE='' rclone -q --config "$S3_DIR/rclone.conf" "$@"
}

s3_packs()
{
	s3 lsf -R --files-only "s3:bucket/$1" >"$T/listing" || fail "cannot list the bucket"
	grep /packs/ "$T/listing"
}

s3_has_no_packs()
{
	! s3_packs "$1" >/dev/null
}

tier_options()
{
	echo "tier=s3://bucket/$1,tier-endpoint=$S3_URL,tier-grace=2"
}

tier_number()
{
	vs_admin tier status --json | jq -r ".tier_$1"
}

small_disk()
{
	mkdir -p "$1"
	mount -t tmpfs -o "size=$2,mode=700" tmpfs "$1" || fail "cannot mount a small disk"
}

stream()
{
	head -c "$2M" /dev/zero |
		openssl enc -aes-128-ctr -K "$(md5sum <<<"$1" | cut -c-32)" -iv "$(printf %032d 0)"
}

write_ceph_conf()
{
	cat <<-END
		[global]
		fsid = $1
		mon host = v2:127.0.0.1:3300
		public addr = 127.0.0.1
		cluster addr = 127.0.0.1
		auth cluster required = none
		auth service required = none
		auth client required = none
		ms mon client mode = crc
		osd pool default size = 1
		osd pool default pg num = 1
		osd crush chooseleaf type = 0
		paxos propose interval = 0.02
		run dir = $S3_DIR
		crash dir = $S3_DIR
		admin socket =
		log file = $S3_DIR/\$name.log
		mon cluster log file = /dev/null
		mon data = $S3_DIR/mon
		mon data avail crit = 1
		osd data = $S3_DIR/osd
		bluestore block size = 21474836480
		osd memory target = 1073741824
		rgw data = $S3_DIR
		rgw thread pool size = 16
		rgw dns name = s3.localhost
		rgw override bucket index max shards = 1
		rgw max listing results = 20
		rgw frontends = beast tcp_nodelay=1 endpoint=127.0.0.1:8000 ssl_endpoint=127.0.0.1:8443 ssl_certificate=$S3_DIR/cert ssl_private_key=$S3_DIR/key
	END
}

# One monitor, one OSD and the gateway.  Listings have short pages, so that paging is exercised.
start_radosgw()
{
	local id
	id=$(cat /proc/sys/kernel/random/uuid)
	export CEPH_CONF=$S3_DIR/ceph.conf
	write_ceph_conf "$id" >"$CEPH_CONF"
	mkdir "$S3_DIR/mon" "$S3_DIR/osd" &&
		openssl req -x509 -newkey rsa:2048 -nodes -keyout "$S3_DIR/key" -out "$S3_DIR/cert" \
			-subj /CN=test -addext subjectAltName=DNS:bucket.s3.localhost &&
		monmaptool --create --addv a '[v2:127.0.0.1:3300]' --fsid "$id" "$S3_DIR/monmap" &&
		ceph-mon --mkfs -i a --monmap "$S3_DIR/monmap" || return
	ceph-mon -f -i a &
	timeout 120 ceph osd new "$id" 0 && ceph-osd -i 0 --mkfs --osd-uuid "$id" || return
	ceph-osd -f -i 0 &
	timeout 180 radosgw-admin user create --uid=test --display-name=test \
		--access-key="$AWS_ACCESS_KEY_ID" --secret="$AWS_SECRET_ACCESS_KEY" || return
	radosgw -f &
}

start_seaweedfs()
{
	jq -n '{identities: [{name: "test", actions: ["Admin", "Read", "Write", "List"], credentials:
		[{accessKey: env.AWS_ACCESS_KEY_ID, secretKey: env.AWS_SECRET_ACCESS_KEY}]}]}' \
		>"$S3_DIR/users.json"
	weed server -ip=127.0.0.1 -dir="$S3_DIR" -volume.max=64 -master.volumeSizeLimitMB=512 \
		-s3 -s3.port=8000 -s3.config="$S3_DIR/users.json" &
}

s3_start()
{
	command -v rclone "${S3_SERVER/seaweedfs/weed}" | wc -l | grep -qx 2 ||
		skip "rclone or $S3_SERVER is not installed"
	mkdir "$S3_DIR"
	printf '%s\n' '[s3]' 'type = s3' 'provider = Other' "endpoint = $S3_URL" 'env_auth = false' \
		"access_key_id = $AWS_ACCESS_KEY_ID" "secret_access_key = $AWS_SECRET_ACCESS_KEY" \
		>"$S3_DIR/rclone.conf"
	"start_$S3_SERVER" >"$S3_DIR/out" 2>&1 || fail "no S3 server: $(tail "$S3_DIR/out")"
	S3_PID=$!
	vs_wait 180 curl -s -m 5 -o /dev/null "$S3_URL" || fail "no answer: $(tail "$S3_DIR/out")"
	s3 mkdir s3:bucket || fail "cannot create the bucket"
}

s3_pause()
{
	kill -STOP "$S3_PID"
}

s3_resume()
{
	kill -CONT "$S3_PID"
}

step()
{
	echo "[${SECONDS}s] $*"
}

# vs_cleanup looks for pid files on one file system only, so bring it those of the small disks.
s3_cleanup()
{
	local status=$? file count=0
	for file in "$T"/d?/veristore.pid "$T"/disk/data/veristore.pid; do
		[ ! -f "$file" ] || cp "$file" "$T/daemon$((++count)).pid"
	done
	(exit $status)
	vs_cleanup
}
trap s3_cleanup EXIT
