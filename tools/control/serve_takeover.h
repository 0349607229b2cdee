/*
 * serve_takeover: what a node answers about takeovers and lost writes.
 *
 * drill          check all that a takeover of this standby needs, and change nothing (exclusive)
 * standby_stop   end the daemon as SIGTERM does, if it is a standby
 * confirm_loss   end the alarm of cluster_witness.h
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_SERVE_TAKEOVER_H
#define VS_TOOLS_SERVE_TAKEOVER_H

#include "tools/control/serve_kv.h"

serve_fn serve_drill, serve_standby_stop, serve_confirm_loss;

#endif
