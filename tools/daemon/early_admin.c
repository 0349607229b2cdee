#include "tools/daemon/early_admin.h"

#include "engine/base/signal_mask.h"
#include "engine/base/thread.h"
#include "tools/control/serve_status.h"
#include "tools/daemon/admin_door.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define COMMANDS_MAX 128u

static struct mutex mutex = {PTHREAD_MUTEX_INITIALIZER}; /* guards the rest */
static struct admin_command commands[COMMANDS_MAX];
static struct admin_server *server;
static bool ended;

/* Not under `mutex`, which is held while the server's threads are joined. */
static struct mutex keys_mutex = {PTHREAD_MUTEX_INITIALIZER};
static char key_problem[ADMIN_WHY_MAX];

static enum vs_err status(void *arg, struct bytes request, const struct vs_progress *progress,
			  struct writer *out, char *why)
{
	char problem[sizeof key_problem];

	(void)arg, (void)request, (void)progress, (void)why;
	mutex_lock(&keys_mutex);
	memcpy(problem, key_problem, sizeof problem);
	mutex_unlock(&keys_mutex);
	serve_put_starting(problem, out);
	admin_put_number(out, "pid", (uint64_t)getpid());
	return VS_OK;
}

static enum vs_err refuse(void *arg, struct bytes request, const struct vs_progress *progress,
			  struct writer *out, char *why)
{
	(void)arg, (void)request, (void)progress, (void)out;
	snprintf(why, ADMIN_WHY_MAX, "the daemon is still starting; 'health' says why");
	return VS_ERR_BUSY;
}

static bool is_cut_off(void *arg)
{
	(void)arg;
	return true;
}

static void start(const char *data_dir)
{
	const struct admin_server_config config = {.data_dir = data_dir,
						   .commands = commands,
						   .is_cut_off = is_cut_off};
	sigset_t before;

	for (uint32_t i = 0; vs_admin_commands[i].name; i++) {
		vs_assert(i + 1 < COMMANDS_MAX);
		commands[i].name = vs_admin_commands[i].name;
		commands[i].role = vs_admin_commands[i].role;
		commands[i].needs = vs_admin_commands[i].needs;
		commands[i].is_unlogged = true;
		commands[i].run = vs_admin_commands[i].run == serve_status ? status : refuse;
	}
	/* This may precede process_block_signals. */
	before = signal_mask_block();
	ended = admin_server_start(&config, &server) != VS_OK;
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	admin_door_open(server);
}

void early_admin_start(const char *data_dir)
{
	mutex_lock(&mutex);
	if (!server && !ended)
		start(data_dir);
	mutex_unlock(&mutex);
}

void early_admin_report_keys(const char *problem)
{
	mutex_lock(&keys_mutex);
	snprintf(key_problem, sizeof key_problem, "%s", problem);
	mutex_unlock(&keys_mutex);
}

void early_admin_end(void)
{
	mutex_lock(&mutex);
	admin_door_close(server);
	admin_server_stop(server);
	server = NULL;
	ended = true;
	mutex_unlock(&mutex);
}
