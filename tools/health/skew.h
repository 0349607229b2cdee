/*
 * skew: whether a difference between clocks concerns health, and the words for it.
 *
 * Each function returns false, and writes no text, if the difference is too small to report.
 *
 * Thread rule: pure.
 */
#ifndef VS_TOOLS_SKEW_H
#define VS_TOOLS_SKEW_H

#include "consensus/node/node.h"

#define SKEW_TEXT_MAX 160u

/* The text is such as "40 s behind the cluster's". */
bool skew_from_cluster(int64_t ahead_s, char text[SKEW_TEXT_MAX]);
/* The tier adapts to its server's time, but the clients of an endpoint expect the true one. */
bool skew_from_bucket(int64_t ahead_s, char text[SKEW_TEXT_MAX]);
/* Any of the clocks may be the wrong one, so the text blames none. */
bool skew_in_dispute(const struct node_dispute *d, bool serves_s3, char text[SKEW_TEXT_MAX]);

#endif
