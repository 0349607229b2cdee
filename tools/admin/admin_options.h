/*
 * admin_options: the options of veristore-admin and of its commands.
 *
 * The common ones (-s, --identity, --json, --timeout, --key, --help, --version) may
 * stand before and behind a command; a command adds its own in a table.
 *
 * Thread rule: one thread (getopt).
 */
#ifndef VS_TOOLS_ADMIN_OPTIONS_H
#define VS_TOOLS_ADMIN_OPTIONS_H

#include "tools/admin/admin_client.h"

#define ADMIN_OPTIONS_MAX 16u /* of one command */
/* With this after its name, an option's text is an array of ADMIN_VALUES_MAX + 1, all NULL. */
#define ADMIN_REPEATED "..."
#define ADMIN_VALUES_MAX 64u

/*
 * An option "--name", or "--name VALUE" when text is set.  A table ends with an empty row.
 * "-o VALUE" is short for the option named "options".
 */
struct admin_option {
	const char *name;
	bool *flag;        /* set to true when given */
	const char **text; /* points into argv */
};

/*
 * Take the options out of argv[1..argc-1]: common ones to c, own ones (may be
 * NULL) where the table says.  Returns how many words are left; they are the
 * last ones of argv then.  ordered: what stands behind the first word is left
 * alone.  -1: a sentence says what is wrong.
 */
int admin_options(struct admin_client *c, int argc, char **argv, const struct admin_option *own,
		  bool ordered);

/*
 * The same for a command that wants min to max words; prints usage (the line
 * behind "usage: veristore-admin ") and says true when the command need not
 * run: wrong usage, or --help was asked for; *rc is then its exit status.
 */
bool admin_usage(struct admin_client *c, int *argc, char ***argv, const struct admin_option *own,
		 int min, int max, const char *usage, enum admin_exit *rc);

/* A whole number in decimal, at most max. */
bool admin_digits(const char *text, uint64_t max, uint64_t *out);

/* Ask on standard input whether to continue.  False: the refusal was printed. */
bool admin_confirmed(void);

#endif
