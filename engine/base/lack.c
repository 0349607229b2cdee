#include "engine/base/lack.h"

#include "engine/base/descriptors.h"
#include "engine/base/thread.h"

#include <stdatomic.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <unistd.h>

#define PROBE_BYTES (4u << 20) /* for its stacks and buffers */
#define PROBE_THREADS 2u       /* a connection's reader and writer */
#define PERIOD_BITS 16u
#define THREAD_PERIODS 10u /* threads are costly to try */

/* The low half is for this period, the high half for the one before. */
static _Atomic uint32_t noted;
static _Atomic uint32_t probes; /* since threads were last in doubt */

/* Not malloc, which would adapt its thresholds to this size. */
static bool has_memory(void)
{
	const int flags = MAP_PRIVATE | MAP_ANONYMOUS;
	/* cppcheck-suppress invalidFunctionArg */
	void *p = mmap(NULL, PROBE_BYTES, PROT_READ | PROT_WRITE, flags, -1, 0);

	return p != MAP_FAILED && !munmap(p, PROBE_BYTES);
}

static bool has_descriptor(void)
{
	const int fd = eventfd(0, EFD_CLOEXEC);
	const bool admitted = fd >= 0 && descriptors_admit(DESCRIPTOR_FOR_CLIENT, fd);

	if (fd >= 0)
		close(fd);
	return admitted;
}

static void *pass_gate(void *arg)
{
	struct mutex *gate = arg;

	mutex_lock(gate);
	mutex_unlock(gate);
	return NULL;
}

static bool has_threads(void)
{
	pthread_t threads[PROBE_THREADS];
	struct mutex gate;
	uint32_t count = 0;

	mutex_init(&gate);
	mutex_lock(&gate);
	while (count < PROBE_THREADS && !pthread_create(&threads[count], NULL, pass_gate, &gate))
		count++;
	mutex_unlock(&gate);
	for (uint32_t i = 0; i < count; i++)
		vs_assert(!pthread_join(threads[i], NULL));
	mutex_fini(&gate);
	return count == PROBE_THREADS;
}

uint32_t lack_probe(void)
{
	uint32_t lacks = has_descriptor() ? 0 : LACK_DESCRIPTORS;

	/* pthread_create has one error for both. */
	if (!has_memory())
		lacks |= LACK_MEMORY;
	else if (probes++ % THREAD_PERIODS == 0 && !has_threads())
		lacks |= LACK_THREADS;
	if (lacks)
		lack_doubt_threads();
	return lacks;
}

void lack_doubt_threads(void)
{
	probes = 0;
}

void lack_note(uint32_t lacks)
{
	noted |= lacks;
}

void lack_end_period(void)
{
	uint32_t both = noted;

	while (!atomic_compare_exchange_weak(&noted, &both,
					     (uint32_t)(uint16_t)both << PERIOD_BITS))
		;
}

uint32_t lack_current(void)
{
	const uint32_t both = noted;

	return (uint16_t)(both | both >> PERIOD_BITS);
}

const char *lack_text(uint32_t lacks)
{
	static const char *const texts[] = {
		[0] = "nothing",
		[LACK_MEMORY] = "memory",
		[LACK_DESCRIPTORS] = "file descriptors",
		[LACK_THREADS] = "threads",
		[LACK_MEMORY | LACK_DESCRIPTORS] = "memory and file descriptors",
		[LACK_MEMORY | LACK_THREADS] = "memory and threads",
		[LACK_DESCRIPTORS | LACK_THREADS] = "file descriptors and threads",
		[LACK_RESOURCES] = "memory, file descriptors and threads",
	};

	return texts[lacks & LACK_RESOURCES];
}
