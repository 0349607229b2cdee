/*
 * suggest: find the known word that a mistyped one was probably meant to be.
 *
 * Thread rule: pure.
 */
#ifndef VS_TOOLS_SUGGEST_H
#define VS_TOOLS_SUGGEST_H

#include <stddef.h>

/* Initialize with {.typed = word}, then offer every candidate. */
struct suggestion {
	const char *typed;
	const char *best; /* borrowed from the candidates; NULL: none is close */
	size_t distance;
};

void suggest_offer(struct suggestion *s, const char *candidate);

#endif
