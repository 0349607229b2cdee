/*
 * veristore: mount a data directory (daemon.c) or a cluster (client_daemon.c).  This file is the
 * command line.
 */
#include "tools/common/version.h"
#include "tools/common/words.h"
#include "tools/config/config_identity.h"
#include "tools/control/restart_program.h"
#include "tools/daemon/background.h"
#include "tools/daemon/check.h"
#include "tools/daemon/client_daemon.h"
#include "tools/daemon/crash.h"
#include "tools/daemon/daemon.h"
#include "tools/daemon/remount.h"
#include "tools/daemon/shortage.h"
#include "tools/daemon/systemd.h"
#include "tools/supervise/succession.h"
#include "tools/supervise/supervised.h"
#include "tools/supervise/supervisor.h"

#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>

static void print_help(void)
{
	puts("usage: veristore DATA_DIR MOUNTPOINT [-f] [-d] [-o OPTION[,OPTION...]]\n"
	     "       veristore DATA_DIR --no-mount [-f] -o node=...\n"
	     "       veristore veristore://HOST:PORT[+HOST:PORT...][/PATH] MOUNTPOINT [-f] [-o "
	     "...]\n"
	     "\n"
	     "Mount the VeriStore file system in DATA_DIR, creating it on first use.\n"
	     "With veristore://, mount a running cluster as a client, which stores nothing.\n"
	     "\n"
	     "  -f                  stay in the foreground and log to stderr\n"
	     "  -d                  like -f, and print every FUSE request\n"
	     "  --no-mount          run as a cluster node without a mount\n"
	     "  --check             run the checks of a start, change nothing, and exit\n"
	     "  -h, --help          print this help and exit\n"
	     "  -V, --version       print the version and exit\n"
	     "  -o OPTION[,...]     mount options:");
	config_print_options(stdout);
	puts("\n"
	     "The generic options of mount(8) also work: ro, noatime, nosuid, remount, ...\n"
	     "SIZE is written like 4096, 64K, 512MB or 1.5GiB, in powers of 1024.\n"
	     "DURATION is written like 300ms, 5s, 1h30m or 7d. A bare number is seconds,\n"
	     "except in lease=, where it is milliseconds.\n"
	     "\n"
	     "Unmount with: fusermount3 -u MOUNTPOINT   (or umount as root)");
}

static void supervisor_ready(void)
{
	background_ready(-1);
	systemd_notify("READY=1");
}

static void supervisor_ending(void)
{
	systemd_notify("STOPPING=1");
}

/* Returns in the process that is to serve.  False: it cannot. */
static bool become_daemon(struct config *c, char **argv)
{
	restart_note_program();
	if (supervised_resumes())
		return supervised_succeed(c);
	/* a node may have to wait for the others before its mount answers */
	background_start(c->foreground, c->cluster.node ? NULL : c->mountpoint);
	if (c->supervise && !c->no_mount) {
		const struct supervisor_config sc = {argv,
						     c->given,
						     supervisor_ready,
						     supervisor_ending,
						     background_failed,
						     mountpoint_detach};

		config_identity_remember(c);
		if (getenv(SUCCESSION_VARIABLE))
			supervisor_take_over(&sc, c->mountpoint, remount_request_restart);
		supervisor_run(&sc);
	}
	return true;
}

static enum daemon_exit cannot_take_over(void)
{
	words_line(stderr, "veristore: version " VS_VERSION
			   " cannot take over this mount; unmount it and mount again");
	return DAEMON_CANNOT_START;
}

static enum daemon_exit check(const struct config *c)
{
	char why[CONFIG_WHY_MAX];

	if (!check_start(c, why))
		return DAEMON_OK;
	words_line(stderr, "veristore: %s", why);
	return DAEMON_CANNOT_START;
}

int main(int argc, char **argv)
{
	static struct config config;
	char why[CONFIG_WHY_MAX];

	if (!supervised_attach())
		return cannot_take_over();
	if (config_parse_with(argc, (const char *const *)argv, supervised_options(), &config,
			      why)) {
		words_line(stderr, "veristore: %s; see veristore --help", why);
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
	if (*config.warning)
		words_line(stderr, "veristore: warning: %s", config.warning);
	if (config.check)
		return check(&config);
	if (config.remount)
		return remount_request(&config) ? DAEMON_OK : DAEMON_CANNOT_START;
#ifdef M_ARENA_MAX
	/* each of glibc's arenas, eight a processor, keeps the most that it ever held (P8) */
	mallopt(M_ARENA_MAX, 2);
#endif
	shortage_keep_freed_memory(&config);
	if (!become_daemon(&config, argv))
		return cannot_take_over();
	crash_handler_install();
	return (int)(config.client.seed_count ? client_daemon_run(&config) : daemon_run(&config));
}
