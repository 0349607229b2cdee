/*
 * admin_cluster: veristore-admin's commands for a cluster.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TOOLS_ADMIN_CLUSTER_H
#define VS_TOOLS_ADMIN_CLUSTER_H

#include "tools/admin/admin_client.h"
#include "tools/control/wire/json.h"

#include <stdio.h>

/* One line a node, from an answer of "status"; nothing when it has none. */
void admin_cluster_print(const struct admin_frame *f);
/* Only its lines about the lag of standbys. */
void admin_cluster_print_standbys(FILE *out, const struct admin_frame *f);

/* The field nodeID_what of an answer; 0 and "" when it has none. */
uint64_t admin_cluster_number(const struct admin_frame *f, const char *id, const char *what);
const char *admin_cluster_text(const struct admin_frame *f, const char *id, const char *what,
			       struct admin_field *field);

enum admin_exit admin_member(struct admin_client *c, int argc, char **argv);
enum admin_exit admin_transfer_leader(struct admin_client *c, int argc, char **argv);
enum admin_exit admin_rebuild(struct admin_client *c, int argc, char **argv);
enum admin_exit admin_wait(struct admin_client *c, int argc, char **argv);

/* admin_access.c */
enum admin_exit admin_clients(struct admin_client *c, int argc, char **argv);
enum admin_exit admin_revoke(struct admin_client *c, int argc, char **argv);

/* On the data directory of a stopped member (admin_datadir.c). */
enum admin_exit admin_history(struct admin_client *c, int argc, char **argv);
/* Add the fingerprint of each revoked key, in hexadecimal, to the JSON object `set`. */
enum admin_exit admin_revoked_keys(struct admin_client *c, json_t *set);
enum admin_exit admin_drill(struct admin_client *c, int argc, char **argv);
enum admin_exit admin_confirm_loss(struct admin_client *c, int argc, char **argv);
enum admin_exit admin_force_new_cluster(struct admin_client *c, int argc, char **argv);
enum admin_exit admin_readdress(struct admin_client *c, int argc, char **argv);
enum admin_exit admin_confirm_move(struct admin_client *c, int argc, char **argv);

#endif
