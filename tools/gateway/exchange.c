#include "tools/gateway/exchange.h"

#include "tools/common/logfile.h"
#include "tools/gateway/document.h"

#include <inttypes.h>
#include <stdlib.h>

#define UMASK 022u

struct exchange *exchange_new(struct exchange_host *host, const char *uri)
{
	struct exchange *x = malloc(sizeof *x);

	if (!x)
		return NULL;
	memset(x, 0, offsetof(struct exchange, call.request));
	x->host = host;
	x->call.actor = (struct actor){.fs = host->fs, .gate = &host->gate};
	x->call.reply.status = 200;
	x->call.is_tls = host->is_tls;
	snprintf(x->id, sizeof x->id, "%016" PRIX64, atomic_fetch_add(&host->next_id, 1));
	request_init(&x->call.request, uri);
	return x;
}

void exchange_free(struct exchange *x)
{
	struct api_call *c = &x->call;

	source_close(&c->source);
	sink_fini(&c->sink);
	actor_leave(&c->actor);
	payload_fini(&x->payload);
	text_fini(&c->document);
	text_fini(&c->detail);
	text_fini(&c->reply.headers);
	text_fini(&c->reply.body);
	free(x);
}

/* --- the head --- */

static enum fault authenticate(struct exchange *x)
{
	struct api_call *c = &x->call;
	enum fault fault = auth_parse(&c->request, time(NULL), &x->auth);
	enum vs_err err;

	if (fault)
		return fault;
	if (atomic_load(&x->host->gate.closed))
		return FAULT_STOPPING;
	err = actor_enter(&c->actor);
	if (!err)
		err = vfs_fresh(c->actor.fs);
	if (!err)
		err = credential_find(replica_keyspace(actor_replica(&c->actor)), x->auth.key_id,
				      &c->credential);
	if (err)
		return err == VS_ERR_NOENT ? FAULT_UNKNOWN_KEY : api_fault(c, err);
	fault = auth_verify(&x->auth, &c->request, c->credential.secret);
	if (fault)
		return fault;
	x->authenticated = true;
	c->actor.call = (struct vfs_call){.uid = c->credential.uid,
					  .gid = c->credential.gid,
					  .umask = UMASK};
	request_hoist(&c->request);
	return c->request.fault;
}

static bool changes(const struct exchange *x)
{
	return !request_word_in("GET HEAD ", x->route->method);
}

static enum fault authorize(struct exchange *x)
{
	struct api_call *c = &x->call;
	const char *owner = request_header(&c->request, "x-amz-expected-bucket-owner");
	enum fault fault;
	uint64_t uid;

	if (changes(x) && c->credential.read_only)
		return FAULT_READ_ONLY_KEY;
	if (changes(x) && replica_is_read_only(actor_replica(&c->actor)))
		return FAULT_READ_ONLY_NODE;
	if (x->route->scope == ROUTE_SERVICE || (x->route->flags & ROUTE_NEW_BUCKET))
		return FAULT_NONE;
	fault = api_find_bucket(c, c->request.bucket, &c->bucket);
	if (!fault && owner && (!text_number(owner, UINT32_MAX, &uid) || uid != c->bucket.uid))
		return FAULT_OTHER_OWNER;
	if (!fault && x->route->scope == ROUTE_OBJECT)
		fault = api_fault(c, path_check_key(bytes_text(c->request.key)));
	return fault;
}

static enum fault expect_body(struct exchange *x)
{
	const bool is_content = x->route->flags & ROUTE_CONTENT;
	const struct payload_rules rules = {.max_len = is_content ? API_CONTENT_MAX : DOCUMENT_MAX,
					    .too_long = is_content ? FAULT_TOO_LARGE
								   : FAULT_DOCUMENT_TOO_LARGE,
					    .is_content = is_content,
					    .foreign_sum = x->route->flags & ROUTE_FOREIGN_SUM,
					    .kind = x->call.digest.sum.kind};

	return payload_init(&x->payload, &x->call.request, &x->auth, &rules);
}

void exchange_begin(struct exchange *x, const char *method)
{
	struct api_call *c = &x->call;

	x->begun = true;
	x->started_ns = opstats_now_ns();
	request_locate(&c->request, method, x->host->domain);
	x->fault = strcmp(method, "OPTIONS") ? c->request.fault : FAULT_PREFLIGHT;
	if (!x->fault)
		x->fault = authenticate(x);
	if (!x->fault)
		x->fault = route_find(&c->request, &x->route, &c->culprit);
	if (!x->fault)
		x->fault = authorize(x);
	if (!x->fault && x->route->begin)
		x->fault = x->route->begin(c);
	if (!x->fault)
		x->fault = expect_body(x);
	actor_leave(&c->actor);
}

/* --- the body --- */

static enum fault take_content(struct exchange *x, struct bytes content)
{
	struct api_call *c = &x->call;
	enum vs_err err;

	if (!(x->route->flags & ROUTE_CONTENT)) {
		text_add(&c->document, content);
		return api_fault(c, c->document.bad ? VS_ERR_NOMEM : VS_OK);
	}
	err = actor_enter(&c->actor);
	return api_fault(c, err ? err : sink_write(&c->sink, content));
}

void exchange_feed(struct exchange *x, struct bytes body)
{
	atomic_fetch_add(&x->host->stats.received_bytes, body.len);
	while (body.len && !x->fault) {
		struct bytes content;

		x->fault = payload_next(&x->payload, &body, &content);
		if (!x->fault && content.len)
			x->fault = take_content(x, content);
	}
	if (x->fault)
		sink_fini(&x->call.sink);
	actor_leave(&x->call.actor);
}

/* --- the reply --- */

/* The key may have been deleted, or the node remounted, while the body arrived. */
static enum fault run(struct exchange *x)
{
	struct api_call *c = &x->call;
	enum fault fault = payload_end(&x->payload, &c->digest);

	if (!fault)
		fault = api_fault(c, actor_enter(&c->actor));
	if (!fault && x->payload.len &&
	    credential_find(replica_keyspace(actor_replica(&c->actor)), x->auth.key_id,
			    &c->credential) == VS_ERR_NOENT)
		fault = FAULT_UNKNOWN_KEY;
	if (!fault && x->payload.len)
		fault = authorize(x);
	if (!fault)
		fault = x->route->run(c);
	if (!fault && changes(x))
		fault = api_fault(c, actor_sync(&c->actor));
	if (!fault && (c->reply.headers.bad || c->reply.body.bad))
		fault = api_fault(c, VS_ERR_NOMEM);
	return fault;
}

static void put_fault(struct exchange *x)
{
	const struct fault_text *f = fault_text(x->fault);
	struct api_call *c = &x->call;
	struct text *t = &c->reply.body, message = {0};

	text_fini(&c->reply.headers);
	text_fini(t);
	c->reply = (struct reply){.status = f->status};
	api_header(c, "Content-Type", "application/xml");
	text_put(t, "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<Error>");
	text_xml(t, "Code", f->code);
	text_put(&message, f->message);
	if (c->detail.len)
		text_printf(&message, " (%s)", c->detail.p);
	text_xml(t, "Message", text_string(&message));
	text_fini(&message);
	if (c->culprit)
		text_xml(t, "ArgumentName", c->culprit);
	if (c->cause && f->status >= 500)
		text_xml(t, "Cause", vs_err_text(c->cause));
	text_xml(t, "Resource", c->request.path);
	text_xml(t, "RequestId", x->id);
	text_put(t, "</Error>");
}

/* The query is never logged: it may hold the signature of a presigned URL. */
static void log_outcome(const struct exchange *x, enum logfile_id id, const char *outcome)
{
	const struct api_call *c = &x->call;

	logfile(id, "request %s, key %s: %s %.64s/%.512s: %s", x->id,
		x->authenticated ? c->credential.name : "unknown",
		x->route ? x->route->name : c->request.method, c->request.bucket, c->request.key,
		outcome);
}

static void account(const struct exchange *x)
{
	const struct fault_text *f = fault_text(x->fault);
	struct gateway_stats *s = &x->host->stats;

	atomic_fetch_add(&s->requests, 1);
	atomic_fetch_add(&s->request_ns, opstats_now_ns() - x->started_ns);
	if (f->status >= 500 && x->fault != FAULT_NOT_IMPLEMENTED) {
		atomic_fetch_add(&s->server_errors, 1);
		log_outcome(x, LOG_ID_S3_FAILED,
			    x->call.cause ? vs_err_text(x->call.cause) : f->message);
	} else if (f->status == 403) {
		atomic_fetch_add(&s->denied, 1);
		log_outcome(x, LOG_ID_S3_DENIED, f->message);
	} else {
		atomic_fetch_add(&s->client_errors, x->fault != FAULT_NONE);
		log_outcome(x, LOG_ID_S3_REQUEST, x->fault ? f->code : "done");
	}
	if (strcmp(x->call.request.method, "HEAD") != 0)
		atomic_fetch_add(&s->sent_bytes, x->call.reply.body.len);
}

void exchange_finish(struct exchange *x)
{
	struct api_call *c = &x->call;

	if (!x->fault)
		x->fault = run(x);
	if (x->fault)
		put_fault(x);
	api_header(c, "x-amz-request-id", x->id);
	sink_fini(&c->sink);
	if (!c->reply.is_range)
		source_close(&c->source);
	actor_leave(&c->actor);
	account(x);
}

bool exchange_read(struct exchange *x, uint64_t at, void *buf, size_t len)
{
	struct api_call *c = &x->call;
	enum vs_err err = actor_enter(&c->actor);

	if (!err)
		err = source_read(&c->source, c->reply.off + at, buf, len);
	actor_leave(&c->actor);
	if (err) {
		atomic_fetch_add(&x->host->stats.server_errors, 1);
		log_outcome(x, LOG_ID_S3_FAILED,
			    err == VS_ERR_STALE ? "the file changed while it was being sent"
						: vs_err_text(err));
		return false;
	}
	atomic_fetch_add(&x->host->stats.sent_bytes, len);
	return true;
}
