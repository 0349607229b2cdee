/*
 * veristore: mount a VeriStore data directory.  This file is the command line;
 * daemon.c is the life of the process.
 */
#include "tools/common/version.h"
#include "tools/daemon/background.h"
#include "tools/daemon/daemon.h"

#include <malloc.h>
#include <stdio.h>

static void print_help(void)
{
	puts("usage: veristore DATA_DIR MOUNTPOINT [-f] [-d] [-o OPTION[,OPTION...]]\n"
	     "       veristore DATA_DIR --no-mount [-f] -o node=...\n"
	     "\n"
	     "Mount the VeriStore file system kept in DATA_DIR, which is made on first use.\n"
	     "\n"
	     "  -f                  stay in the foreground, log to stderr\n"
	     "  -d                  the same, and show every FUSE request\n"
	     "  --no-mount          keep a copy as a node of a cluster, serve no files\n"
	     "  -h, --help          print this and exit\n"
	     "  -V, --version       print the version and exit\n"
	     "  -o OPTION[,...]     mount options:\n"
	     "    durability=close    close and fsync wait for the disk (default)\n"
	     "    durability=strict   every operation waits for the disk\n"
	     "    durability=fsync    only fsync and O_SYNC wait\n"
	     "    commit=SECONDS      commit files updated in place this often (default 5)\n"
	     "    scrub=SECONDS       verify everything stored this often (default 604800, a\n"
	     "                        week; 0 never)\n"
	     "    cache=SIZE          memory for cached metadata (default 128M)\n"
	     "    dirty=SIZE          memory for data not yet stored (default 128M)\n"
	     "    chunk=SIZE          largest piece of file data (default 1M); new stores only\n"
	     "    segment=SIZE        size of a log file (default 64M); new stores only\n"
	     "    log=FILE            log there (default DATA_DIR/veristore.log), or\n"
	     "    log=syslog          to syslog, or\n"
	     "    log=stderr          to stderr (with -f, where it is the default)\n"
	     "    loglevel=LEVEL      error, warning, info (default) or debug\n"
	     "    no_allow_other      when root mounts: other users do not get in\n"
	     "  One file system on several machines:\n"
	     "    node=ID             number of this node, from 1\n"
	     "    cluster=ID@HOST:PORT+...  the first nodes, the same on all of them\n"
	     "    join=HOST:PORT      enter a running cluster, with node=ID@HOST:PORT\n"
	     "    timeout=SECONDS     give up without a majority after that (default 30)\n"
	     "    tls-cert=FILE       certificate of this node; with\n"
	     "    tls-key=FILE        its key and\n"
	     "    tls-ca=FILE         the authority that signed those of all nodes\n"
	     "    insecure-plaintext  no encryption, anybody on the network gets in\n"
	     "  Other options are libfuse's and mount(8)'s: ro, allow_other, noatime, ...\n"
	     "  SIZE is a number with K, M, G or T behind it.\n"
	     "\n"
	     "Unmount with: fusermount3 -u MOUNTPOINT   (or umount as root)");
}

int main(int argc, char **argv)
{
	static struct config config;
	char why[CONFIG_WHY_MAX];

	if (config_parse(argc, (const char *const *)argv, &config, why)) {
		fprintf(stderr, "veristore: %s; see veristore --help\n", why);
		return DAEMON_CANNOT_START;
	}
	if (config.help) {
		print_help();
		return DAEMON_OK;
	}
	if (config.version) {
		puts("veristore " VS_VERSION);
		return DAEMON_OK;
	}
#ifdef M_ARENA_MAX
	/* each of glibc's arenas, eight a processor, keeps the most that it ever held (P8) */
	mallopt(M_ARENA_MAX, 2);
#endif
	/* a node may have to wait for the others before its mount answers */
	background_start(config.foreground, config.cluster.node ? NULL : config.mountpoint);
	return (int)daemon_run(&config);
}
