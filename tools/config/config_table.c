#include "tools/config/config_table.h"

#include "engine/log/log.h"
#include "engine/store/chunk_record.h"
#include "engine/store/store.h"
#include "tools/config/config_int.h"

_Static_assert(STORE_CHUNK_MAX <= LOG_DATA_MAX, "a chunk is the data of one record");
_Static_assert(FS_DIRTY_MIN >= 2 * STORE_CHUNK_MAX, "a chunk can fill while another is written");

#define FIELD(kind, member)                                             \
	.type = TYPE_##kind, .offset = offsetof(struct config, member), \
	.size = sizeof(((struct config *)0)->member)

/* Each is in the order of the enum of its field. */
static const char *const durabilities[] = {"close", "strict", "fsync", NULL};
static const char *const audiences[] = {"all", "root", "hidden", NULL};
static const char *const lock_scopes[] = {"mount", "file", NULL};
static const char *const levels[] = {"error", "warning", "info", "debug", NULL};
static const char *const addressings[] = {"path", "virtual", NULL};

const struct config_option config_options[] = {
	{SECTION_STORE, "create", NULL,
	 "create a missing store (default, except in fstab and units)",
	 "Create a store if the data directory has none. With `create=no`, a missing store is an "
	 "error, so that a boot without the data disk does not serve an empty file system.",
	 FIELD(FLAG, create), .for_clients = true, .reloads = true, .initial = 1,
	 .default_text = "on, but off under mount(8) and the systemd unit"},
	{SECTION_STORE, "durability", "close|strict|fsync", "which calls wait for the disk",
	 "Which calls wait for the disk. With `close`, the calls `close`, `fsync` and synchronous "
	 "writes do. With `strict`, so does every change of a name or an attribute. With `fsync`, "
	 "only `fsync`, synchronous writes and unlocks do, as on ext4, so this is the fastest "
	 "and the weakest value. In a cluster, other mounts see each change at once with any "
	 "value.",
	 FIELD(KEYWORD, durability), .for_clients = true, .keywords = durabilities},
	{SECTION_STORE, "commit", "DURATION", "commit interval for open files",
	 "Interval at which data written to open files is made durable.", FIELD(SECONDS, commit_s),
	 .reloads = true, .for_clients = true, .initial = 5 * UNITS_SECOND, .min = UNITS_SECOND,
	 .max = UNITS_HOUR},
	{SECTION_STORE, "scrub", "DURATION", "interval between scrubs",
	 "Interval between background scrubs, which verify all stored data. 0 disables them.",
	 FIELD(SECONDS, scrub_s), .reloads = true, .initial = 7 * UNITS_DAY, .min = UNITS_SECOND,
	 .max = 365 * UNITS_DAY, .can_disable = true},
	{SECTION_STORE, "recovered", "DURATION", "lifetime of /.recovered entries",
	 "How long unfinished file versions are kept in `/.recovered` after a crash or a stop. "
	 "With 0, this mount saves nothing there and expires nothing. In a cluster the longest "
	 "of the members' other values applies; on a client only 0 has an effect.",
	 FIELD(SECONDS, recovered_s), .reloads = true, .must_stay = true, .for_clients = true,
	 .initial = 7 * UNITS_DAY, .min = UNITS_SECOND, .max = 3650 * UNITS_DAY,
	 .can_disable = true, .is_lifetime = true},
	{SECTION_STORE, "old-versions", "all|root|hidden",
	 "who can enter .snapshots and .recovered",
	 "Who can enter `/.snapshots` and `/.recovered` on this mount: all users, only root, or "
	 "nobody.",
	 FIELD(KEYWORD, old_versions), .for_clients = true, .keywords = audiences},
	{SECTION_STORE, "cache", "SIZE", "memory for cached metadata",
	 "Memory for cached metadata. One transaction, or the recovery after a crash, can take "
	 "more.",
	 FIELD(SIZE, cache_bytes), .reloads = true, .for_clients = true,
	 .initial = STORE_CACHE_DEFAULT, .min = 4 * UNITS_MIB, .max = UNITS_TIB},
	{SECTION_STORE, "dirty", "SIZE", "memory for unwritten data",
	 "Memory for written data that is not yet stored.", FIELD(SIZE, dirty_bytes),
	 .reloads = true, .for_clients = true, .initial = FS_DIRTY_DEFAULT, .min = FS_DIRTY_MIN,
	 .max = UNITS_TIB},
	{SECTION_STORE, "chunk", "SIZE", "chunk size of a new store (default 1M)",
	 "Maximum size of a chunk of file data. It must be a power of two, and is fixed when the "
	 "store is created.",
	 FIELD(SIZE, chunk_bytes), .min = 64 * UNITS_KIB, .max = STORE_CHUNK_MAX,
	 .default_text = "1M"},
	{SECTION_STORE, "segment", "SIZE", "log segment size of a new store (default 64M)",
	 "Size of a log segment. It must be a multiple of 4K and hold four chunks, and is fixed "
	 "when the store is created.",
	 FIELD(SIZE, segment_bytes), .min = LOG_SEGMENT_MIN, .max = LOG_SEGMENT_MAX,
	 .default_text = "64M; less on a disk with under 4 GiB free"},
	{SECTION_STORE, "max_read", "SIZE", "largest read request from the kernel",
	 "Largest read request that the kernel may send.", FIELD(SIZE, max_read_bytes),
	 .for_clients = true, .max = UINT32_MAX, .default_text = "no limit"},
	{SECTION_STORE, "log", "FILE|syslog|stderr",
	 "where to log (default DATA_DIR/veristore.log)",
	 "Where to log. At 8 MiB, `FILE` is renamed to `FILE.1`.", FIELD(CUSTOM, log_file),
	 .for_clients = true, .parse = config_parse_log,
	 .default_text = "`DATA_DIR/veristore.log`, syslog for a client, or stderr with `-f`"},
	{SECTION_STORE, "loglevel", "error|warning|info|debug", "how much to log",
	 "How much to log.", FIELD(KEYWORD, loglevel), .reloads = true, .for_clients = true,
	 .initial = LOG_LEVEL_INFO, .keywords = levels},
	{SECTION_STORE, "http", "[HOST:]PORT", "serve the status page and metrics",
	 "Serve a status page, `/health`, `/metrics` and `/status.json`. Without a host, listen on "
	 "127.0.0.1. The server is read-only and has no authentication.",
	 FIELD(CUSTOM, http), .reloads = true, .must_stay = true, .for_clients = true,
	 .parse = config_parse_http, .default_text = "off"},
	{SECTION_STORE, "supervise", NULL,
	 "keep the mount through a crash or restart of the daemon",
	 "Keep the mount through a crash of the daemon, and allow `veristore-admin restart`. "
	 "Without a mount it has no effect.",
	 FIELD(FLAG, supervise), .for_clients = true, .default_text = "off"},
	{SECTION_STORE, "allow-idmap", NULL, "allow id-mapped volumes",
	 "Allow id-mapped volumes, from Linux 6.12 on. The kernel then hides most callers' users, "
	 "so `trusted.*` attributes are not listed.",
	 FIELD(FLAG, idmap), .for_clients = true, .default_text = "off"},
	{SECTION_STORE, "no_allow_other", NULL, "keep other users out of a mount made by root",
	 "Keep other users out of a mount made by root.", FIELD(FLAG, no_allow_other),
	 .for_clients = true, .default_text = "off"},
	{SECTION_CLUSTER, "node", "ID[@HOST:PORT]", "id of this node in a cluster, from 1",
	 "The id of this node. A joining node also gives the address at which the others can reach "
	 "it. A node whose data directory was lost must join under a new id.",
	 FIELD(CUSTOM, cluster.node), .parse = config_parse_node, .range_text = "from 1"},
	{SECTION_CLUSTER, "cluster", "ID@HOST:PORT+...", "initial members; the same list on each",
	 "The initial members, separated by plus signs; use the same list on each. Later it only "
	 "corrects their addresses, until a change of members stores those too.",
	 FIELD(CUSTOM, cluster.members), .reloads = true, .parse = config_parse_members},
	{SECTION_CLUSTER, "join", "HOST:PORT", "join a running cluster through this member",
	 "Join a running cluster through the member at this address. The new node votes once it "
	 "has caught up. Used only at the first start.",
	 FIELD(CUSTOM, cluster.join), .reloads = true, .parse = config_parse_join},
	{SECTION_CLUSTER, "standby", NULL, "join as a standby, which only receives the log",
	 "Join as a standby for a second site. It receives the log, but never votes, serves no "
	 "files and delays no write. It needs `--no-mount`, and stays a standby until "
	 "`veristore-admin force-new-cluster`.",
	 FIELD(FLAG, cluster.standby), .default_text = "off"},
	{SECTION_CLUSTER, "timeout", "DURATION", "longest wait for a majority or tier",
	 "How long a call waits for a majority, or for the object store, before it fails with "
	 "`EIO`.",
	 FIELD(SECONDS, cluster.timeout_s), .reloads = true, .for_clients = true,
	 .initial = 30 * UNITS_SECOND, .min = UNITS_SECOND, .max = UNITS_HOUR},
	{SECTION_CLUSTER, "lease", "DURATION", "read lease in a cluster",
	 "Length of the read lease, during which a node serves reads without asking the leader. A "
	 "bare number is milliseconds. With 0, every request performs a read barrier.",
	 FIELD(MILLISECONDS, lease_ms), .for_clients = true, .initial = 300, .min = 100,
	 .max = 10 * UNITS_SECOND, .can_disable = true, .bare_ms = true},
	{SECTION_CLUSTER, "lost-lock", "mount|file", "what a lost lock keeps from changing",
	 "What this mount may not change while a descriptor whose lock was lost is open: anything, "
	 "or "
	 "only the locked file. With `file`, a program can overwrite other files of the next "
	 "holder.",
	 FIELD(KEYWORD, lost_lock), .for_clients = true, .keywords = lock_scopes},
	{SECTION_CLUSTER, "exclusive", NULL, "keep other clients with this option out",
	 "Only for a client: lock the directory that it mounts, and fail if another client has it "
	 "locked. Once the mount is absent, another can take the lock, and the first then refuses "
	 "all changes until it is mounted again. Mounts without this option are not affected.",
	 FIELD(FLAG, client.is_exclusive), .for_clients = true},
	{SECTION_CLUSTER, "attr_timeout", "DURATION",
	 "accepted staleness of attributes in a cluster",
	 "How stale file attributes may be after a change on another node. Anything but 0 relaxes "
	 "promise P4 on this mount.",
	 FIELD(MILLISECONDS, attr_timeout_ms), .for_clients = true, .min = 1, .max = UNITS_DAY,
	 .can_disable = true, .is_lifetime = true, .default_text = "0"},
	{SECTION_CLUSTER, "entry_timeout", "DURATION", "accepted staleness of names in a cluster",
	 "How stale a cached name may be after a change on another node. Anything but 0 relaxes "
	 "promise P4 on this mount.",
	 FIELD(MILLISECONDS, entry_timeout_ms), .for_clients = true, .min = 1, .max = UNITS_DAY,
	 .can_disable = true, .is_lifetime = true, .default_text = "0"},
	{SECTION_CLUSTER, "negative_timeout", "DURATION",
	 "accepted staleness of missing names in a cluster",
	 "How stale the cached absence of a name may be after a change on another node. Anything "
	 "but 0 relaxes promise P4 on this mount.",
	 FIELD(MILLISECONDS, negative_timeout_ms), .for_clients = true, .min = 1, .max = UNITS_DAY,
	 .can_disable = true, .is_lifetime = true, .default_text = "0"},
	{SECTION_CLUSTER, "feature-level", "N", "hold the cluster at older formats",
	 "The highest feature level that this node agrees to. It holds the cluster at older "
	 "formats during an upgrade.",
	 FIELD(CUSTOM, cluster.feature_level), .reloads = true, .must_stay = true,
	 .parse = config_parse_feature_level, .default_text = "the newest",
	 .range_text = "4 to 255"},
	{SECTION_CLUSTER, "identity", "FILE", "this machine's file from veristore-admin cert",
	 "The file that `veristore-admin cert --cluster` wrote for this machine. It supplies "
	 "`node=`, `cluster=` and the three TLS files, unless they are given. A client's source "
	 "can then be `veristore://` or `veristore:///PATH`.",
	 FIELD(FILE, cluster.identity), .for_clients = true},
	{SECTION_CLUSTER, "tls-cert", "FILE", "certificate of this node or client",
	 "This node's or client's certificate. That of a node must name its host or `node-ID`. All "
	 "three TLS files "
	 "are in PEM format; `veristore-admin cert` creates them, and the daemon reloads them when "
	 "they change. Without them, only loopback addresses are allowed.",
	 FIELD(FILE, cluster.cert), .for_clients = true},
	{SECTION_CLUSTER, "tls-key", "FILE", "private key of that certificate",
	 "The private key of that certificate.", FIELD(FILE, cluster.key), .for_clients = true},
	{SECTION_CLUSTER, "tls-ca", "FILE", "certificate authority of the cluster",
	 "The certificate of the authority that signed the certificates of all nodes.",
	 FIELD(FILE, cluster.ca), .for_clients = true},
	{SECTION_CLUSTER, "insecure-plaintext", NULL,
	 "no TLS: anyone on the network has full access",
	 "Connect to other machines without TLS. Anyone who can reach the port can read and change "
	 "everything.",
	 FIELD(FLAG, cluster.insecure), .for_clients = true, .default_text = "off"},
	{SECTION_TIER, "tier", "s3://BUCKET/PREFIX", "keep file data in an object store",
	 "Move file data to this bucket and use the local disk as its cache, until "
	 "`veristore-admin tier detach`. Whoever can read the bucket can read the data. Several "
	 "file systems may share a prefix.",
	 FIELD(CUSTOM, tier.url), .parse = config_parse_tier, .default_text = "no tier"},
	{SECTION_TIER, "tier-endpoint", "URL", "address of the object store",
	 "The address of the server: `https://HOST[:PORT][/PATH]`, or the same with `http`. A tier "
	 "requires it.",
	 FIELD(CUSTOM, tier.endpoint), .parse = config_parse_tier_endpoint},
	{SECTION_TIER, "tier-region", "NAME", "its region (default AWS_REGION or us-east-1)",
	 "The region in request signatures.", FIELD(CUSTOM, tier.region),
	 .parse = config_parse_tier_region,
	 .default_text = "`AWS_REGION`, `AWS_DEFAULT_REGION`, the profile in `~/.aws/config`, or "
			 "`us-east-1`"},
	{SECTION_TIER, "tier-addressing", "path|virtual", "bucket name in path or host",
	 "Put the bucket in the path or in the host name.", FIELD(KEYWORD, tier.virtual_host),
	 .keywords = addressings},
	{SECTION_TIER, "tier-cache", "SIZE", "limit for local copies of uploaded data",
	 "Limit for this node's copies of uploaded data. It may be exceeded by one segment.",
	 FIELD(SIZE, tier_cache_bytes), .reloads = true, .must_stay = true, .min = UNITS_MIB,
	 .max = 1024 * UNITS_TIB, .default_text = "leave a third of the disk free, at most 4 GiB"},
	{SECTION_TIER, "tier-key", "FILE", "encrypt the bucket's contents with this key",
	 "Encrypt everything that is uploaded. The file has one key a line, as `openssl rand -hex "
	 "32` "
	 "prints it. The first key encrypts, and all decrypt. From then on every start needs it, "
	 "and "
	 "without it the data in the bucket is lost.",
	 FIELD(FILE, tier_key), .default_text = "no encryption"},
	{SECTION_TIER, "tier-grace", "DURATION",
	 "delay before deleting a pack (stored; at first 10m)",
	 "How long an unreferenced pack is kept. The store remembers it.",
	 FIELD(SECONDS, tier_grace_s), .reloads = true, .min = UNITS_SECOND, .max = 365 * UNITS_DAY,
	 .default_text = "as stored; at first 10 minutes"},
	{SECTION_TIER, "tier-backup", "DURATION", "time between metadata backups",
	 "How often the leader writes the metadata to the bucket, from which "
	 "`veristore-admin restore` brings back the file system after the loss of every node.",
	 FIELD(SECONDS, tier_backup_s), .reloads = true, .initial = UNITS_HOUR, .min = UNITS_SECOND,
	 .max = 365 * UNITS_DAY, .can_disable = true},
	{SECTION_TIER, "tier-backup-keep", "DURATION",
	 "retention of those backups (stored; at first 1d)",
	 "How long a metadata backup and the packs that it names are kept. The newest backup is "
	 "kept until the tier is detached. The store remembers the value with each backup, "
	 "and a longer one at once.",
	 FIELD(SECONDS, tier_backup_keep_s), .reloads = true, .min = UNITS_SECOND,
	 .max = 3650 * UNITS_DAY, .default_text = "as stored; at first 1 day"},
	{SECTION_S3, "s3", "[HOST:]PORT", "serve the files to S3 clients",
	 "Serve the directories in the root as buckets, and their files as objects. Without a "
	 "host, "
	 "listen on 127.0.0.1. An address beyond loopback needs TLS or `s3-insecure-plaintext`.",
	 FIELD(CUSTOM, s3.address), .reloads = true, .must_stay = true, .parse = config_parse_s3,
	 .default_text = "off"},
	{SECTION_S3, "s3-tls-cert", "FILE", "certificate of the S3 endpoint",
	 "Serve HTTPS with this certificate, followed by its chain, in PEM format. The daemon "
	 "reloads it when the files change.",
	 FIELD(FILE, s3.cert), .reloads = true, .must_stay = true},
	{SECTION_S3, "s3-tls-key", "FILE", "private key of the S3 endpoint",
	 "The private key of that certificate.", FIELD(FILE, s3.key), .reloads = true,
	 .must_stay = true},
	{SECTION_S3, "s3-insecure-plaintext", NULL, "no TLS: the network can read the objects",
	 "Serve plain HTTP beyond loopback. Anyone on the network can read the objects in transit, "
	 "and can repeat a request for 15 minutes.",
	 FIELD(FLAG, s3.insecure), .reloads = true, .default_text = "off"},
	{SECTION_S3, "s3-public", NULL, "let owners make their buckets public",
	 "Serve the unsigned reads that a bucket's policy or an ACL allows, and let owners set "
	 "those.",
	 FIELD(FLAG, s3.serves_public), .reloads = true, .must_stay = true, .default_text = "off"},
	{SECTION_S3, "s3-lock", "DURATION", "allow object locks up to this retention",
	 "Let owners give their buckets an object lock, and accept retentions of up to this "
	 "length. "
	 "Until a retention ends, nobody can free the space of its version.",
	 FIELD(SECONDS, s3.lock_max_s), .reloads = true, .default_text = "off", .min = UNITS_SECOND,
	 .max = 49000 * UNITS_DAY},
	{SECTION_S3, "s3-domain", "NAME", "host BUCKET.NAME names a bucket",
	 "A request to the host `BUCKET.NAME` is for that bucket. With any other host, the path "
	 "begins with the bucket.",
	 FIELD(CUSTOM, s3.domain), .reloads = true, .must_stay = true,
	 .parse = config_parse_s3_domain, .default_text = "`localhost`"},
	{SECTION_S3, "s3-access-log", "FILE", "append a line for each S3 request",
	 "Append a line for each request to `FILE`, in the format of Amazon S3's server access "
	 "logs. "
	 "The daemon creates a new file when that one has been renamed.",
	 FIELD(FILE, s3.access_log), .reloads = true, .must_stay = true, .default_text = "off"},
	{SECTION_S3, "s3-connections", "N", "most S3 requests at once (default 256)",
	 "The most requests that are served at once; unsigned ones may take three quarters. A "
	 "further "
	 "request gets 503. With this many connections open, a new one replaces the one that has "
	 "been "
	 "idle longest.",
	 FIELD(CUSTOM, s3.connections), .reloads = true, .parse = config_parse_s3_connections,
	 .default_text = "256", .range_text = "1 to 4096"},
	{SECTION_S3, "s3-memory", "SIZE", "memory for the buffers of S3 requests",
	 "Memory for the buffers of requests. When it is in use, further requests wait. "
	 "Unsigned ones may take three quarters.",
	 FIELD(SIZE, s3.memory_bytes), .reloads = true, .initial = 512 * UNITS_MIB,
	 .min = 32 * UNITS_MIB, .max = UNITS_TIB},
	{SECTION_S3, "s3-idle", "DURATION", "longest wait for an S3 client",
	 "How long a connection may take to present an authenticated request, and how long a "
	 "transfer may stall.",
	 FIELD(SECONDS, s3.idle_s), .reloads = true, .initial = 60 * UNITS_SECOND,
	 .min = UNITS_SECOND, .max = UNITS_HOUR},
	{SECTION_S3, "s3-upload-expiry", "DURATION", "lifetime of abandoned uploads",
	 "How long a multipart upload is kept after its last part. In a cluster, the longest "
	 "value of any endpoint counts.",
	 FIELD(SECONDS, s3.upload_expiry_s), .reloads = true, .must_stay = true,
	 .initial = 7 * UNITS_DAY, .min = UNITS_SECOND, .max = 3650 * UNITS_DAY},
	{.name = NULL},
};

static const struct config_term values[] = {
	{"SIZE", "Written like `4096`, `64K`, `512MB` or `1.5GiB`. Every unit is a power of 1024."},
	{"DURATION", "Written like `300ms`, `0.5`, `5min`, `1h30m`, `7d` or `2w`. A bare number is "
		     "seconds, except in `lease=`. The unit `m` is minutes, and `M` is refused "
		     "where it could mean months. The words `off` "
		     "and `none` mean 0, and so does `never` for an interval. The values of "
		     "`commit=`, `scrub=`, `recovered=` "
		     "and `timeout=` are rounded down to whole seconds."},
	{"HOST:PORT",
	 "Written like `alpha:7000` or `[::1]:7000`, with a host of at most 253 bytes."},
	{.words = NULL},
};

/* tests/unit/test_tools_config.c compares this list with for_clients. */
static const struct config_term client[] = {
	{"identity= tls-cert= tls-key= tls-ca= insecure-plaintext",
	 "The certificate comes from `veristore-admin cert --client NAME`. A read-only certificate "
	 "implies `ro`."},
	{"create", "No effect, because a client has no store."},
	{"timeout=",
	 "How long the mount command and each later call wait for a member with a majority."},
	{"exclusive", "Only one client with this option can have the directory mounted."},
	{"cache= dirty=", "The client's memory for metadata and for written data."},
	{"durability= commit= recovered= old-versions= lost-lock= max_read= "
	 "no_allow_other supervise allow-idmap",
	 "As on a member, for this mount."},
	{"lease= attr_timeout= entry_timeout= negative_timeout=",
	 "As on a member. A member with `lease=0` gives its clients no lease."},
	{"log= loglevel= http=", "As on a member. The server reports on this client."},
	{.words = NULL},
};

static const struct config_term generic[] = {
	{"ro nosuid nodev noexec nosymfollow",
	 "These and their opposites work as on ext4. `nosuid` and `nodev` are the default, also "
	 "in fstab(5). With `suid` or `dev`, every tenant and client can become root on this "
	 "machine. `nosymfollow` needs root."},
	{"allow-suid allow-dev", "The same as `suid` and `dev`, for the command line of mount(8), "
				 "which does not pass those on."},
	{"setuid=", "Run the daemon as this user. It works only in fstab(5) and with mount(8)."},
	{"relatime noatime strictatime nodiratime lazytime",
	 "These and their opposites work as on ext4, except that a read served from the kernel's "
	 "cache does not update the access time. `relatime` is the default. Access times are "
	 "always written lazily."},
	{"sync dirsync", "Both imply `durability=strict`. `sync` also makes every write "
			 "synchronous; its opposite is `async`."},
	{"acl user_xattr barrier default_permissions", "Always on. Their opposites are refused."},
	{"allow_other allow_root",
	 "A mount made by root is open to all users by default, subject to file permissions. Any "
	 "other mount is private to its user, unless one of these is given and `/etc/fuse.conf` "
	 "contains `user_allow_other`."},
	{"context= fscontext= defcontext= rootcontext=", "Passed to the kernel."},
	{"defaults noauto nofail _netdev user x-*", "These and other options meant for fstab(5) or "
						    "systemd.mount(5) are accepted and ignored."},
	{"errors= discard iversion mand silent nonempty big_writes", "Accepted and ignored."},
	{"sloppy", "Ignore the unknown options that follow, with a warning, unless they look like "
		   "misspellings of VeriStore's own. `mount -s` sets it."},
	{"fsname= subtype= auto_unmount", "Refused."},
	{.words = NULL},
};

const struct config_section config_sections[SECTION_COUNT] = {
	[SECTION_VALUES] =
		{.title = "Writing values",
		 .terms = values,
		 .after = "Names, keywords and units are case-insensitive, and `-` and `_` are "
			  "interchangeable in names. If an option is repeated, the last one wins. "
			  "Inside a value, write a comma as `\\,` and a backslash as `\\\\`. As in "
			  "mount(8), double quotes around a value also protect its commas. An "
			  "unknown option is an error."},
	[SECTION_STORE] = {.title = "Store options"},
	[SECTION_CLUSTER] =
		{.title = "Cluster options",
		 .before = "Each node has its own data directory and mount. An acknowledged change "
			   "is on the disks of a majority of the nodes."},
	[SECTION_CLIENT] = {.title = "Client options",
			    .terms = client,
			    .before = "A client takes the generic mount options and those below. "
				      "It refuses the others, which concern a store."},
	[SECTION_TIER] =
		{.title = "Object store options",
		 .before = "Credentials come from `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`, "
			   "or from `~/.aws/credentials` or `~/.aws/config`."},
	[SECTION_S3] =
		{.title = "S3 endpoint options",
		 .before = "Clients sign their requests with the keys of `veristore-admin key`."},
	[SECTION_GENERIC] =
		{.title = "Generic mount options",
		 .terms = generic,
		 .after = "`mount -o remount,ro MOUNTPOINT` changes the generic options of a mount "
			  "made by root. A remount refuses to change an option of the previous "
			  "sections, and accepts `sync` only on a mount with `durability=strict`."},
};

const char *config_initial_text(const struct config_option *o, char buf[UNITS_TEXT_MAX])
{
	if (o->type == TYPE_KEYWORD)
		return o->keywords[o->initial];
	if (!o->initial || o->type == TYPE_FLAG)
		return NULL;
	return o->type == TYPE_SIZE ? units_size_text(o->initial, buf)
				    : units_duration_text(o->initial, buf);
}
