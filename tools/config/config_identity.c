/* The option identity=; config_cluster.h describes its file. */
#include "tools/config/config_identity.h"

#include "consensus/net/tls_credentials.h"
#include "tools/common/words.h"
#include "tools/config/config_int.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define HEAD_MAX 4096u
#define REMEMBERED "VERISTORE_IDENTITY_HEAD"

struct identity {
	uint32_t node; /* 0: a client */
	struct membership members;
	bool founded;
};

/* The lines up to the first of PEM, without comments. */
static const char *copy_head(char *file, char head[HEAD_MAX])
{
	char *rest = NULL;

	if (words_is_utf16(file))
		return WORDS_UTF16;
	for (const char *line; !strstr(head, "-----BEGIN") && (line = words_next_line(file, &rest));
	     file = NULL)
		snprintf(head + strlen(head), HEAD_MAX - strlen(head), "%s\n", line);
	return NULL;
}

/* Returns the cause of a failure, or NULL. */
static const char *read_head(const char *path, char head[HEAD_MAX])
{
	const char *cause;
	char *text = NULL;
	struct stat st;
	BIO *file;
	int error;

	if (!stat(path, &st) && !S_ISREG(st.st_mode))
		return "not a regular file";
	file = tls_buffer_new();
	error = file ? tls_read_file(path, file) : ENOMEM;
	if (!error && (BIO_write(file, "", 1) != 1 || BIO_get_mem_data(file, &text) <= 0))
		error = ENOMEM;
	cause = error ? strerror(error) : copy_head(text, head);
	BIO_free(file);
	return cause;
}

/* NULL unless line begins with the name. */
static const char *value_of(const char *line, const char *name)
{
	return line && !strncmp(line, name, strlen(name)) ? line + strlen(name) : NULL;
}

/* Returns the cause of a failure, or NULL.  It quotes nothing, since the file holds a key. */
static const char *parse_head(char *head, struct identity *out)
{
	char *rest = NULL, unused[CONFIG_WHY_MAX];
	const char *line = words_next_line(head, &rest), *value;
	struct config parsed = {0};

	if (!line || strcmp(line, CONFIG_IDENTITY_MAGIC) != 0)
		return "it does not begin with '" CONFIG_IDENTITY_MAGIC
		       "'; create it with veristore-admin cert --cluster";
	line = words_next_line(NULL, &rest);
	value = value_of(line, "node=");
	if (value && config_parse_node(value, &parsed, unused))
		return "its line node= is invalid";
	out->node = parsed.cluster.node;
	value = value_of(value ? words_next_line(NULL, &rest) : line, "cluster=");
	line = words_next_line(NULL, &rest);
	out->founded = line && !strcmp(line, CONFIG_IDENTITY_FOUNDED);
	/* A client's file may lack the line, because its source can name the members. */
	return value && config_members(value, &out->members, unused)
		       ? "its line cluster= is missing or invalid"
		       : NULL;
}

/* Returns the cause of a failure, or NULL. */
static const char *apply_to_member(const struct identity *id, struct config_cluster *c)
{
	const struct member *self = membership_find(&id->members, id->node);

	if (!id->node)
		return "it is a client's; give " CONFIG_SCHEME " instead of a data directory";
	if (c->node && c->node != id->node)
		return "it belongs to another node than node= names";
	c->node = id->node;
	if (c->members.count)
		return NULL;
	c->addr_from_identity = self && !*c->addr;
	if (c->addr_from_identity)
		memcpy(c->addr, self->addr, sizeof c->addr);
	if (*c->join)
		return NULL;
	/* A sole member has nobody to ask whether its cluster exists, and has grown. */
	c->must_exist = self && id->members.count == 1;
	if (c->must_exist || (self && !id->founded)) {
		c->members = id->members;
		c->members_from_identity = true;
		return NULL;
	}
	c->contacts.count = 0;
	for (uint32_t i = 0; i < id->members.count; i++)
		if (id->members.m[i].id != id->node)
			c->contacts.m[c->contacts.count++] = id->members.m[i];
	memcpy(c->join, c->contacts.m[0].addr, sizeof c->join);
	return NULL;
}

/* Returns the cause of a failure, or NULL. */
static const char *apply_head(char *head, struct config_cluster *c, bool is_client,
			      struct identity *id)
{
	const char *cause = parse_head(head, id);

	if (!cause && !is_client && !id->members.count)
		return "its line cluster= is missing or invalid";
	return cause || is_client ? cause : apply_to_member(id, c);
}

/* Returns the cause of a failure, or NULL. */
static const char *load(struct config_cluster *c, bool is_client, struct identity *id)
{
	char head[HEAD_MAX] = "";
	const char *cause = read_head(c->identity, head);

	if (!cause)
		cause = apply_head(head, c, is_client, id);
	explicit_bzero(head, sizeof head);
	return cause;
}

void config_identity_remember(const struct config *c)
{
	char head[HEAD_MAX] = "", *pem;

	if (*c->cluster.identity && !read_head(c->cluster.identity, head) &&
	    (pem = strstr(head, "-----BEGIN"))) {
		*pem = 0;
		(void)setenv(REMEMBERED, head, 1);
	}
	explicit_bzero(head, sizeof head);
}

static bool moves_any(const struct membership *file, const struct membership *founders)
{
	for (const struct member *m = founders->m; m < founders->m + founders->count; m++) {
		const struct member *next = membership_find(file, m->id);

		if (next && strcmp(next->addr, m->addr) != 0)
			return true;
	}
	return false;
}

const char *config_identity_obstacle(const struct config *running, const char *recorded,
				     const struct membership *founders)
{
	struct config_cluster copy = running->cluster;
	struct identity id = {0};
	const struct member *self;

	if (*copy.identity && load(&copy, config_is_client_source(running->source), &id))
		return "the file of identity= is unreadable, is another node's, or has wrong first "
		       "lines";
	self = membership_find(&id.members, id.node);
	if (running->cluster.addr_from_identity &&
	    (!self ||
	     (recorded && strcmp(self->addr, copy.addr) != 0 && strcmp(self->addr, recorded) != 0)))
		return "the file of identity= gives this node another address, or none";
	if (running->cluster.members_from_identity && !id.founded &&
	    moves_any(&id.members, founders))
		return "the file of identity= gives a running member another address";
	return NULL;
}

static void take_seeds(const struct identity *id, struct config_client *c)
{
	c->seed_count = 0;
	for (uint32_t i = 0; i < id->members.count && i < CLIENT_SEEDS_MAX; i++)
		memcpy(c->seed[c->seed_count++], id->members.m[i].addr, MEMBER_ADDR_MAX);
}

void config_identity_seeds(const struct config *running, struct config_client *out)
{
	const bool source_has_seeds = strcspn(running->source + strlen(CONFIG_SCHEME), "/");
	struct config_cluster copy = running->cluster;
	struct identity id = {0};

	*out = running->client;
	if (!source_has_seeds && !load(&copy, true, &id))
		take_seeds(&id, out);
}

enum vs_err config_identity_load(struct config *c, char *why)
{
	char *const files[] = {c->cluster.cert, c->cluster.key, c->cluster.ca};
	const bool is_client = config_is_client_source(c->source);
	const char *path = c->cluster.identity, *remembered = getenv(REMEMBERED), *cause;
	struct identity id = {0};

	if (!*path)
		return VS_OK;
	cause = load(&c->cluster, is_client, &id);
	if (cause && remembered) {
		char head[HEAD_MAX];

		snprintf(head, sizeof head, "%s", remembered);
		cause = apply_head(head, &c->cluster, is_client, &id);
	}
	if (cause)
		return config_error(why, "cannot use identity=%.200s: %s", path, cause);
	if (is_client)
		take_seeds(&id, &c->client);
	for (size_t i = 0; i < sizeof files / sizeof *files; i++)
		if (!*files[i])
			memcpy(files[i], path, CONFIG_TLS_MAX);
	return VS_OK;
}

enum vs_err config_admin_source(const char *source, const char *identity, struct config_client *out,
				char *why)
{
	char text[CONFIG_PATH_MAX], head[HEAD_MAX] = "";
	struct identity id = {0};
	const char *cause = read_head(identity, head);

	*out = (struct config_client){0};
	if (!cause && !strcmp(source, CONFIG_SCHEME) && !parse_head(head, &id))
		take_seeds(&id, out);
	explicit_bzero(head, sizeof head);
	if (cause)
		return config_error(why, "cannot use the identity file %.200s: %s", identity,
				    cause);
	if (!strcmp(source, CONFIG_SCHEME) && !out->seed_count)
		return config_error(
			why,
			"%.200s has no valid addresses of members; name them as " CONFIG_SCHEME
			"HOST:PORT",
			identity);
	if (!config_is_client_source(source) ||
	    (size_t)snprintf(text, sizeof text, "%s", source) >= sizeof text)
		return config_error(why,
				    "invalid source %.128s: expected " CONFIG_SCHEME
				    "HOST:PORT[,HOST:PORT...]",
				    source);
	for (char *comma = text; (comma = strchr(comma, ','));)
		*comma = '+';
	if (config_client_parse(text, out, why))
		return VS_ERR_CONFIG;
	return strlen(out->subdirectory) > 1
		       ? config_error(why, "invalid source %.128s: administration takes no PATH",
				      source)
		       : VS_OK;
}
