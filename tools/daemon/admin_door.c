#include "tools/daemon/admin_door.h"

#include "engine/base/thread.h"

static struct mutex mutex = {PTHREAD_MUTEX_INITIALIZER};
static struct admin_server *server GUARDED_BY(mutex);

void admin_door_open(struct admin_server *s)
{
	mutex_lock(&mutex);
	server = s;
	mutex_unlock(&mutex);
}

void admin_door_close(const struct admin_server *s)
{
	mutex_lock(&mutex);
	if (server == s)
		server = NULL;
	mutex_unlock(&mutex);
}

bool admin_door_enter(void *arg, int fd, const struct tls_identity *peer, const char *address)
{
	struct admin_caller caller;
	bool is_taken;

	(void)arg;
	admin_caller_init(&caller, peer, address);
	mutex_lock(&mutex);
	is_taken = server && admin_server_adopt(server, fd, &caller);
	mutex_unlock(&mutex);
	return is_taken;
}
