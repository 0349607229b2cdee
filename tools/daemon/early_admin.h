/*
 * early_admin: answers veristore-admin while the start waits, so that health can name the cause.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_EARLY_ADMIN_H
#define VS_TOOLS_EARLY_ADMIN_H

/* This process has locked the store.  No effect if it answers already, or after early_admin_end. */
void early_admin_start(const char *data_dir);
/* Why the start waits for usable keys; "" if it does not. */
void early_admin_report_keys(const char *problem);
/* Give up the socket for good. */
void early_admin_end(void);

#endif
