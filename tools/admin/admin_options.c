#include "tools/admin/admin_options.h"

#include "engine/base/assert.h"
#include "tools/common/key_file.h"
#include "tools/common/suggest.h"
#include "tools/common/units.h"
#include "tools/common/words.h"
#include "tools/config/config_client.h"

#include <getopt.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#define OWN 256 /* getopt's value of the first own option */

static const struct option common[] = {{"store", required_argument, NULL, 's'},
				       {"json", no_argument, NULL, 'j'},
				       {"timeout", required_argument, NULL, 't'},
				       {"key", required_argument, NULL, 'k'},
				       {"identity", required_argument, NULL, 'i'},
				       {"help", no_argument, NULL, 'h'},
				       {"version", no_argument, NULL, 'V'}};
#define COMMON (sizeof common / sizeof *common)

bool admin_digits(const char *text, uint64_t max, uint64_t *out)
{
	uint64_t v = 0;
	const char *p;

	for (p = text; *p >= '0' && *p <= '9'; p++) {
		unsigned digit = (unsigned)(*p - '0');

		if (digit > max || v > (max - digit) / 10)
			return false;
		v = v * 10 + digit;
	}
	if (*p || p == text)
		return false;
	*out = v;
	return true;
}

static bool wrong(const char *what, const char *arg)
{
	admin_say("%s%s; see veristore-admin --help", what, arg);
	return false;
}

static bool unknown_option(const char *word, const struct option *all)
{
	char name[64];
	struct suggestion s = {.typed = name};

	if (optopt && strncmp(word, "--", 2) != 0)
		return wrong("invalid option -", (char[]){(char)optopt, 0});
	snprintf(name, sizeof name, "%.*s", (int)strcspn(word + 2, "="), word + 2);
	for (; all->name; all++)
		suggest_offer(&s, all->name);
	if (!s.best)
		return wrong("unrecognized option ", word);
	admin_say("unrecognized option %s; did you mean --%s?", word, s.best);
	return false;
}

static bool load_keys(struct admin_client *c, const char *path)
{
	char why[PATH_MAX + 256];

	if (c->keys)
		return wrong("--key can be given once; one file may have several keys", "");
	c->key_path = path;
	if (key_file_load(path, &c->keys, why, sizeof why))
		return true;
	admin_say("%s", why);
	return false;
}

static bool take_common(struct admin_client *c, int o, const char *word, const struct option *all)
{
	uint64_t ms = 0;

	switch (o) {
	case 's':
		c->path = optarg;
		return *c->path || wrong("-s needs a path", "");
	case 'j':
		c->json = true;
		return true;
	case 't':
		if (units_duration(optarg, UNITS_SECOND, UNITS_SECOND, UNITS_HOUR, &ms))
			return wrong("invalid --timeout: expected 1s to 1h, got ", optarg);
		c->timeout_ms = (uint32_t)ms;
		c->has_timeout = true;
		return true;
	case 'k':
		return load_keys(c, optarg);
	case 'i':
		c->identity = optarg;
		if (!strcmp(c->path, "."))
			c->path = CONFIG_SCHEME;
		return *c->identity || wrong("--identity needs a file", "");
	case 'h':
		c->help = true;
		return true;
	case 'V':
		c->version = true;
		return true;
	case ':':
		return wrong("missing value for option ", word);
	default:
		return unknown_option(word, all);
	}
}

static bool take_value(const struct admin_option *own, bool was_given)
{
	const char **slot = own->text;

	while (strstr(own->name, ADMIN_REPEATED) && *slot)
		slot++;
	if (slot == own->text + ADMIN_VALUES_MAX) {
		admin_say("--%.*s can be given at most %u times", (int)strcspn(own->name, "."),
			  own->name, ADMIN_VALUES_MAX);
		return false;
	}
	if (was_given && *slot && strcmp(*slot, optarg) != 0) {
		admin_say("--%s is given twice, with different values", own->name);
		return false;
	}
	*slot = optarg;
	return true;
}

int admin_options(struct admin_client *c, int argc, char **argv, const struct admin_option *own,
		  bool ordered)
{
	struct option all[COMMON + ADMIN_OPTIONS_MAX + 1];
	char letters[16], names[ADMIN_OPTIONS_MAX][32];
	int n = 0, o, options = -1, given[ADMIN_OPTIONS_MAX] = {0};

	memset(all, 0, sizeof all);
	memcpy(all, common, sizeof common);
	for (; own && own[n].name; n++) {
		vs_assert(n < (int)ADMIN_OPTIONS_MAX);
		snprintf(names[n], sizeof names[n], "%.*s", (int)strcspn(own[n].name, "."),
			 own[n].name);
		all[COMMON + (size_t)n] =
			(struct option){names[n], own[n].text ? required_argument : no_argument,
					NULL, OWN + n};
		if (own[n].text && !strcmp(own[n].name, "options"))
			options = n;
	}
	snprintf(letters, sizeof letters, "%s:s:hV%s", ordered ? "+" : "", options < 0 ? "" : "o:");
	optind = 0; /* GNU getopt: begin anew */
	while ((o = getopt_long(argc, argv, letters, all, NULL)) != -1) {
		o = o == 'o' ? OWN + options : o;
		if (options >= 0 && o == OWN + options && given[options]) {
			wrong("-o can be given once; separate the options with commas", "");
			return -1;
		}
		if (o >= OWN && own && !own[o - OWN].text)
			*own[o - OWN].flag = true;
		else if (o >= OWN && own ? !take_value(&own[o - OWN], given[o - OWN]++ > 0)
					 : !take_common(c, o, argv[optind - 1], all))
			return -1;
	}
	return argc - optind;
}

bool admin_usage(struct admin_client *c, int *argc, char ***argv, const struct admin_option *own,
		 int min, int max, const char *usage, enum admin_exit *rc)
{
	int words = admin_options(c, *argc, *argv, own, false);

	*rc = ADMIN_USAGE;
	if (words < 0)
		return true;
	*argv += *argc - words;
	*argc = words;
	if (c->help) {
		printf("usage: veristore-admin [-s PATH] %s\n", usage);
		*rc = ADMIN_OK;
		return true;
	}
	if (words > max)
		admin_say("too many arguments: %s", (*argv)[max]);
	else if (words < min)
		admin_say("missing argument");
	else
		return false;
	fprintf(stderr, "usage: veristore-admin [-s PATH] %s\n", usage);
	return true;
}

bool admin_confirmed(void)
{
	char answer[16];

	fputs("Type 'yes' to continue: ", stderr);
	if (fgets(answer, sizeof answer, stdin)) {
		const char *word = words_trim(answer);

		if (!strcasecmp(word, "yes") || !strcasecmp(word, "y"))
			return true;
	} else {
		fputc('\n', stderr);
	}
	admin_say("not confirmed, nothing was changed; --yes skips the question");
	return false;
}
