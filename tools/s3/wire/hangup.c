#include "tools/s3/wire/hangup.h"

#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdint.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#define WAITED_MS 500u
#define ANSWER_MS 1000u
#define POLL_MS 2u

static bool has_waited(int socket)
{
	struct tcp_info info;

	return !getsockopt(socket, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof info}) &&
	       info.tcpi_last_data_recv >= WAITED_MS;
}

/*
 * A closed socket answers data with a reset (RFC 1122, 4.2.2.13).  An urgent byte is not part of
 * the stream that HTTP or TLS reads (tcp(7)).
 */
static bool accepts_data(int socket)
{
	int unacknowledged = 1;

	if (send(socket, "\n", 1, MSG_OOB | MSG_NOSIGNAL | MSG_DONTWAIT) != 1)
		return false;
	for (uint32_t ms = 0; unacknowledged && ms < ANSWER_MS; ms += POLL_MS)
		if (poll(&(struct pollfd){.fd = socket}, 1, POLL_MS) == 1 ||
		    ioctl(socket, SIOCOUTQ, &unacknowledged))
			return false;
	return !unacknowledged;
}

bool hangup_has_closed(int socket)
{
	return poll(&(struct pollfd){.fd = socket, .events = POLLRDHUP}, 1, 0) == 1;
}

/* A proxy may pass a close on as a half close, so a request that has waited is not served either.
 */
bool hangup_is_abandoned(int socket)
{
	return has_waited(socket) || !accepts_data(socket);
}
