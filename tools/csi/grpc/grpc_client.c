/* One call, on a connection of its own. */
#include "tools/csi/grpc/grpc.h"

#include <curl/curl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct answer {
	long status; /* -1: none has come */
	char *why;
};

/* curl passes trailers here too. */
static size_t on_header(char *line, size_t one, size_t len, void *arg)
{
	static const char status[] = "grpc-status: ", message[] = "grpc-message: ";
	struct answer *a = arg;
	char text[sizeof message + 3 * GRPC_WHY_MAX];

	snprintf(text, sizeof text, "%.*s", (int)len, line);
	text[strcspn(text, "\r\n")] = 0;
	if (!strncmp(text, status, strlen(status))) {
		a->status = strtol(text + strlen(status), NULL, 10);
	} else if (!strncmp(text, message, strlen(message))) {
		char *plain = curl_easy_unescape(NULL, text + strlen(message), 0, NULL);

		grpc_explain(a->why, "%s", plain ? plain : text);
		curl_free(plain);
	}
	return one * len;
}

static size_t on_body(char *data, size_t one, size_t len, void *arg)
{
	(void)data;
	(void)arg;
	return one * len;
}

enum grpc_code grpc_ask(const char *socket, const char *method, const ProtobufCMessage *request,
			uint32_t timeout_ms, char *why)
{
	struct curl_slist *headers = curl_slist_append(NULL, "content-type: application/grpc");
	struct answer a = {-1, why};
	CURLcode result = CURLE_OUT_OF_MEMORY;
	CURL *curl = curl_easy_init();
	size_t len = 0;
	uint8_t *frame = grpc_encode(request, &len);
	char url[256];

	*why = 0;
	snprintf(url, sizeof url, "http://localhost%s", method);
	if (headers && curl && frame && !curl_easy_setopt(curl, CURLOPT_URL, url) &&
	    !curl_easy_setopt(curl, CURLOPT_UNIX_SOCKET_PATH, socket) &&
	    !curl_easy_setopt(curl, CURLOPT_PROXY, "")) {
		curl_easy_setopt(curl, CURLOPT_HTTP_VERSION,
				 (long)CURL_HTTP_VERSION_2_PRIOR_KNOWLEDGE);
		curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
		curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, (long)timeout_ms);
		curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
		curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE, (long)len);
		curl_easy_setopt(curl, CURLOPT_POSTFIELDS, frame);
		curl_easy_setopt(curl, CURLOPT_HEADERFUNCTION, on_header);
		curl_easy_setopt(curl, CURLOPT_HEADERDATA, &a);
		curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_body);
		result = curl_easy_perform(curl);
	}
	curl_easy_cleanup(curl);
	curl_slist_free_all(headers);
	free(frame);
	if (a.status >= 0)
		return (enum grpc_code)a.status;
	return grpc_fail(why, GRPC_UNAVAILABLE, "no answer on %s: %s", socket,
			 result ? curl_easy_strerror(result) : "the status is missing");
}
