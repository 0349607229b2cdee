/*
 * volume_report: what the status and the metrics say about volumes.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_VOLUME_REPORT_H
#define VS_TOOLS_VOLUME_REPORT_H

#include "engine/store/volume_record.h"

#include <stdio.h>

#define VOLUME_WARNING_PERCENT 90u /* of either limit */

/* The fields volumes, volumes_nearly_full and, if there is such a one, the text `warning`. */
void volume_report_put_status(struct keyspace *keys, bool with_names, struct writer *w);
/*
 * The field volume_figures, with as many volumes as w has room for.  Each is u64 used bytes, limit,
 * files, limit; u8 length; name.
 */
void volume_report_put_figures(struct keyspace *keys, struct writer *w);
/* Print that field of the payload in the Prometheus text format. */
void volume_report_write_metrics(FILE *out, struct bytes payload);

#endif
