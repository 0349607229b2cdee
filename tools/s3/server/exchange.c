#include "tools/s3/server/exchange.h"

#include "consensus/node/node_ready.h"
#include "consensus/replica/replica_capture.h"
#include "consensus/replica/replica_host.h"
#include "consensus/service/activity.h"
#include "tools/common/logfile.h"
#include "tools/s3/server/document.h"
#include "tools/s3/server/versions.h"
#include "tools/s3/wire/cors.h"
#include "tools/s3/wire/hangup.h"

#include <inttypes.h>
#include <stdlib.h>

#define PAGE_BYTES (16u << 20)     /* a listing of the longest keys, all of their bytes escaped */
#define OPERATION_BYTES (2u << 20) /* the tables of a copy, a completion or a deletion */
#define DOCUMENT_FACTOR 16u        /* the text, what is parsed from it, and its echo in the reply */
#define SMALL_PUT_MAX (256u << 10)

void exchange_note_date(struct exchange_host *host, int64_t now_ns)
{
	atomic_store(&host->date_offset_ns, now_ns - (int64_t)clock_mono_ns());
}

struct exchange *exchange_new(struct exchange_host *host, const char *uri)
{
	struct exchange *x = malloc(sizeof *x);

	if (!x)
		return NULL;
	memset(x, 0, offsetof(struct exchange, call.request));
	x->host = host;
	x->socket = -1;
	x->version = "HTTP/1.1";
	x->date_offset_ns = atomic_load(&host->date_offset_ns);
	x->call.actor = (struct actor){.budget = &host->admission.all.memory,
				       .fs = host->fs,
				       .gate = &host->gate,
				       .has_client = true};
	x->call.reply.status = 200;
	x->call.serves_public = host->serves_public;
	x->call.is_tls = host->is_tls;
	x->call.lock_max_s = host->lock_max_s;
	snprintf(x->id, sizeof x->id, "%016" PRIX64, atomic_fetch_add(&host->next_id, 1));
	request_init(&x->call.request, uri);
	return x;
}

static void keep_memory(struct exchange *x, uint64_t bytes)
{
	admission_keep_memory(&x->host->admission, &x->ticket, bytes);
}

static uint64_t object_bytes(const struct exchange *x)
{
	if (x->fault || !x->route || x->route->scope != ROUTE_OBJECT)
		return ACCESS_LOG_UNKNOWN;
	if (x->route->flags & ROUTE_CONTENT)
		return x->payload.len;
	return x->route->run == api_get_object ? x->call.source.version.attr.size
					       : ACCESS_LOG_UNKNOWN;
}

/* As on AWS, each further object has a line of its own, with the same request id. */
static void log_touched(const struct exchange *x, struct access_record r)
{
	const struct text *all = &x->call.touched;
	struct api_touched t;

	r.request_line = NULL;
	r.sent_bytes = 0;
	for (size_t at = 0; at < all->len; at += sizeof t + t.len) {
		memcpy(&t, all->p + at, sizeof t);
		r.operation = t.operation;
		r.bucket = all->p + at + sizeof t;
		r.key = r.bucket + strlen(r.bucket) + 1;
		r.version = r.key + strlen(r.key) + 1;
		r.error_code = fault_text(t.fault)->code;
		r.status = !t.fault && x->route->run == api_delete_objects
				   ? 204
				   : fault_text(t.fault)->status;
		if (strcmp(r.bucket, x->call.request.bucket) != 0)
			r.owner = ACCESS_LOG_UNKNOWN;
		access_log_write(x->host->access_log, &r);
	}
}

/* A request that was broken off before its reply has no status. */
static void log_access(const struct exchange *x)
{
	const struct api_call *c = &x->call;
	const bool is_copy = x->route && (x->route->flags & ROUTE_COPY);
	char resource[ROUTE_RESOURCE_MAX], id[VERSIONS_ID_MAX];
	struct text operation = {0};
	struct access_record r = {.request = &c->request,
				  .request_line = x->request_line.p,
				  .address = x->address,
				  .id = x->id,
				  .bucket = c->request.bucket,
				  .key = c->request.key,
				  .version = c->note.number ? versions_id(&c->note, id)
							    : api_version_id(c),
				  .error_code = fault_text(x->fault)->code,
				  .status = x->is_finished ? c->reply.status : 0,
				  .time_s =
					  (x->date_offset_ns + (int64_t)x->started_ns) / 1000000000,
				  .owner = c->bucket.id ? c->bucket.uid : ACCESS_LOG_UNKNOWN,
				  .object_bytes = object_bytes(x),
				  .sent_bytes = x->sent_bytes,
				  .total_ms = (clock_mono_ns() - x->started_ns) / 1000000};

	if (x->authenticated) {
		r.requester = c->credential.name;
		r.signature_version = x->auth.v2_date ? "SigV2" : "SigV4";
		r.authentication = c->form           ? "HtmlForm"
				   : x->auth.expires ? "QueryString"
						     : "AuthHeader";
	}
	text_printf(&operation, "REST.%s.%s", is_copy ? "COPY" : c->request.method,
		    route_resource(x->route, &c->request, resource));
	r.operation = operation.p;
	access_log_write(x->host->access_log, &r);
	log_touched(x, r);
	text_fini(&operation);
}

void exchange_free(struct exchange *x)
{
	struct api_call *c = &x->call;

	source_close(&c->source);
	sink_fini(&c->sink);
	actor_leave(&c->actor);
	if (x->host->access_log && x->begun)
		log_access(x);
	text_fini(&x->request_line);
	payload_fini(&x->payload);
	text_fini(&c->document);
	text_fini(&c->detail);
	text_fini(&c->touched);
	text_fini(&c->reply.headers);
	text_fini(&c->reply.body);
	text_fini(&x->common_headers);
	if (c->form)
		form_fini(c->form);
	free(c->form);
	admission_leave(&x->host->admission, &x->ticket);
	free(x);
}

/* --- the head --- */

static enum fault pass_gate(struct exchange *x)
{
	return atomic_load(&x->host->gate.closed)
		       ? FAULT_STOPPING
		       : api_fault(&x->call, actor_enter(&x->call.actor));
}

static enum fault enter(struct exchange *x)
{
	enum fault fault = pass_gate(x);

	if (fault || x->is_fresh || x->is_provisional)
		return fault;
	fault = api_fault(&x->call, files_catch_up(x->call.actor.fs));
	x->is_fresh = !fault;
	if (!fault)
		atomic_store(&x->host->knows_time, true);
	return fault;
}

static enum fault find_key(struct exchange *x, struct credential *out)
{
	const enum vs_err err = credential_find(replica_keyspace(actor_replica(&x->call.actor)),
						x->auth.key_id, out);

	return err == VS_ERR_NOENT ? FAULT_UNKNOWN_KEY : api_fault(&x->call, err);
}

static void act_as(struct api_call *c, const struct credential *key)
{
	c->credential = *key;
	actor_become(&c->actor, key->uid, key->gid, &key->groups);
	c->actor.call.umask = key->umask;
}

/* Verify what x->auth claims. */
static enum fault authenticate(struct exchange *x)
{
	struct api_call *c = &x->call;
	struct credential key;
	enum fault fault = enter(x);

	if (fault || (fault = find_key(x, &key)) ||
	    (fault = auth_verify(&x->auth, &c->request, key.secret)))
		return fault;
	act_as(c, &key);
	x->authenticated = x->admitted = true;
	return FAULT_NONE;
}

/* The client decides when it ends, even if its chunks have no content. */
static bool has_body(const struct request *r)
{
	const char *len = request_header(r, "content-length");

	return r->is_form || (len && strcmp(len, "0") != 0) ||
	       request_header(r, "transfer-encoding");
}

/* False: no grant can allow the request. */
static bool describe_public(const struct request *r, struct policy_query *q)
{
	const char *prefix = request_param(r, "prefix"), *culprit;
	const struct route *route = NULL;

	/* A slow body would keep the connection, and outlast the grant. */
	if (has_body(r))
		return false;
	(void)route_find(r, &route, &culprit); /* begin_operation reports the fault */
	if (!route)
		return false;
	if (route->flags & ROUTE_PUBLIC_GET)
		*q = (struct policy_query){r->bucket, POLICY_GET, r->key};
	else if (route->flags & ROUTE_PUBLIC_LIST)
		*q = (struct policy_query){r->bucket, POLICY_LIST,
					   request_trim_key(prefix ? prefix : "")};
	else
		*q = (struct policy_query){r->bucket, POLICY_LOCATE, ""};
	return route->flags & (ROUTE_PUBLIC_GET | ROUTE_PUBLIC_LIST | ROUTE_PUBLIC_LOCATE);
}

/* No link that anybody can make may change how a browser treats an object. */
static enum fault refuse_overrides(struct api_call *c)
{
	const struct request *r = &c->request;

	for (const struct s3_header *p = r->param; p < r->param + r->param_count; p++)
		if (!strncmp(p->name, "response-", strlen("response-")))
			return api_refuse(c, FAULT_UNSIGNED_OVERRIDE, p->name);
	return FAULT_NONE;
}

/* Act under a grant of c->bucket.  The refusal does not tell which buckets exist. */
static enum fault admit_anonymous(struct exchange *x)
{
	struct api_call *c = &x->call;
	struct policy_query q;
	enum fault fault =
		c->serves_public && describe_public(&c->request, &q) ? enter(x) : FAULT_ANONYMOUS;
	enum vs_err err;

	if (fault || (fault = refuse_overrides(c)))
		return fault;
	err = buckets_find(c->actor.fs, c->request.bucket, &c->bucket);
	if (!err)
		err = objects_load(&c->actor, c->request.bucket, &c->bucket, &c->objects);
	if (err)
		return err == VS_ERR_NOENT ? FAULT_ANONYMOUS : api_fault(c, err);
	/* What was overwritten or deleted must not stay public, unless the policy says so. */
	if (q.action == POLICY_GET && api_version_id(c) && !objects_are_files(&c->objects))
		q.action = POLICY_GET_VERSION;
	err = public_admit(&c->actor, c->bucket.id, &q, &c->needs_mark);
	if (err == VS_ERR_NOENT && !objects_are_files(&c->objects))
		return FAULT_ANONYMOUS;
	if (err)
		return err == VS_ERR_ACCES ? FAULT_ANONYMOUS : api_fault(c, err);
	c->credential = (struct credential){.name = "(anonymous)", .read_only = true};
	x->auth.payload_hash = AUTH_UNSIGNED;
	x->admitted = true;
	return FAULT_NONE;
}

static enum fault check_time(struct exchange *x)
{
	const struct actor *a = &x->call.actor;
	enum fault fault = auth_check_time(&x->auth, actor_now_ns(a) / 1000000000);

	if (fault == FAULT_SKEWED)
		fault = auth_check_time(&x->auth, actor_change_ns(a) / 1000000000);
	/* This machine may have the only right clock, and must then still serve its clients. */
	return fault == FAULT_SKEWED ? auth_check_time(&x->auth, time(NULL)) : fault;
}

static enum fault admit(struct exchange *x)
{
	struct request *r = &x->call.request;
	enum fault fault = pass_gate(x);

	if (!fault)
		fault = auth_parse(r, &x->auth);
	if (fault)
		return fault == FAULT_ANONYMOUS ? admit_anonymous(x) : fault;
	actor_note_clock(&x->call.actor, x->auth.client_s, x->started_ns);
	if (atomic_load(&x->host->knows_time))
		fault = check_time(x);
	if (!fault)
		fault = enter(x);
	if (!fault) /* a node that is starting knows the majority's time only now */
		fault = check_time(x);
	if (fault || (fault = authenticate(x)))
		return fault;
	x->call.is_type_open =
		auth_leaves_type_open(&x->auth) && !request_url_header(r, "content-type");
	request_hoist(r);
	return r->fault;
}

static bool is_preflight(const struct exchange *x)
{
	return !strcmp(x->call.request.method, "OPTIONS");
}

/* No owner can set these.  A page learns only what a key that it already has may list. */
static const char service_cors[] =
	"<CORSConfiguration><CORSRule><AllowedOrigin>*</AllowedOrigin>"
	"<AllowedMethod>GET</AllowedMethod><AllowedHeader>*</AllowedHeader>"
	"</CORSRule></CORSConfiguration>";

/* Errors get these headers too, or a page could not read them. */
static enum fault apply_cors(struct exchange *x)
{
	struct api_call *c = &x->call;
	const char *method = request_header(&c->request, "access-control-request-method");
	const char *headers = request_header(&c->request, "access-control-request-headers");
	const struct cors_query q = {request_header(&c->request, "origin"),
				     method ? method : c->request.method, headers ? headers : ""};
	struct text rules = {0};
	enum fault fault = FAULT_NONE;
	enum vs_err err;

	if (is_preflight(x) && (!q.origin || !method))
		return FAULT_PREFLIGHT;
	if (!q.origin || (fault = enter(x)))
		return fault;
	err = buckets_find(c->actor.fs, c->request.bucket, &c->bucket);
	if (!err)
		err = buckets_get(c->actor.fs, c->bucket.id, BUCKET_CORS, &rules, NULL);
	cors_answer(*c->request.bucket ? text_bytes(&rules) : bytes_text(service_cors), &q,
		    &x->common_headers);
	text_fini(&rules);
	if (err && err != VS_ERR_NOENT)
		return api_fault(c, err);
	return is_preflight(x) && !x->common_headers.len ? FAULT_CROSS_ORIGIN : FAULT_NONE;
}

static bool changes(const struct exchange *x)
{
	return !request_word_in("GET HEAD ", x->route->method);
}

/* A key that is no path cannot be created.  To read or delete it is to miss it. */
static enum fault check_key(struct exchange *x)
{
	const struct bytes key = bytes_text(x->call.request.key);
	const struct objects_ops *ops = x->call.objects.ops;
	const char *id = request_param(&x->call.request, "versionId");
	const enum vs_err err = ops->check_key(key);
	const bool may_be_absent = !changes(x) || x->route->run == api_delete_object;

	if (id && (*id || x->route->run != api_get_object) && !ops->is_id(id))
		return FAULT_NO_VERSION;
	if (err && may_be_absent && path_is_overgrown(key))
		return FAULT_SPELLING;
	if (err && key.len <= PATH_KEY_MAX && may_be_absent)
		return changes(x) ? FAULT_NONE : FAULT_NO_KEY;
	return api_fault(&x->call, err);
}

/* The operations check the sources of copies and the keys of DeleteObjects themselves. */
static bool is_within_prefixes(const struct exchange *x)
{
	const struct api_call *c = &x->call;
	const char *prefix = request_param(&c->request, "prefix");

	if (x->route->scope == ROUTE_OBJECT)
		return credential_allows_key(&c->credential, c->request.key);
	if (x->route->flags & ROUTE_LISTS)
		return credential_allows_key(&c->credential,
					     request_trim_key(prefix ? prefix : ""));
	return !*c->credential.prefixes || x->route->scope == ROUTE_SERVICE ||
	       (x->route->flags & ROUTE_ANY_PREFIX);
}

static enum fault authorize(struct exchange *x)
{
	struct api_call *c = &x->call;
	const uint64_t granting_bucket = c->bucket.id;
	enum fault fault;

	if (changes(x) && c->credential.read_only)
		return FAULT_READ_ONLY_KEY;
	if (changes(x) && replica_is_read_only(actor_replica(&c->actor)))
		return FAULT_READ_ONLY_NODE;
	if (!is_within_prefixes(x))
		return FAULT_OTHER_PREFIX;
	if (x->route->scope == ROUTE_SERVICE || (x->route->flags & ROUTE_NEW_BUCKET))
		return api_check_canned_acl(c);
	fault = api_find_bucket(c, c->request.bucket, &c->bucket);
	if (!fault && !x->authenticated && c->bucket.id != granting_bucket)
		return FAULT_ANONYMOUS;
	if (!fault && api_expects_other_owner(c, "x-amz-expected-bucket-owner", &c->bucket))
		return FAULT_OTHER_OWNER;
	if (!fault)
		fault = api_fault(c, objects_load(&c->actor, c->request.bucket, &c->bucket,
						  &c->objects));
	if (fault || (fault = api_check_canned_acl(c)) || x->route->scope != ROUTE_OBJECT)
		return fault;
	return check_key(x);
}

static enum fault expect_body(struct exchange *x)
{
	const bool is_content = x->route->flags & ROUTE_CONTENT;
	struct payload_rules rules = {
		.max_len = is_content ? API_CONTENT_MAX : DOCUMENT_MAX,
		.too_long = is_content ? FAULT_TOO_LARGE : FAULT_DOCUMENT_TOO_LARGE,
		.is_content = is_content,
		.needs_length = is_content && !path_names_dir(bytes_text(x->call.request.key)),
		.foreign_sum = x->route->flags & ROUTE_FOREIGN_SUM,
		.kind = x->call.digest.sum.kind};
	enum fault fault;

	if (x->call.form) {
		rules.max_len = x->call.form_limits.max_len;
		rules.too_long = FAULT_FORM_TOO_LARGE;
	}
	fault = payload_init(&x->payload, &x->call.request, &x->auth, &rules);
	if (fault || !is_content || request_param(&x->call.request, "uploadId") ||
	    x->payload.expected_len == UINT64_MAX ||
	    x->payload.expected_len <= replica_chunk_bytes(actor_replica(&x->call.actor)))
		return fault;
	return api_check_room(&x->call, x->payload.expected_len);
}

static uint64_t range_bytes(const struct exchange *x)
{
	return EXCHANGE_SEND_BYTES + CAPTURE_BYTES +
	       (uint64_t)replica_chunk_bytes(actor_replica(&x->call.actor));
}

/* The most that the buffers of the operation can take.  Small ones count for the connection. */
static uint64_t buffer_bytes(const struct exchange *x)
{
	const struct request *r = &x->call.request;
	const uint64_t chunk = replica_chunk_bytes(actor_replica(&x->call.actor));
	const char *length = request_header(r, "content-length");
	uint64_t len = 0;

	if (request_header(r, "transfer-encoding") ||
	    (length && !text_number(length, DOCUMENT_MAX, &len)))
		len = DOCUMENT_MAX;
	if (x->route->flags & ROUTE_CONTENT) /* a sink doubles its buffer */
		return 2 * len < chunk ? 2 * len : chunk;
	len *= DOCUMENT_FACTOR;
	if (!strcmp(r->method, "HEAD") || x->route->run == api_delete_object)
		return len;
	if (x->route->run == api_get_object)
		return len + API_PIECE_BYTES + range_bytes(x);
	return len +
	       (strncmp(x->route->name, "List", 4) ? OPERATION_BYTES + 2 * chunk : PAGE_BYTES);
}

static bool stops_waiting(void *arg)
{
	const struct exchange *x = arg;

	return atomic_load(&x->host->gate.closed) ||
	       (clock_mono_ns() - x->started_ns) / 1000000 >= x->host->gate.timeout_ms;
}

/* The body is not read meanwhile, so TCP holds the client back (P8). */
static enum fault take_ticket(struct exchange *x)
{
	const uint64_t bytes = buffer_bytes(x);

	if (!admission_enter(&x->host->admission, !x->authenticated, &x->ticket)) {
		x->admitted = false; /* so its connection can give way to another */
		return FAULT_OVERLOAD;
	}
	if (!bytes)
		return FAULT_NONE;
	actor_leave(&x->call.actor);
	if (!admission_take_memory(&x->host->admission, &x->ticket, bytes,
				   &(struct vs_cancel){stops_waiting, x}))
		return atomic_load(&x->host->gate.closed) ? FAULT_STOPPING : FAULT_SLOW_DOWN;
	return enter(x);
}

static enum fault begin_operation(struct exchange *x)
{
	struct api_call *c = &x->call;
	enum fault fault = route_find(&c->request, &x->route, &c->culprit);

	if (!fault)
		fault = take_ticket(x);
	if (!fault)
		fault = authorize(x);
	if (!fault && x->route->begin)
		fault = x->route->begin(c);
	return fault;
}

/* A plain PutObject whose body stays in memory, so that nothing happens before its end. */
static bool is_small_put(const struct api_call *c)
{
	const struct request *r = &c->request;
	const char *length = request_header(r, "content-length");
	uint64_t len;

	return !strcmp(r->method, "PUT") && *r->key &&
	       r->param_count == (request_param(r, "x-id") ? 1u : 0u) && length &&
	       text_number(length, SMALL_PUT_MAX, &len) && len &&
	       len < replica_chunk_bytes(actor_replica(&c->actor)) &&
	       !request_header(r, "transfer-encoding") && !request_header(r, "x-amz-copy-source") &&
	       !api_asks_public(c);
}

/* A barrier follows every body, so a small put needs one for its head only to be refused. */
static enum fault check_head(struct exchange *x)
{
	struct api_call *c = &x->call;
	enum fault fault = pass_gate(x);

	if (fault)
		return fault;
	x->is_provisional = !x->is_fresh && atomic_load(&x->host->knows_time) && is_small_put(c);
	for (;; x->is_provisional = false) {
		fault = admit(x);
		if (!fault)
			fault = begin_operation(x);
		if (!fault || !x->is_provisional || fault_text(fault)->status == 503)
			return fault;
		admission_leave(&x->host->admission, &x->ticket);
		x->authenticated = x->admitted = false;
		c->cause = VS_OK;
		c->culprit = NULL;
		c->detail.len = 0;
	}
}

/* The paths that load balancers and container health checks know from MinIO. */
static bool is_probe(const struct request *r)
{
	return request_word_in("GET HEAD ", r->method) && !strcmp(r->bucket, "minio") &&
	       request_word_in("health/live health/ready health/cluster health/cluster/read ",
			       r->key);
}

/* A load balancer cannot wait for a barrier, so this goes by what the node knows. */
static enum fault check_readiness(struct exchange *x)
{
	struct fs *fs = x->call.actor.fs;
	const struct request *r = &x->call.request;
	const char *maintenance = request_param(r, "maintenance");
	const bool is_to_stop = maintenance && !strcmp(maintenance, "true") &&
				!strncmp(r->key, "health/cluster", strlen("health/cluster"));
	struct node *node;
	bool is_ready, is_needed;

	if (atomic_load(&x->host->gate.closed))
		return FAULT_STOPPING;
	if (!fs_enter(fs))
		return FAULT_UNAVAILABLE;
	node = replica_node(actor_replica(&x->call.actor));
	is_ready = !node || node_keeps_up(node);
	is_needed = is_to_stop && (!node || node_can_be_spared(node) != NODE_SPARE_YES);
	fs_leave(fs);
	if (is_needed)
		return FAULT_PRECONDITION;
	return is_ready ? FAULT_NONE : FAULT_UNAVAILABLE;
}

/* A form has its signature in the body, so its operation begins when the fields have arrived. */
static enum fault begin_request(struct exchange *x)
{
	struct api_call *c = &x->call;
	const struct request *r = &c->request;
	const char *type = request_header(r, "content-type");
	enum fault fault;

	if (!strcmp(r->method, "POST") && *r->bucket && !*r->key && form_is_type(type) &&
	    !request_param(r, "delete")) {
		c->form = malloc(sizeof *c->form);
		return c->form ? form_init(c->form, type) : api_fault(c, VS_ERR_NOMEM);
	}
	x->is_probe = is_probe(r) && auth_parse(r, &x->auth) == FAULT_ANONYMOUS;
	if (x->is_probe)
		return strcmp(r->key, "health/live") ? check_readiness(x) : FAULT_NONE;
	fault = check_head(x);
	return fault ? fault : expect_body(x);
}

void exchange_begin(struct exchange *x, const char *method)
{
	struct api_call *c = &x->call;

	x->begun = true;
	x->started_ns = clock_mono_ns();
	request_locate(&c->request, method, x->host->domain);
	if (x->host->access_log)
		access_log_request_line(&c->request, x->version, &x->request_line);
	x->is_unframed |= request_has_ambiguous_length(&c->request, x->version);
	if (x->is_unframed)
		x->fault = c->request.fault ? c->request.fault : FAULT_FRAMING;
	else
		x->fault = apply_cors(x);
	text_header(&x->common_headers, "X-Content-Type-Options", "nosniff");
	text_header(&x->common_headers, "x-amz-request-id", x->id);
	text_header(&x->common_headers, "Vary", "Origin");
	if (!x->fault && !is_preflight(x))
		x->fault = begin_request(x);
	if (c->actor.entered) {
		exchange_note_date(x->host, actor_now_ns(&c->actor));
		/* SDKs set their clock by the Date of a reply. */
		x->date_offset_ns = actor_change_ns(&c->actor) - (int64_t)clock_mono_ns();
	}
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

/* Change *body to the part of it that is the file's content. */
static enum fault take_form(struct exchange *x, struct bytes *body)
{
	struct api_call *c = &x->call;
	enum fault fault = form_feed(c->form, *body, body);

	if (fault || x->route || c->form->state < FORM_IN_FILE)
		return fault;
	fault = auth_parse_form(c->form, &x->auth);
	if (!fault)
		fault = authenticate(x);
	if (!fault)
		fault = api_take_form(c);
	if (!fault)
		fault = begin_operation(x);
	return fault ? fault : expect_body(x);
}

_Static_assert(CREDENTIAL_NAME_MAX <= ACTIVITY_NAME_MAX, "a row holds the name");

/* A key's name counts only once the request has proved that it has the key. */
static void count_activity(const struct exchange *x, const struct meter_counts *counts)
{
	const struct api_call *c = &x->call;
	const bool reads = !strcmp(c->request.method, "GET") || !strcmp(c->request.method, "HEAD");

	if (x->host->activity && !x->is_probe)
		activity_add_request(x->host->activity,
				     x->authenticated ? c->credential.name : ACTIVITY_NO_KEY,
				     reads ? METER_S3_READ : METER_S3_WRITE, c->bucket.id, counts);
}

void exchange_feed(struct exchange *x, struct bytes body)
{
	atomic_fetch_add(&x->host->stats.received_bytes, body.len);
	if (x->call.form && !x->fault)
		x->fault = take_form(x, &body);
	if (!x->fault)
		count_activity(x, &(struct meter_counts){.written_bytes = body.len});
	while (body.len && !x->fault && x->route) {
		struct bytes content;

		x->fault = payload_next(&x->payload, &body, &content);
		if (!x->fault && content.len)
			x->fault = take_content(x, content);
	}
	if (x->fault) {
		sink_fini(&x->call.sink);
		text_fini(&x->call.document);
		keep_memory(x, 0);
	}
	actor_leave(&x->call.actor);
}

/* --- the reply --- */

/* While the body arrived, permissions or the key may have changed, or the node remounted. */
static enum fault authorize_again(struct exchange *x)
{
	struct credential now;
	enum fault fault = api_fault(&x->call, files_catch_up(x->call.actor.fs)); /* P4 */

	if (fault || (fault = find_key(x, &now)))
		return fault;
	if (strcmp(now.secret, x->call.credential.secret) != 0)
		return FAULT_UNKNOWN_KEY;
	act_as(&x->call, &now); /* it may have been imported again, with other rights */
	return authorize(x);
}

/* Once is enough for a half close, and a second urgent byte would put the first into the stream. */
static bool has_given_up(void *actor)
{
	struct exchange *x = (void *)((char *)actor - offsetof(struct exchange, call.actor));

	if (!hangup_has_closed(x->socket))
		return false;
	if (hangup_is_abandoned(x->socket))
		return true;
	x->socket = -1;
	return false;
}

static enum fault attempt(struct exchange *x)
{
	if (!changes(x))
		return x->route->run(&x->call);
	x->call.actor.call.has_given_up = has_given_up;
	return has_given_up(&x->call.actor) ? api_fault(&x->call, VS_ERR_TIMEOUT)
					    : x->route->run(&x->call);
}

static enum fault run(struct exchange *x)
{
	struct api_call *c = &x->call;
	enum fault fault = c->form && c->form->state != FORM_COMPLETE
				   ? FAULT_FORM
				   : payload_end(&x->payload, &c->digest);

	if (!fault)
		fault = api_fault(c, actor_enter(&c->actor));
	if (!fault && has_body(&c->request))
		fault = authorize_again(x);
	if (!fault)
		fault = attempt(x);
	for (uint32_t n = 1; c->repeats && n < CHANGE_ATTEMPTS; n++) {
		c->repeats = false;
		c->cause = VS_OK;
		fault = authorize_again(x);
		if (!fault)
			fault = attempt(x);
	}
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
	if (c->note.is_marker)
		api_version_headers(c, &c->note);
	if (x->fault == FAULT_MARKER)
		api_header(c, "Allow", "DELETE");
	api_header(c, "Content-Type", "application/xml");
	text_put(t, TEXT_XML_DECLARATION "<Error>");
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
		x->admitted || x->authenticated ? c->credential.name : "unknown",
		x->route ? x->route->name : c->request.method, c->request.bucket, c->request.key,
		outcome);
}

static void count_sent(struct exchange *x, size_t len)
{
	x->sent_bytes += len;
	atomic_fetch_add(&x->host->stats.sent_bytes, len);
	if (len)
		count_activity(x, &(struct meter_counts){.read_bytes = len});
}

static void account(struct exchange *x)
{
	const struct fault_text *f = fault_text(x->fault);
	struct gateway_stats *s = &x->host->stats;
	const uint64_t duration_ns = clock_mono_ns() - x->started_ns;

	atomic_fetch_add(&s->requests, 1);
	atomic_fetch_add(&s->request_ns, duration_ns);
	count_activity(x, &(struct meter_counts){.operations = 1, .duration_ns = duration_ns});
	if (f->status >= 500 && f->status != 501) {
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
		count_sent(x, x->call.reply.body.len);
}

void exchange_finish(struct exchange *x)
{
	struct api_call *c = &x->call;

	if (!x->fault && !is_preflight(x) && !x->is_probe)
		x->fault = run(x);
	if (x->fault)
		put_fault(x);
	sink_fini(&c->sink);
	if (!c->reply.is_range)
		source_close(&c->source);
	text_fini(&c->document);
	keep_memory(x, c->reply.is_range ? range_bytes(x) : c->reply.body.cap);
	actor_leave(&c->actor);
	account(x);
	x->is_finished = true;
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
	count_sent(x, len);
	return true;
}
