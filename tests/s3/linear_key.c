/*
 * linear-key: whether the history of one key in a versioned bucket is linearizable.
 *
 * Each line of the input is a request: BEGIN END KIND VERSION OTHER.  END is 0 if it got no answer,
 * and versions are numbers from 1 on, with 0 for a key that has no object.
 *
 *   put V 0       marker V 0      delete V 0      get V 0: it returned V
 *   swap V W: a put of V if the key has W         refused 0 W: the key did not have W
 */
#include "tests/lib/linear.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define REQUESTS_MAX 20000u
#define VERSIONS_MAX 128u

struct request {
	char kind[8];
	int32_t version, other;
};

/* The versions from the oldest on; markers are negative. */
struct key {
	uint32_t count;
	int32_t version[VERSIONS_MAX];
};

static bool add(struct key *k, int32_t version)
{
	if (k->count == VERSIONS_MAX)
		return false;
	k->version[k->count++] = version;
	return true;
}

static bool step(void *state, const void *call)
{
	const struct request *r = call;
	struct key *k = state;
	const int32_t latest = k->count ? k->version[k->count - 1] : 0;
	const int32_t shown = latest > 0 ? latest : 0;
	uint32_t kept = 0;

	if (!strcmp(r->kind, "get"))
		return shown == r->version;
	if (!strcmp(r->kind, "refused"))
		return shown != r->other;
	if (!strcmp(r->kind, "swap"))
		return shown == r->other && add(k, r->version);
	if (strcmp(r->kind, "delete") != 0)
		return add(k, strcmp(r->kind, "put") ? -r->version : r->version);
	for (uint32_t n = 0; n < k->count; n++)
		if (k->version[n] != r->version && k->version[n] != -r->version)
			k->version[kept++] = k->version[n];
	while (k->count > kept)
		k->version[--k->count] = 0;
	return true;
}

int main(void)
{
	static struct request requests[REQUESTS_MAX];
	static struct linear_op ops[REQUESTS_MAX];
	struct key key = {.count = 0};
	enum linear_verdict verdict;
	uint32_t count = 0, stuck = 0;

	for (; count < REQUESTS_MAX; count++) {
		struct request *r = &requests[count];
		struct linear_op *op = &ops[count];

		/* NOLINTNEXTLINE(cert-err34-c) */
		if (scanf("%" SCNu64 " %" SCNu64 " %7s %" SCNd32 " %" SCNd32, &op->begin, &op->end,
			  r->kind, &r->version, &r->other) != 5)
			break;
		op->call = r;
		op->end = op->end ? op->end : LINEAR_NO_ANSWER;
		op->only_reads = !strcmp(r->kind, "get") || !strcmp(r->kind, "refused");
	}
	if (!feof(stdin)) {
		fprintf(stderr, "linear-key: line %" PRIu32 " is malformed, or one too many\n",
			count + 1);
		return 2;
	}
	verdict = linear_check(step, &key, sizeof key, ops, count, &stuck);
	if (verdict != LINEAR_YES)
		fprintf(stderr, "linear-key: %s at line %" PRIu32 "\n",
			verdict == LINEAR_NO ? "no order explains the request" : "gave up",
			stuck + 1);
	return verdict != LINEAR_YES;
}
