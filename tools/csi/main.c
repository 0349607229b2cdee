/* veristore-csi: the driver for the Container Storage Interface.  This file is the command line. */
#include "tools/common/file_limit.h"
#include "tools/common/version.h"
#include "tools/common/words.h"
#include "tools/config/config.h"
#include "tools/control/wire/admin_remote.h"
#include "tools/csi/claims.h"
#include "tools/csi/controller.h"
#include "tools/csi/identity.h"
#include "tools/csi/mounter.h"
#include "tools/csi/mounts.h"
#include "tools/csi/node.h"
#include "tools/csi/repair.h"

#include <ctype.h>
#include <curl/curl.h>
#include <getopt.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PROBE_MS 10000u
#define DRIVER_NAME_MAX 63u
#define EXIT_USAGE 2
#define BIT(setting) (1u << (setting))

enum setting {
	SOCKET,
	STATE,
	NODE_ID,
	REGISTRATION,
	IDENTITY,
	SERVER,
	OPTIONS,
	NAME,
	CLASS,
	SETTINGS
};

static const struct option options[] = {
	{"socket", required_argument, NULL, SOCKET},
	{"state", required_argument, NULL, STATE},
	{"node-id", required_argument, NULL, NODE_ID},
	{"registration-socket", required_argument, NULL, REGISTRATION},
	{"identity", required_argument, NULL, IDENTITY},
	{"server", required_argument, NULL, SERVER},
	{"options", required_argument, NULL, OPTIONS},
	{"name", required_argument, NULL, NAME},
	{"class", required_argument, NULL, CLASS},
	{"help", no_argument, NULL, 'h'},
	{"version", no_argument, NULL, 'V'},
	{0},
};

static const char help[] =
	"usage: veristore-csi controller --socket PATH --identity FILE [--server URL] [--name "
	"NAME]\n"
	"       veristore-csi node --socket PATH --state DIR --node-id ID\n"
	"                          [--registration-socket PATH] [--name NAME]\n"
	"       veristore-csi mounter --state DIR [--identity FILE] [--server URL] [--options "
	"LIST]\n"
	"                             [--socket PATH]\n"
	"       veristore-csi probe --socket PATH\n"
	"       veristore-csi claims --identity FILE [--server URL] [--name NAME] [--class NAME]\n"
	"\n"
	"The CSI driver of VeriStore, for Kubernetes.\n"
	"\n"
	"  controller  create, expand, snapshot and delete volumes\n"
	"  node        give volumes to the pods of this node\n"
	"  mounter     keep this node's mounts, so that they outlast the node plugin\n"
	"  probe       exit with 0 if one of those answers on the socket\n"
	"  claims      print a PersistentVolume for each claim, after a restore\n"
	"\n"
	"  --socket PATH               the Unix socket of the CSI services; a mounter answers\n"
	"                              probes there once it has all mounts of the node\n"
	"  --state DIR                 the directory that node and mounter share\n"
	"  --node-id ID                the name of this node\n"
	"  --registration-socket PATH  register with kubelet through this socket\n"
	"  --identity FILE             from veristore-admin cert --provisioner, or for the\n"
	"                              mounter from cert --client\n"
	"  --server URL                veristore://HOST:PORT[+HOST:PORT...] (default: the\n"
	"                              members in the identity file)\n"
	"  --options LIST              mount options for all volumes, as for veristore -o\n"
	"  --name NAME                 the name of the driver (default csi.veristore)\n"
	"  --class NAME                the StorageClass (default veristore)\n"
	"  -h, --help                  print this help and exit\n"
	"  -V, --version               print the version and exit";

static char *setting[SETTINGS] = {
	[SERVER] = CONFIG_SCHEME, [OPTIONS] = "", [NAME] = "csi.veristore", [CLASS] = "veristore"};
static struct identity identity;
static sigset_t ending_signals;

/* The last step of a role.  It returns after SIGTERM, while calls may still be under way. */
static enum grpc_code serve(const char *socket, const struct grpc_method *methods, void *arg,
			    char *why)
{
	static const struct grpc_service registration[] = {{identity_registration_methods,
							    &identity},
							   {0}};
	static struct grpc_service services[3] = {{identity_methods, &identity}};
	struct grpc_server *server = NULL, *registrar = NULL;
	enum grpc_code code;
	int number;

	services[1] = (struct grpc_service){methods, arg};
	code = grpc_server_start(socket, services, &server, why);
	if (!code && setting[REGISTRATION])
		code = grpc_server_start(setting[REGISTRATION], registration, &registrar, why);
	if (!code) {
		words_line(stderr, "veristore-csi: version " VS_VERSION " listens on %s", socket);
		sigwait(&ending_signals, &number);
	}
	grpc_server_unlink(registrar);
	grpc_server_unlink(server);
	return code;
}

static enum grpc_code run_controller(char *why)
{
	struct admin_remote *cluster;

	if (admin_remote_new(setting[SERVER], setting[IDENTITY], &cluster, why))
		return GRPC_INVALID_ARGUMENT;
	return serve(setting[SOCKET], controller_methods, cluster, why);
}

static enum grpc_code run_node(char *why)
{
	static struct node_plugin node;
	enum grpc_code code = state_open(setting[STATE], &node.state, why);

	node.id = setting[NODE_ID];
	if (!code)
		code = mounts_init(setting[STATE], why);
	if (!code)
		code = repair_start(&node.state, why);
	return code ? code : serve(setting[SOCKET], node_plugin_methods, &node, why);
}

/* The shared socket may be another mounter's, so a probe needs one of its own. */
static enum grpc_code run_mounter(char *why)
{
	static struct mounter mounter;
	static const struct grpc_service services[] = {{identity_methods, &identity},
						       {mounter_methods, &mounter},
						       {0}};
	const char *socket = mounter.state.mounter_socket;
	struct grpc_server *server = NULL, *own = NULL;
	enum grpc_code code = state_open(setting[STATE], &mounter.state, why);

	if (!code)
		code = mounter_init(&mounter, setting[SERVER], setting[IDENTITY], setting[OPTIONS],
				    why);
	if (code)
		return code;
	do {
		if (!mounter_take_charge(&mounter) || grpc_server_is_linked(server))
			continue;
		code = grpc_server_start(socket, services, &server, why);
		if (!code && setting[SOCKET] && !own)
			code = grpc_server_start(setting[SOCKET], services, &own, why);
		if (!code)
			words_line(stderr, "veristore-csi: version " VS_VERSION " listens on %s",
				   socket);
	} while (!code && sigtimedwait(&ending_signals, NULL, &(struct timespec){.tv_sec = 1}) < 0);
	grpc_server_unlink(own);
	grpc_server_unlink(server);
	mounter_stop_all(&mounter);
	return code;
}

static enum grpc_code run_probe(char *why)
{
	const Csi__Empty request = CSI__EMPTY__INIT;

	sigprocmask(SIG_UNBLOCK, &ending_signals, NULL);
	return grpc_ask(setting[SOCKET], IDENTITY_PROBE, &request.base, PROBE_MS, why);
}

static enum grpc_code run_claims(char *why)
{
	struct admin_remote *cluster;

	sigprocmask(SIG_UNBLOCK, &ending_signals, NULL);
	if (admin_remote_new(setting[SERVER], setting[IDENTITY], &cluster, why))
		return GRPC_INVALID_ARGUMENT;
	return claims_print(cluster, setting[NAME], setting[CLASS], why);
}

static const struct role {
	const char *name;
	unsigned required, optional;
	enum grpc_code (*run)(char *why);
} roles[] = {
	{"controller", BIT(SOCKET) | BIT(IDENTITY), BIT(SERVER) | BIT(NAME), run_controller},
	{"node", BIT(SOCKET) | BIT(STATE) | BIT(NODE_ID), BIT(REGISTRATION) | BIT(NAME), run_node},
	{"mounter", BIT(STATE), BIT(SOCKET) | BIT(IDENTITY) | BIT(SERVER) | BIT(OPTIONS),
	 run_mounter},
	{"probe", BIT(SOCKET), 0, run_probe},
	{"claims", BIT(IDENTITY), BIT(SERVER) | BIT(NAME) | BIT(CLASS), run_claims},
	{0},
};

static _Noreturn void refuse(const char *subject, const char *problem)
{
	words_line(stderr, "veristore-csi: %s%s; see veristore-csi --help", subject, problem);
	_exit(EXIT_USAGE);
}

static bool is_driver_name(const char *name)
{
	const size_t len = strlen(name);

	for (size_t i = 0; i < len; i++)
		if (!isalnum((unsigned char)name[i]) &&
		    (!i || i == len - 1 || !strchr(".-", name[i])))
			return false;
	return len <= DRIVER_NAME_MAX;
}

static const struct role *check_usage(const char *name, unsigned given)
{
	const struct role *role = roles;
	char option[32];

	while (role->name && strcmp(role->name, name) != 0)
		role++;
	if (!role->name)
		refuse("", "expected one of controller, node, mounter, probe and claims");
	for (unsigned i = 0; i < SETTINGS; i++) {
		snprintf(option, sizeof option, "--%s", options[i].name);
		if (role->required & ~given & BIT(i))
			refuse(option, " is required");
		if (given & ~(role->required | role->optional) & BIT(i))
			refuse(option, " does not apply to this command");
		if (given & BIT(i) && i != OPTIONS && setting[i] && !*setting[i])
			refuse(option, " is empty");
	}
	if (!is_driver_name(setting[NAME]))
		refuse("--name", " must be a domain name of at most 63 characters");
	if (setting[REGISTRATION] && *setting[SOCKET] != '/')
		refuse("--socket", " must be an absolute path, for kubelet");
	return role;
}

int main(int argc, char **argv)
{
	char why[GRPC_WHY_MAX] = "cannot initialize libcurl";
	const struct role *role;
	unsigned given = 0;

	for (int o; (o = getopt_long(argc, argv, "hV", options, NULL)) != -1;) {
		if (o == 'h' || o == 'V')
			return puts(o == 'h' ? help : "veristore-csi " VS_VERSION) < 0;
		if (o >= SETTINGS)
			return EXIT_USAGE;
		setting[o] = optarg;
		given |= BIT(o);
	}
	role = check_usage(optind == argc - 1 ? argv[optind] : "", given);
	identity = (struct identity){setting[NAME], setting[SOCKET]};
	setvbuf(stderr, NULL, _IOLBF, 0);
	umask(007);
	file_limit_raise();
	signal(SIGPIPE, SIG_IGN);
	sigemptyset(&ending_signals);
	sigaddset(&ending_signals, SIGTERM);
	sigaddset(&ending_signals, SIGINT);
	sigprocmask(SIG_BLOCK, &ending_signals, NULL);
	/* The libraries' exit handlers would free what other threads still use. */
	if (!curl_global_init(CURL_GLOBAL_DEFAULT) && !role->run(why))
		_exit(0);
	words_line(stderr, "veristore-csi: %s", why);
	_exit(1);
}
