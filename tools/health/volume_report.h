/*
 * volume_report: what the status and the metrics say about volumes.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_VOLUME_REPORT_H
#define VS_TOOLS_VOLUME_REPORT_H

#include "engine/store/volume_record.h"

#include <stdio.h>

#define VOLUME_WARNING_PERCENT 90u /* of any limit */

struct store;

/*
 * The fields volumes, volumes_nearly_full and, if there is such a one, the text `warning`.  The ten
 * fullest follow as fullest1_name and so on.
 */
void volume_report_put_status(struct store *store, bool with_names, struct writer *w);
/* Print the limits and usage of every volume in the Prometheus text format.  False: no memory. */
bool volume_report_write_metrics(FILE *out, struct keyspace *keys);

#endif
