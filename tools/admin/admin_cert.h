/*
 * admin_cert: the command `veristore-admin cert`.  Works on files and needs no daemon.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TOOLS_ADMIN_CERT_H
#define VS_TOOLS_ADMIN_CERT_H

#include "tools/admin/admin_client.h"

enum admin_exit admin_cert(struct admin_client *c, int argc, char **argv);

#endif
