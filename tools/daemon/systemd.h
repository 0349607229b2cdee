/*
 * systemd: tell the service manager how far we are (sd_notify(3)): one datagram
 * to the socket named in NOTIFY_SOCKET.
 *
 * Thread rule: any thread.
 */
#ifndef VS_TOOLS_SYSTEMD_H
#define VS_TOOLS_SYSTEMD_H

/* "READY=1", "STOPPING=1".  Nothing happens when nobody asked for it. */
void systemd_notify(const char *state);

#endif
