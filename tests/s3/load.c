/*
 * s3-load: the one client of bench_endpoint.sh.
 *
 *   s3-load HOST:PORT PUT|GET|LIST BYTES CONNECTIONS KEYS SECONDS
 *
 * Prints requests per second.  Each connection goes round KEYS keys of its own in the bucket
 * BUCKET, by default "bench"; with KEYS 0 every key is new.  LIST gets its first page.  Bodies are
 * not hashed, as with SDKs over TLS.  The credentials are those of the environment.  Any status but
 * 200 ends the program.
 */
#include "engine/base/assert.h"
#include "engine/base/checksum.h"
#include "engine/base/clock.h"
#include "fs/state/opstats.h"
#include "tools/s3/client/s3_int.h"

#include <curl/curl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define CONNECTIONS_MAX 64u
#define UNSIGNED "UNSIGNED-PAYLOAD"

static struct {
	const char *host, *method, *bucket;
	bool lists;
	uint64_t bytes, keys, end_ns;
	struct s3_credentials credentials;
	char *data;
	_Atomic uint64_t requests;
} run;

static size_t count_bytes(char *p, size_t size, size_t count, void *total)
{
	(void)p;
	*(uint64_t *)total += size * count;
	return size * count;
}

static int note_socket(void *out, curl_socket_t fd, curlsocktype purpose)
{
	(void)purpose;
	*(curl_socket_t *)out = fd;
	return CURL_SOCKOPT_OK;
}

/* A server with Nagle's algorithm holds the body back until its head is acknowledged. */
static size_t acknowledge(char *p, size_t size, size_t count, void *fd)
{
	if (size * count == 2 && *p == '\r')
		(void)setsockopt(*(curl_socket_t *)fd, IPPROTO_TCP, TCP_QUICKACK, &(int){1},
				 sizeof(int));
	return size * count;
}

static struct curl_slist *signed_headers(const char *path)
{
	char date[32], authorization[S3_AUTHORIZATION_MAX], line[S3_AUTHORIZATION_MAX + 32];
	const struct s3_header headers[] = {{"host", run.host},
					    {"x-amz-content-sha256", UNSIGNED},
					    {"x-amz-date", date},
					    {0}};
	const struct s3_message m = {run.method, path, "", headers, UNSIGNED, date, "us-east-1"};
	struct curl_slist *list = curl_slist_append(NULL, "Expect:");
	const time_t now = time(NULL);
	struct tm tm;

	strftime(date, sizeof date, "%Y%m%dT%H%M%SZ", gmtime_r(&now, &tm));
	vs_assert(s3_sign(&m, &run.credentials, authorization));
	for (const struct s3_header *h = headers; h->name; h++) {
		snprintf(line, sizeof line, "%s: %s", h->name, h->value);
		list = curl_slist_append(list, line);
	}
	snprintf(line, sizeof line, "authorization: %s", authorization);
	return curl_slist_append(list, line);
}

static void request(CURL *curl, unsigned connection, uint64_t n)
{
	const bool gets = !strcmp(run.method, "GET");
	char path[96], url[256];
	struct curl_slist *headers;
	uint64_t received = 0;
	long status = 0;

	snprintf(path, sizeof path, "/%s/%llu-%d-%u-%llu", run.bucket,
		 (unsigned long long)run.bytes, run.keys ? 0 : (int)getpid(), connection,
		 (unsigned long long)(run.keys ? n % run.keys : n));
	if (run.lists)
		snprintf(path, sizeof path, "/%s", run.bucket);
	snprintf(url, sizeof url, "http://%s%s", run.host, path);
	headers = signed_headers(path);
	curl_easy_setopt(curl, CURLOPT_URL, url);
	curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
	curl_easy_setopt(curl, CURLOPT_WRITEDATA, &received);
	if (!gets) /* a server may store equal blocks once */
		for (uint64_t at = 0; at + 16 <= run.bytes; at += 4096)
			put_le64(run.data + connection * run.bytes + at, clock_mono_ns() + at);
	if (curl_easy_perform(curl) || curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status) ||
	    status != 200 || (gets && !run.lists && received != run.bytes)) {
		fprintf(stderr, "s3-load: %s %s: status %ld\n", run.method, url, status);
		_exit(1);
	}
	curl_slist_free_all(headers);
	run.requests++;
}

static void *connection_main(void *arg)
{
	const unsigned connection = (unsigned)(uintptr_t)arg;
	CURL *curl = curl_easy_init();
	curl_socket_t fd = CURL_SOCKET_BAD;

	vs_assert(curl);
	curl_easy_setopt(curl, CURLOPT_PROXY, "");
	curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
	curl_easy_setopt(curl, CURLOPT_BUFFERSIZE, 512L << 10);
	curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, count_bytes);
	curl_easy_setopt(curl, CURLOPT_SOCKOPTFUNCTION, note_socket);
	curl_easy_setopt(curl, CURLOPT_SOCKOPTDATA, &fd);
	curl_easy_setopt(curl, CURLOPT_HEADERFUNCTION, acknowledge);
	curl_easy_setopt(curl, CURLOPT_HEADERDATA, &fd);
	if (!strcmp(run.method, "PUT")) {
		curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, "PUT");
		curl_easy_setopt(curl, CURLOPT_POSTFIELDS, run.data + connection * run.bytes);
		curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)run.bytes);
	}
	for (uint64_t n = 0; n < run.keys || clock_mono_ns() < run.end_ns; n++)
		request(curl, connection, n);
	curl_easy_cleanup(curl);
	return NULL;
}

int main(int argc, char **argv)
{
	const unsigned long connections = argc == 7 ? strtoul(argv[4], NULL, 10) : 0;
	pthread_t threads[CONNECTIONS_MAX];
	char why[OBJSTORE_WHY_MAX];
	uint64_t start_ns, state = 1;

	if (!connections || connections > CONNECTIONS_MAX ||
	    s3_credentials(&run.credentials, why)) {
		fputs("usage: s3-load HOST:PORT PUT|GET|LIST BYTES CONNECTIONS KEYS SECONDS\n",
		      stderr);
		return 2;
	}
	run.host = argv[1];
	run.lists = !strcmp(argv[2], "LIST");
	run.method = run.lists ? "GET" : argv[2];
	run.bucket = getenv("BUCKET") ? getenv("BUCKET") : "bench";
	run.bytes = strtoull(argv[3], NULL, 10);
	run.keys = strtoull(argv[5], NULL, 10);
	run.data = malloc(connections * run.bytes + 8);
	vs_assert(run.data && !curl_global_init(CURL_GLOBAL_DEFAULT));
	for (uint64_t at = 0; at < connections * run.bytes; at += 8)
		put_le64(run.data + at, state = checksum_xxh3(&state, sizeof state));
	start_ns = clock_mono_ns();
	run.end_ns = start_ns + strtoull(argv[6], NULL, 10) * 1000000000;
	for (uintptr_t n = 0; n < connections; n++)
		vs_assert(!pthread_create(&threads[n], NULL, connection_main, (void *)n));
	for (unsigned long n = 0; n < connections; n++)
		pthread_join(threads[n], NULL);
	printf("%.2f\n", (double)run.requests * 1e9 / (double)(clock_mono_ns() - start_ns));
	return 0;
}
