#include "tools/supervise/reloaded.h"

#include "engine/base/assert.h"
#include "tools/supervise/supervision.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum slot { SLOT_NONE, SLOT_A, SLOT_B };

/* The two slots follow it.  It is written after them, so that a crash leaves whole options. */
struct choice {
	uint32_t working, proposed; /* enum slot */
	uint32_t crashes;           /* so far; one more ends the trial of the proposal */
};

/* The file grows only at the first reload: a program that knows none expects the exact size. */
#define CHOICE_OFF ((off_t)sizeof(struct supervision))

static int file = -1;
static enum slot own_slot;
static bool is_on_trial;

static off_t slot_off(enum slot slot)
{
	vs_assert(slot == SLOT_A || slot == SLOT_B);
	return CHOICE_OFF +
	       (off_t)(sizeof(struct choice) + (size_t)(slot - SLOT_A) * CONFIG_GIVEN_MAX);
}

static uint32_t read_field(size_t off)
{
	uint32_t value;

	return pread(file, &value, sizeof value, (off_t)off) == sizeof value ? value : 0;
}

static bool read_choice(struct choice *out)
{
	return pread(file, out, sizeof *out, CHOICE_OFF) == sizeof *out;
}

static bool write_choice(enum slot proposed)
{
	const struct choice c = {own_slot, proposed,
				 read_field(offsetof(struct supervision, crashes))};

	return pwrite(file, &c, sizeof c, CHOICE_OFF) == sizeof c;
}

void reloaded_begin(int fd)
{
	file = fd;
}

const char *reloaded_options(void)
{
	static char options[CONFIG_GIVEN_MAX];
	struct choice c;

	if (!getenv(SUPERVISION_VARIABLE))
		return NULL;
	file = SUPERVISION_FD_MEMORY;
	if (read_field(offsetof(struct supervision, version)) != SUPERVISION_VERSION ||
	    !read_choice(&c))
		return NULL;
	is_on_trial = c.proposed && c.crashes == read_field(offsetof(struct supervision, crashes));
	own_slot = is_on_trial ? c.proposed : c.working;
	if (!own_slot)
		return NULL;
	vs_assert(pread(file, options, sizeof options - 1, slot_off(own_slot)) > 0);
	return options;
}

bool reloaded_is_on_trial(void)
{
	return is_on_trial;
}

bool reloaded_accept(void)
{
	if (is_on_trial && !write_choice(SLOT_NONE))
		return false;
	is_on_trial = false;
	return true;
}

bool reloaded_propose(const char *options)
{
	const enum slot spare = own_slot == SLOT_A ? SLOT_B : SLOT_A;
	struct choice c;
	size_t len;

	/* A restart that was cancelled may have left its proposal. */
	if (!options)
		return !read_choice(&c) || write_choice(SLOT_NONE);
	len = strlen(options) + 1;
	vs_assert(len <= CONFIG_GIVEN_MAX);
	return pwrite(file, options, len, slot_off(spare)) == (ssize_t)len && write_choice(spare);
}
