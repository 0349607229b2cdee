/*
 * veristore-admin: asks a running daemon.  One file per command
 * (admin_<command>.c); what the commands do is in the daemon
 * (admin_commands.c).
 */
#include "tools/admin/admin_cert.h"
#include "tools/admin/admin_cluster.h"
#include "tools/admin/admin_init.h"
#include "tools/admin/admin_options.h"
#include "tools/common/suggest.h"
#include "tools/common/version.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* One line a command; the name is also what --help and the man page list. */
static const struct command {
	const char *name;
	enum admin_exit (*run)(struct admin_client *c, int argc, char **argv);
	const char *help;
} commands[] = {
	{"status", admin_status, "show the state and statistics"},
	{"health", admin_health, "show the state in one line; exit 0 if no action is needed"},
	{"top", admin_top, "show live rates and latencies, by volume, client and S3 key"},
	{"metrics", admin_metrics, "print metrics in the Prometheus text format"},
	{"sync", admin_sync, "make the data of all open files durable"},
	{"restart", admin_restart, "move a supervised mount to the installed program"},
	{"reload", admin_restart, "the same, and give it other mount options"},
	{"snapshot", admin_snapshot,
	 "manage named snapshots; without arguments, take a checkpoint"},
	{"volume", admin_volume, "create, clone, list, resize or delete volumes with quotas"},
	{"gc", admin_gc, "collect garbage and compact log segments"},
	{"scrub", admin_scrub, "verify all stored data"},
	{"tier", admin_tier, "object store: status, flush, warm, evict, backup, detach, ..."},
	{"kv", admin_kv, "run the key-value shell: PUT, GET, DEL, SCAN, BENCH, ..."},
	{"object", admin_object, "put, get, head, delete or list files without a mount"},
	{"bucket", admin_bucket, "create, delete or list directories without a mount"},
	{"key", admin_key, "create, import, list or delete access keys of the S3 endpoint"},
	{"backup", admin_backup, "write, schedule, list or verify backups"},
	{"restore", admin_restore, "create a new store from a backup, or bring back one path"},
	{"cert", admin_cert, "create or renew TLS certificates for nodes and clients"},
	{"revoke", admin_revoke, "revoke a key of a client, node or admin, or list revocations"},
	{"client", admin_clients, "list or evict the clients that have mounted the cluster"},
	{"history", admin_history, "show who has run which command"},
	{"member", admin_member, "list, add, promote or remove cluster members"},
	{"transfer-leader", admin_transfer_leader, "make another node the leader"},
	{"rebuild", admin_rebuild, "replace this node's data with a copy from its peers"},
	{"drill", admin_drill, "check that this standby could take over, and change nothing"},
	{"force-new-cluster", admin_force_new_cluster,
	 "make a standby or a stopped node the only member"},
	{"readdress", admin_readdress, "give a stopped node the new addresses of its cluster"},
	{"confirm-move", admin_confirm_move, "declare a copied data directory up to date"},
	{"confirm-loss", admin_confirm_loss, "end the alarm about lost writes"},
	{"wait", admin_wait, "wait until this node has applied a log index"},
	{"init", admin_init, "create an empty store, to set it up before its first start"},
	{"fsck", admin_fsck, "check a stopped store"},
	{"repair", admin_repair, "copy the intact parts of a damaged store to a new one"},
	{"dump", admin_dump, "print the on-disk structures of a store"},
};

#define COMMANDS (sizeof commands / sizeof *commands)

static atomic_int stop;

static void on_signal(int sig)
{
	(void)sig;
	atomic_store(&stop, 1);
}

static void print_help(void)
{
	puts("usage: veristore-admin [-s PATH] COMMAND [ARGUMENTS] [--json] [--timeout SECONDS]\n"
	     "\n"
	     "Inspect and manage a VeriStore file system.\n"
	     "\n"
	     "commands:");
	for (size_t i = 0; i < COMMANDS; i++)
		printf("  %-18s %s\n", commands[i].name, commands[i].help);
	puts("\n"
	     "options:\n"
	     "  -s, --store PATH   data directory, mount point or a path in the mount (default: "
	     ".)\n"
	     "  -s veristore://HOST:PORT[,HOST:PORT...]\n"
	     "                     members to ask from another machine; they are tried in turn\n"
	     "  --identity FILE    for that: a file from cert --admin, --provisioner or --monitor\n"
	     "  --json             print the result as JSON\n"
	     "  --timeout SECONDS  time limit for a reply from the daemon (default: 10)\n"
	     "  --key FILE         key file for backups, and for the tier of a stopped store\n"
	     "  -h, --help         print this help and exit\n"
	     "  -V, --version      print the version and exit\n"
	     "\n"
	     "exit status: 0 success, 1 usage error, 2 daemon unreachable,\n"
	     "  3 damage or failure, 4 not found, 130 interrupted");
}

static enum admin_exit usage(const char *what, const char *arg)
{
	admin_say("%s%s; see veristore-admin --help", what, arg);
	return ADMIN_USAGE;
}

static enum admin_exit unknown_command(const char *name)
{
	struct suggestion s = {.typed = name};

	for (size_t i = 0; i < COMMANDS; i++)
		suggest_offer(&s, commands[i].name);
	if (!s.best)
		return usage("unknown command ", name);
	admin_say("unknown command %s; did you mean %s?", name, s.best);
	return ADMIN_USAGE;
}

static void catch_signals(void)
{
	static const int signals[] = {SIGINT, SIGTERM, SIGHUP};
	struct sigaction a;

	memset(&a, 0, sizeof a);
	a.sa_handler = on_signal;
	a.sa_flags = (int)SA_RESETHAND; /* a second one ends the program at once */
	sigemptyset(&a.sa_mask);
	for (size_t i = 0; i < sizeof signals / sizeof *signals; i++)
		sigaction(signals[i], &a, NULL);
}

/* Some file systems, this one among them, report a failed write only at the close. */
static bool close_output(void)
{
	return !fflush(stdout) && !ferror(stdout) && (!close(STDOUT_FILENO) || errno == EBADF);
}

static enum admin_exit perform(struct admin_client *c, int argc, char **argv)
{
	enum admin_exit rc, closed;

	for (size_t i = 0; i < COMMANDS; i++) {
		if (strcmp(commands[i].name, argv[0]) != 0)
			continue;
		catch_signals();
		rc = commands[i].run(c, argc, argv);
		closed = admin_close(c);
		keyring_free(c->keys);
		rc = rc ? rc : closed;
		if (!close_output()) {
			fputs("veristore-admin: cannot write to standard output\n", stderr);
			rc = rc ? rc : ADMIN_FAILED;
		}
		return rc;
	}
	return unknown_command(argv[0]);
}

int main(int argc, char **argv)
{
	struct admin_client c = {.path = ".", .timeout_ms = ADMIN_TIMEOUT_MS, .stop = &stop};
	int words = admin_options(&c, argc, argv, NULL, true);

	if (words < 0)
		return ADMIN_USAGE;
	if (c.help) {
		print_help();
		return ADMIN_OK;
	}
	if (c.version) {
		puts("veristore-admin " VS_VERSION);
		return ADMIN_OK;
	}
	if (!words)
		return usage("no command", "");
	return (int)perform(&c, words, argv + argc - words);
}
