/* test_tools_config: the daemon's command line, good, wrong and hostile (F99). */
#include "engine/store/store.h"
#include "tools/common/units.h"
#include "tools/config/config_table.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>

#include <cmocka.h>

#define LABEL "a123456789b123456789c123456789d123456789e123456789f123456789."

#define ARGS_MAX 12

static enum vs_err parse(const char *const *args, struct config *c, char *why)
{
	const char *argv[ARGS_MAX + 1] = {"veristore"};
	int n = 1;

	while (args[n - 1]) {
		argv[n] = args[n - 1];
		n++;
	}
	return config_parse(n, argv, c, why);
}

/* DATA, MNT and one -o list. */
static enum vs_err parse_options(const char *options, struct config *c, char *why)
{
	const char *const args[] = {"/data", "/mnt", "-f", "-o", options, NULL};

	return parse(args, c, why);
}

static void sizes(void **state)
{
	static const struct {
		const char *text;
		enum vs_err err;
		uint64_t bytes;
	} rows[] = {
		{"0", VS_OK, 0},
		{"1", VS_OK, 1},
		{"4096", VS_OK, 4096},
		{"1K", VS_OK, 1024},
		{"1k", VS_OK, 1024},
		{"3M", VS_OK, 3 << 20},
		{"2g", VS_OK, (uint64_t)2 << 30},
		{"1T", VS_OK, (uint64_t)1 << 40},
		{"007", VS_OK, 7},
		{"18446744073709551615", VS_OK, UINT64_MAX},
		{"18446744073709551616", VS_ERR_RANGE, 0},
		{"99999999999999999999999999", VS_ERR_RANGE, 0},
		{"16777216T", VS_ERR_RANGE, 0},
		{"17179869184G", VS_ERR_RANGE, 0},
		{"", VS_ERR_CONFIG, 0},
		{"K", VS_ERR_CONFIG, 0},
		{"-1", VS_ERR_CONFIG, 0},
		{"+1", VS_ERR_CONFIG, 0},
		{" 1 ", VS_OK, 1},
		{"1KB", VS_OK, 1024},
		{"1 GiB", VS_OK, 1 << 30},
		{"2mi", VS_OK, 2 << 20},
		{"1.5M", VS_OK, 3 << 19},
		{"1G2M", VS_ERR_CONFIG, 0},
		{"1.2.3", VS_ERR_CONFIG, 0},
		{"0x10", VS_ERR_CONFIG, 0},
		{"1e3", VS_ERR_CONFIG, 0},
		{"M1", VS_ERR_CONFIG, 0},
	};

	(void)state;
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		uint64_t v = 77;

		assert_int_equal(units_size(rows[i].text, 0, UINT64_MAX, &v), rows[i].err);
		assert_true(v == (rows[i].err ? 77 : rows[i].bytes));
	}
}

static void size_limits_and_text(void **state)
{
	static const struct {
		uint64_t bytes;
		const char *text;
	} rows[] = {{0, "0"},       {1, "1"},          {1023, "1023"},           {1024, "1K"},
		    {1536, "1536"}, {64 << 20, "64M"}, {(uint64_t)3 << 40, "3T"}};
	uint64_t v;
	char buf[32];

	(void)state;
	assert_int_equal(units_size("4K", 4096, 8192, &v), VS_OK);
	assert_int_equal(units_size("8K", 4096, 8192, &v), VS_OK);
	assert_int_equal(units_size("4095", 4096, 8192, &v), VS_ERR_RANGE);
	assert_int_equal(units_size("8193", 4096, 8192, &v), VS_ERR_RANGE);
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		units_size_text(rows[i].bytes, buf);
		assert_string_equal(buf, rows[i].text);
	}
}

static void durations(void **state)
{
	static const struct {
		const char *text;
		uint64_t ms;
	} valid[] = {{"5", 5000},           {"5s", 5000},
		     {".25", 250},          {"300MS", 300},
		     {"2 min", 120000},     {"1h30m", 5400000},
		     {"1h 30min", 5400000}, {"1week", 604800000},
		     {"0.00000001", 1},     {"0d", 0}};
	static const char *const invalid[] = {"", "s", "-1s", "1h30", "1 2", "5x", "1.s", "1e3"};
	char text[UNITS_TEXT_MAX];
	uint64_t ms = 0;

	(void)state;
	for (size_t i = 0; i < sizeof valid / sizeof *valid; i++) {
		assert_int_equal(units_duration(valid[i].text, 1000, 0, UINT64_MAX, &ms), VS_OK);
		assert_int_equal(ms, valid[i].ms);
		assert_int_equal(units_duration(units_duration_text(ms, text), 7, ms, ms, &ms),
				 VS_OK);
	}
	for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++)
		assert_int_equal(units_duration(invalid[i], 1000, 0, UINT64_MAX, &ms),
				 VS_ERR_CONFIG);
	assert_int_equal(units_duration("99999999999999w", 1, 0, UINT64_MAX, &ms), VS_ERR_RANGE);
}

static void usual_spellings(void **state)
{
	char why[CONFIG_WHY_MAX];
	struct config c;

	(void)state;
	assert_int_equal(parse_options("commit=2m,scrub=never,loglevel=WARN,lease=500,attr-timeout="
				       "0.5,recovered=1d,http=9100,dirsync",
				       &c, why),
			 VS_OK);
	assert_int_equal(c.commit_s, 120);
	assert_int_equal(c.scrub_s, 0);
	assert_int_equal(c.loglevel, LOG_LEVEL_WARNING);
	assert_int_equal(c.lease_ms, 500);
	assert_int_equal(c.attr_timeout_ms, 500);
	assert_int_equal(c.recovered_s, 86400);
	assert_string_equal(c.http, "127.0.0.1:9100");
	assert_int_equal(c.durability, FS_DURABILITY_STRICT);
	assert_int_equal(parse_options("commit=1M,recovered=1MIN", &c, why), VS_OK);
	assert_int_equal(c.commit_s, 60);
	assert_int_equal(c.recovered_s, 60);
}

static void remount_changes_only_flags(void **state)
{
	unsigned long flags = 0;
	char why[CONFIG_WHY_MAX];
	struct config c;

	(void)state;
	assert_int_equal(parse_options("noexec,cache=1G", &c, why), VS_OK);
	assert_int_equal(config_remount(&c, "remount,ro,user_id=0,cache=1024M", &flags, why),
			 VS_OK);
	assert_int_equal(flags, MS_NOSUID | MS_NODEV | MS_RDONLY);
	assert_int_equal(config_remount(&c, "remount,cache=2G", &flags, why), VS_ERR_CONFIG);
	assert_non_null(strstr(why, "option cache"));
}

static void defaults(void **state)
{
	static const char *const args[] = {"data", "mnt", NULL};
	struct config c;
	char why[CONFIG_WHY_MAX];

	(void)state;
	assert_int_equal(parse(args, &c, why), VS_OK);
	assert_string_equal(c.source, "data");
	assert_string_equal(c.mountpoint, "mnt");
	assert_false(c.foreground || c.debug || c.help || c.version || c.read_only);
	assert_int_equal(c.durability, FS_DURABILITY_CLOSE);
	assert_int_equal(c.commit_s, 5);
	assert_int_equal(c.cache_bytes, STORE_CACHE_DEFAULT);
	assert_int_equal(c.dirty_bytes, FS_DIRTY_DEFAULT);
	assert_int_equal(c.chunk_bytes, 0);
	assert_int_equal(c.segment_bytes, 0);
	assert_int_equal(c.log, LOG_TARGET_DEFAULT);
	assert_int_equal(c.loglevel, LOG_LEVEL_INFO);
	assert_string_equal(c.fuse_options, "");
}

static void own_options(void **state)
{
	struct config c;
	char why[CONFIG_WHY_MAX];

	(void)state;
	assert_int_equal(parse_options("durability=strict,commit=7,cache=64M,dirty=16M,chunk=256K,"
				       "segment=4M,log=/var/log/vs,loglevel=debug",
				       &c, why),
			 VS_OK);
	assert_int_equal(c.durability, FS_DURABILITY_STRICT);
	assert_int_equal(c.commit_s, 7);
	assert_int_equal(c.cache_bytes, 64 << 20);
	assert_int_equal(c.dirty_bytes, 16 << 20);
	assert_int_equal(c.chunk_bytes, 256 << 10);
	assert_int_equal(c.segment_bytes, 4 << 20);
	assert_int_equal(c.log, LOG_TARGET_FILE);
	assert_string_equal(c.log_file, "/var/log/vs");
	assert_int_equal(c.loglevel, LOG_LEVEL_DEBUG);
	assert_string_equal(c.fuse_options, "");
	assert_int_equal(parse_options("log=syslog,durability=fsync", &c, why), VS_OK);
	assert_int_equal(c.log, LOG_TARGET_SYSLOG);
	assert_int_equal(c.durability, FS_DURABILITY_FSYNC);
	assert_int_equal(parse_options("log=/a\\,b\\\\c,ro", &c, why), VS_OK);
	assert_string_equal(c.log_file, "/a,b\\c");
	assert_true(c.read_only);
	assert_string_equal(c.fuse_options, "ro");
}

/* What mount(8), fstab and libfuse write there. */
static void mount_options(void **state)
{
	static const struct {
		const char *options, *fuse;
	} rows[] = {
		{"rw", ""},
		{"ro", "ro"},
		{"defaults,noauto,nofail,_netdev,user,users,nouser,owner,group,auto", ""},
		{"x-systemd.automount,x-systemd.requires=a.mount,X-mount.mkdir,comment=hi", ""},
		{"user=bob,uhelper=x", ""},
		{"rw,nosuid,nodev,noatime,dev,suid,exec", "suid,dev,noatime"},
		{"allow_other,max_read=4096", "allow_other,max_read=4096"},
		{"context=a\\,b,ro", "context=\"a\\,b\",ro"},
		{"context=\"a,b\",ro", "context=\"a\\,b\",ro"},
		{"x-note=\"a,b\",\"x-more=c,d\",ro", "ro"},
		{"sloppy,soft,vers=4,timeo=600,ro", "ro"},
		{",,ro,,", "ro"},
		{"", ""},
		{"ro,rw,noatime,atime", ""},
		{"relatime,lazytime,acl,user_xattr,errors=remount-ro,strictatime", ""},
		{"max_read=128k, NoExec", "noexec,max_read=131072"},
	};
	struct config c;
	char why[CONFIG_WHY_MAX];

	(void)state;
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		assert_int_equal(parse_options(rows[i].options, &c, why), VS_OK);
		assert_string_equal(c.fuse_options, rows[i].fuse);
	}
	assert_int_equal(parse_options("allow_other", &c, why), VS_OK);
	assert_true(c.allow_other && !c.no_allow_other);
	assert_int_equal(parse_options("no_allow_other", &c, why), VS_OK);
	assert_true(!c.allow_other && c.no_allow_other);
	assert_string_equal(c.fuse_options, "");
	assert_int_equal(parse_options("ro,rw", &c, why), VS_OK);
	assert_false(c.read_only);
}

static void cluster_options(void **state)
{
	struct config c;
	char why[CONFIG_WHY_MAX];
	const char *const bare[] = {"/data", "--no-mount", "-o", "node=1,cluster=1@a:1", NULL};
	const char *const both[] = {"/data", "/mnt", "--no-mount", "-o", "node=1,cluster=1@a:1",
				    NULL};
	const char *const alone[] = {"/data", "--no-mount", NULL};

	(void)state;
	assert_int_equal(parse_options("ro", &c, why), VS_OK);
	assert_int_equal(c.cluster.node, 0);
	assert_int_equal(parse_options("node=2,cluster=3@c:7+1@[::1]:8+2@b.example:9,timeout=5", &c,
				       why),
			 VS_OK);
	assert_int_equal(c.cluster.node, 2);
	assert_int_equal(c.cluster.members.count, 3);
	assert_string_equal(c.cluster.members.m[0].addr, "[::1]:8");
	assert_string_equal(c.cluster.addr, "b.example:9");
	assert_int_equal(c.cluster.timeout_s, 5);
	assert_string_equal(c.fuse_options, "");
	assert_int_equal(parse_options("node=4@d:1,join=a:2,tls-cert=c,tls-key=k,tls-ca=a", &c,
				       why),
			 VS_OK);
	assert_string_equal(c.cluster.addr, "d:1");
	assert_string_equal(c.cluster.join, "a:2");
	assert_string_equal(c.cluster.key, "k");
	assert_int_equal(parse(bare, &c, why), VS_OK);
	assert_true(c.no_mount);
	assert_int_equal(parse(both, &c, why), VS_ERR_CONFIG);
	assert_int_equal(parse(alone, &c, why), VS_ERR_CONFIG);
}

static void wrong_options(void **state)
{
	/* options, and what the sentence must name */
	static const struct {
		const char *options, *names;
	} rows[] = {
		{"durability=maybe", "durability=maybe"},
		{"durability=", "close, strict or fsync"},
		{"durability", "needs a value"},
		{"commit=0", "commit=0"},
		{"commit=-1", "commit=-1"},
		{"commit=5x", "commit=5x"},
		{"cahce=1G", "'cahce' (did you mean 'cache'?)"},
		{"noatmie", "'noatime'"},
		{"cert=x", "'tls-cert'"},
		{"key=x", "'tier-key'"},
		{"tier-encryption-key=x", "'tier-key'"},
		{"tier-secret=x", "'tier-key'"},
		{"tlskey=x", "'tls-key'"},
		{"readonly", "'ro'"},
		{"durability=strcit", "'strict'"},
		{"a\033[2J", "'a?[2J'"},
		{"ro=1", "takes no value"},
		{"noacl", "always on"},
		{"lease=50", "100ms to 10s"},
		{"http=65536", "http=65536"},
		{"http=host", "HOST:PORT"},
		{"node=1,cluster=1@a:1,2@b:1", "with '+'"},
		{"node=1,cluster=1@a:1+2@a:1", "address a:1"},
		{"commit=99999999999999999999", "commit="},
		{"commit=3601", "1s to 1h"},
		{"cache=1M", "4M"},
		{"recovered=6M", "minutes or months"},
		{"scrub=1M 2d", "minutes or months"},
		{"tier-backup-keep=3M", "minutes or months"},
		{"s3-upload-expiry=1M", "minutes or months"},
		{"recovered=never", "never expire"},
		{"attr_timeout=Never", "never expire"},
		{"setuid=bob", "only in fstab"},
		{"cache=2T", "1T"},
		{"cache=lots", "cache=lots"},
		{"cache", "needs a value"},
		{"dirty=1", "8M"},
		{"dirty=", "dirty="},
		{"chunk=32K", "64K"},
		{"chunk=8M", "4M"},
		{"chunk=100K", "power of two"},
		{"segment=4100K,chunk=64K", NULL},
		{"segment=1000001,chunk=64K", "multiple of 4K"},
		{"segment=128K", "256K"},
		{"segment=2G", "1G"},
		{"segment=2M", "segment=4096K"},
		{"chunk=4M,segment=8M", "segment=16384K"},
		{"log=", "log="},
		{"loglevel=loud", "loglevel=loud"},
		{"auto_unmount", "auto_unmount"},
		{"fsname=x", "fsname"},
		{"subtype=x", "subtype"},
		{"fd=3", "fd"},
		{"ro,cache=\n", "cache="},
		{"node=1", "cluster="},
		{"node=0,cluster=1@a:1", "node=0"},
		{"node=x,cluster=1@a:1", "node=x"},
		{"node=1@a,join=b:1", "node=1@a"},
		{"node", "needs a value"},
		{"cluster=1@a:1", "node="},
		{"node=2,cluster=1@a:1", "node 2"},
		{"node=1,cluster=1@a:1+1@b:1", "node 1 is named twice"},
		{"node=1,cluster=1@a", "ID@HOST:PORT"},
		{"node=1,cluster=1@a:0", "ID@HOST:PORT"},
		{"node=1,cluster=1@a:65536", "ID@HOST:PORT"},
		{"node=1,cluster=1@a:1+", "ID@HOST:PORT"},
		{"node=1,cluster=", "ID@HOST:PORT"},
		{"node=1,join=a", "join=a"},
		{"node=1,join=a:1", "node=1@HOST:PORT"},
		{"node=1,cluster=1@a:1,join=a:1", "one of cluster="},
		{"node=1,cluster=1@a:1,timeout=0", "timeout=0"},
		{"node=1,cluster=1@a:1,tls-cert=x", "given together"},
		{"node=1,cluster=1@a:1,tls-key=", "tls-key="},
		{"insecure-plaintext", "node="},
	};
	struct config c, untouched;
	char why[CONFIG_WHY_MAX];

	(void)state;
	memset(&c, 0x5a, sizeof c);
	untouched = c;
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		enum vs_err err = parse_options(rows[i].options, &c, why);

		if (!rows[i].names) {
			assert_int_equal(err, VS_OK);
			c = untouched;
			continue;
		}
		assert_int_equal(err, VS_ERR_CONFIG);
		assert_non_null(strstr(why, rows[i].names));
		assert_memory_equal(&c, &untouched, sizeof c);
	}
}

static void arguments(void **state)
{
	static const struct {
		const char *args[ARGS_MAX];
		const char *why; /* NULL: fine */
	} rows[] = {
		{{NULL}, "DATA_DIR and MOUNTPOINT"},
		{{"a", NULL}, "MOUNTPOINT is missing"},
		{{"a", "b", "c", NULL}, "one argument too many"},
		{{"", "b", NULL}, "DATA_DIR is empty"},
		{{"a", "", NULL}, "MOUNTPOINT is empty"},
		{{"a", "b", "-o", NULL}, "-o needs"},
		{{"a", "b", "-x", NULL}, "unknown argument -x"},
		{{"a", "b", "--frob", NULL}, "unknown argument --frob"},
		{{"a", "b", "-", NULL}, "unknown argument -"},
		{{"a", "b", "-o", "log=stderr", NULL}, "needs -f"},
		{{"a", "b", "-o", "log=stderr", "-f", NULL}, NULL},
		{{"-f", "a", "-d", "b", "-s", NULL}, NULL},
		{{"-oro", "a", "b", NULL}, NULL},
		{{"a", "b", "-ofrob,cache=1", NULL}, "unknown option 'frob'"},
		{{"a", "-otier-keyfile=k,s3=9000", "--no-mount", NULL}, "unknown option"},
		{{"a", "-ofrob,node=1,cluster=1@127.0.0.1:7000", "--no-mount", NULL},
		 "unknown option 'frob'"},
		{{"a", "b", "-osloppy,tier-keyfile=k", NULL}, "unknown option"},
		{{"a", "b", "-osloppy,identiy=k", NULL}, "unknown option"},
		{{"a", "b", "-olog=\"a,ro", NULL}, "log has no closing quote"},
		{{"-o", "ro", "-o", "cache=8M", "a", "b", NULL}, NULL},
		{{"--", "-a", "-b", NULL}, NULL},
		{{"-h", NULL}, NULL},
		{{"--help", "x", "y", NULL}, NULL},
		{{"-V", NULL}, NULL},
		{{"--version", NULL}, NULL},
	};
	char why[CONFIG_WHY_MAX];
	struct config c;

	(void)state;
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		enum vs_err err = parse(rows[i].args, &c, why);

		assert_int_equal(err, rows[i].why ? VS_ERR_CONFIG : VS_OK);
		if (rows[i].why)
			assert_non_null(strstr(why, rows[i].why));
	}
	assert_int_equal(config_parse(0, rows[0].args, &c, why), VS_ERR_CONFIG);
}

/* Lengths at and beyond every limit. */
static void too_long(void **state)
{
	char *path = malloc(3 * CONFIG_PATH_MAX);
	const char *args[] = {path, "/mnt", "-f", NULL, NULL, NULL};
	char why[CONFIG_WHY_MAX];
	struct config c;

	(void)state;
	memset(path, 'a', 3 * CONFIG_PATH_MAX);
	path[CONFIG_PATH_MAX - 1] = 0;
	assert_int_equal(parse(args, &c, why), VS_OK);
	path[CONFIG_PATH_MAX - 1] = 'a';
	path[CONFIG_PATH_MAX] = 0;
	assert_int_equal(parse(args, &c, why), VS_ERR_CONFIG);
	assert_non_null(strstr(why, "DATA_DIR is longer"));
	/* one option, many options */
	args[0] = "/data";
	args[3] = "-o";
	args[4] = path;
	assert_int_equal(parse(args, &c, why), VS_ERR_CONFIG);
	memset(path, 'a', 3 * CONFIG_PATH_MAX);
	for (size_t i = 63; i < 3 * CONFIG_PATH_MAX; i += 64)
		path[i] = ',';
	path[3 * CONFIG_PATH_MAX - 1] = 0;
	assert_int_equal(parse(args, &c, why), VS_ERR_CONFIG);
	assert_non_null(strstr(why, "longer than"));
	memcpy(path, "cache=", 6);
	memset(path + 6, '9', CONFIG_PATH_MAX - 8);
	path[CONFIG_PATH_MAX - 2] = 0;
	assert_int_equal(parse(args, &c, why), VS_ERR_CONFIG);
	free(path);
}

static void client_sources(void **state)
{
	static const struct {
		const char *source, *error;
	} wrong[] = {
		{"veristore://", "an address is missing"},
		{"veristore:///dir", "an address is missing"},
		{"veristore://a:1+", "an address is missing"},
		{"veristore://a", "the port is missing"},
		{"veristore://[::1]", "the port is missing"},
		{"veristore://:7000", "the host is missing"},
		{"veristore://a:", "from 1 to 65535"},
		{"veristore://a:0", "from 1 to 65535"},
		{"veristore://a:65536", "from 1 to 65535"},
		{"veristore://a:1?x=y", "from 1 to 65535"},
		{"veristore://::1:7000", "[IPV6]:PORT"},
		{"veristore://[::1:7000", "[IPV6]:PORT"},
		{"veristore://[]:7000", "[IPV6]:PORT"},
		{"veristore://a:1:/dir", "[IPV6]:PORT"},
		{"veristore://a:1,b:1", "not with commas"},
		{"veristore://1@a:1", "no node id"},
		{"veristore://" LABEL LABEL LABEL LABEL LABEL ":7000", "at most 253"},
		{"veristore://a:1+a:2+a:3+a:4+a:5+a:6+a:7+a:8+a:9+b:1+b:2+b:3+b:4+b:5+b:6+b:7+b:8",
		 "more than"},
		{"veristore://a:1/x/../y", "'..'"},
		{"veristore:/a:1", "expected DATA_DIR or veristore://"},
		{"VERISTORE://a:1", "expected DATA_DIR or veristore://"},
		{"http://a:1", "expected DATA_DIR or veristore://"},
	};
	char why[CONFIG_WHY_MAX];
	struct config c;

	(void)state;
	for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
		if (!parse((const char *[]){wrong[i].source, "m", NULL}, &c, why) ||
		    !strstr(why, wrong[i].error))
			fail_msg("%s: %s", wrong[i].source, why);
	assert_int_equal(parse((const char *[]){"veristore://a:1", "--no-mount", NULL}, &c, why),
			 VS_ERR_CONFIG);
	assert_int_equal(parse((const char *[]){"veristore://a:1+[::1]:2/x+y/..z", "m", NULL}, &c,
			       why),
			 VS_OK);
	assert_int_equal(c.client.seed_count, 2);
	assert_string_equal(c.client.seed[0], "a:1");
	assert_string_equal(c.client.seed[1], "[::1]:2");
	assert_string_equal(c.client.subdirectory, "/x+y/..z");
	assert_int_equal(parse((const char *[]){"./veristore://a:1", "m", NULL}, &c, why), VS_OK);
	assert_int_equal(c.client.seed_count, 0);
}

static bool is_listed_for_clients(const struct config_option *o)
{
	char word[64], words[256];

	snprintf(word, sizeof word, " %s%s ", o->name, o->argument ? "=" : "");
	for (const struct config_term *t = config_sections[SECTION_CLIENT].terms; t->words; t++) {
		snprintf(words, sizeof words, " %s ", t->words);
		if (strstr(words, word))
			return true;
	}
	return false;
}

static void client_options(void **state)
{
	const char *args[] = {"veristore://a:1", "m", "-o",
			      "cache=8M,timeout=5,insecure-plaintext,noatime", NULL};
	char why[CONFIG_WHY_MAX];
	struct config c;

	(void)state;
	for (const struct config_option *o = config_options; o->name; o++)
		if (o->for_clients != is_listed_for_clients(o))
			fail_msg("the manual is wrong about %s on a client", o->name);
	assert_int_equal(parse(args, &c, why), VS_OK);
	config_make_read_only(&c);
	assert_string_equal(c.fuse_options, "noatime,ro");
	args[3] = "cache=8M,node=1";
	assert_int_equal(parse(args, &c, why), VS_ERR_CONFIG);
	assert_non_null(strstr(why, "option node does not apply to a client"));
}

static void a_comma_at_the_end_is_noticed(void **state)
{
	char why[CONFIG_WHY_MAX];
	struct config c;

	(void)state;
	assert_int_equal(parse_options("ro, ", &c, why), VS_OK);
	assert_non_null(strstr(c.warning, "end with a comma"));
	assert_int_equal(parse_options("ro,log=a\\,", &c, why), VS_OK);
	assert_string_equal(c.warning, "");
}

static void changes_that_need_a_new_mount_are_named(void **state)
{
	static const struct {
		const char *options;
		bool can_reload;
		const char *names;
	} rows[] = {
		{"noatime,cache=8192K,create=no", false, ""},
		{"noatime,cache=16M,http=9470", true, ""},
		{"noatime,cache=16M,http=9470", false, "cache, http"},
		{"noatime,lease=1s,identity=/none", true, "lease, identity"},
		{"cache=8M", true, "generic mount options"},
	};
	char why[CONFIG_WHY_MAX], names[CONFIG_WHY_MAX];
	struct config c;

	(void)state;
	assert_int_equal(parse_options("cache=8M,noatime", &c, why), VS_OK);
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		assert_int_equal(config_list_changes(&c, rows[i].options, rows[i].can_reload, names,
						     why),
				 VS_OK);
		assert_string_equal(names, rows[i].names);
	}
	assert_int_equal(config_list_changes(&c, "frob", true, names, why), VS_ERR_CONFIG);
}

static void omissions_that_end_something_are_named(void **state)
{
	static const char *const rows[][2] = {
		{"cache=8M", "recovered, http, s3, s3-access-log"},
		{"recovered=1d,http=off,s3=1,s3-access-log=a", ""},
		{"recovered=30d,http=9470,s3=9000", "s3-access-log"},
		{"recovered=30d,http=9470,s3=off", ""},
	};
	char why[CONFIG_WHY_MAX], names[CONFIG_WHY_MAX];
	struct config c;

	(void)state;
	assert_int_equal(parse_options("dirty=32M,recovered=30d,http=9470,s3=9000,"
				       "s3-access-log=/long/name,s3-upload-expiry=7d",
				       &c, why),
			 VS_OK);
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		assert_int_equal(config_list_omissions(&c, rows[i][0], names, why), VS_OK);
		assert_string_equal(names, rows[i][1]);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(omissions_that_end_something_are_named),
		cmocka_unit_test(sizes),
		cmocka_unit_test(size_limits_and_text),
		cmocka_unit_test(defaults),
		cmocka_unit_test(own_options),
		cmocka_unit_test(mount_options),
		cmocka_unit_test(wrong_options),
		cmocka_unit_test(arguments),
		cmocka_unit_test(too_long),
		cmocka_unit_test(cluster_options),
		cmocka_unit_test(durations),
		cmocka_unit_test(usual_spellings),
		cmocka_unit_test(remount_changes_only_flags),
		cmocka_unit_test(client_sources),
		cmocka_unit_test(client_options),
		cmocka_unit_test(a_comma_at_the_end_is_noticed),
		cmocka_unit_test(changes_that_need_a_new_mount_are_named),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
