/* The options of mount(8), fstab and libfuse.  Of two opposite flags, the later wins. */
#include "tools/config/config_int.h"

#include <string.h>
#include <strings.h>
#include <sys/mount.h>

#define READ_ONLY ",ro" /* fuse_options always has space left for this */
#define ATIME_MODES (MS_NOATIME | MS_STRICTATIME)
/* The flags that libfuse 3.14 has words for. */
#define FUSE_FLAGS \
	(MS_RDONLY | MS_NOSUID | MS_NODEV | MS_NOEXEC | MS_SYNCHRONOUS | MS_DIRSYNC | MS_NOATIME)

static const struct flag {
	const char *name;
	unsigned long set, clear;
} flags[] = {
	{"ro", MS_RDONLY, 0},
	{"rw", 0, MS_RDONLY},
	{"nosuid", MS_NOSUID, 0},
	{"suid", 0, MS_NOSUID},
	{"nodev", MS_NODEV, 0},
	{"dev", 0, MS_NODEV},
	{"noexec", MS_NOEXEC, 0},
	{"exec", 0, MS_NOEXEC},
	{"sync", MS_SYNCHRONOUS, 0},
	{"async", 0, MS_SYNCHRONOUS},
	{"dirsync", MS_DIRSYNC, 0},
	{"noatime", MS_NOATIME, ATIME_MODES},
	{"atime", 0, MS_NOATIME},
	/* The default, which mount(8) repeats on a remount; as in the kernel, the others win. */
	{"relatime", 0, 0},
	{"norelatime", 0, 0},
	{"strictatime", MS_STRICTATIME, ATIME_MODES},
	{"nostrictatime", 0, MS_STRICTATIME},
	{"nodiratime", MS_NODIRATIME, 0},
	{"diratime", 0, MS_NODIRATIME},
	{"lazytime", MS_LAZYTIME, 0},
	{"nolazytime", 0, MS_LAZYTIME},
	{"nosymfollow", MS_NOSYMFOLLOW, 0},
	{"symfollow", 0, MS_NOSYMFOLLOW},
	{NULL, 0, 0},
};

/* Meant for mount(8), always in effect, or without meaning here. */
static const char *const ignored[] = {"defaults",
				      "auto",
				      "noauto",
				      "nofail",
				      "_netdev",
				      "user",
				      "nouser",
				      "users",
				      "nousers",
				      "owner",
				      "noowner",
				      "group",
				      "nogroup",
				      "quiet",
				      "silent",
				      "loud",
				      "acl",
				      "user_xattr",
				      "default_permissions",
				      "iversion",
				      "noiversion",
				      "mand",
				      "nomand",
				      "seclabel",
				      "discard",
				      "nodiscard",
				      "barrier",
				      "nonempty",
				      "big_writes",
				      NULL};
static const char *const ignored_with_value[] = {"comment", "user",   "helper",
						 "uhelper", "errors", NULL};
static const char *const selinux[] = {"context", "fscontext", "defcontext", "rootcontext", NULL};
static const char *const reserved[] = {"fsname",  "subtype",  "fd", "rootmode",
				       "user_id", "group_id", NULL};
static const char *const always_on[] = {"noacl", "nouser_xattr", "nobarrier", NULL};
static const char *const switches[] = {"allow_other", "allow_root", "remount",
				       "debug",       "sloppy",     NULL};

static const char *find(const char *name, const char *const *names)
{
	while (*names && !config_same_name(name, *names))
		names++;
	return *names;
}

/* Append name or name=value to the options for libfuse. */
static enum vs_err pass_to_fuse(const char *name, const char *value, struct config *c, char *why)
{
	char *out = c->fuse_options;
	/* libfuse removes the escapes, and the kernel would then split the value. */
	const char *quote = value && strchr(value, ',') ? "\"" : "";
	size_t len = strlen(out);

	if (len + strlen(name) + (value ? 2 * strlen(value) : 0) + sizeof ",=\"\"" READ_ONLY >
	    CONFIG_FUSE_MAX)
		return config_error(why, "the mount options are longer than %u bytes",
				    CONFIG_FUSE_MAX);
	len += (size_t)snprintf(out + len, CONFIG_FUSE_MAX - len, "%s%s%s%s", len ? "," : "", name,
				value ? "=" : "", quote);
	for (; value && *value; value++) {
		if (*value == ',' || *value == '\\')
			out[len++] = '\\';
		out[len++] = *value;
	}
	snprintf(out + len, CONFIG_FUSE_MAX - len, "%s", quote);
	return VS_OK;
}

static enum vs_err take_switch(const char *name, struct config *c, char *why)
{
	if (!strcmp(name, "remount")) {
		c->remount = true;
	} else if (!strcmp(name, "sloppy")) {
		c->sloppy = true;
	} else if (!strcmp(name, "debug")) {
		c->debug = c->foreground = true;
	} else {
		c->allow_other = true;
		return pass_to_fuse(name, NULL, c, why);
	}
	return VS_OK;
}

enum vs_err config_mount_take(const char *name, const char *value, struct config *c, char *why)
{
	const char *as_switch = find(name, switches), *as_label = find(name, selinux);
	const struct flag *f = flags;

	if (!strncasecmp(name, "x-", 2) || find(name, value ? ignored_with_value : ignored))
		return VS_OK;
	/* mount(8) passes neither suid nor dev to its helper, because they are its defaults. */
	if (config_same_name(name, "allow-suid") || config_same_name(name, "allow-dev"))
		name += strlen("allow-");
	while (f->name && !config_same_name(name, f->name))
		f++;
	if (value && (f->name || as_switch || find(name, ignored)))
		return config_error(why, "option %s takes no value", name);
	if (f->name) {
		c->mount_flags = (c->mount_flags & ~f->clear) | f->set;
		return VS_OK;
	}
	if (as_switch)
		return take_switch(as_switch, c, why);
	if (as_label && value)
		return pass_to_fuse(as_label, value, c, why);
	if (find(name, reserved)) {
		c->reserved_option = find(name, reserved);
		return VS_OK;
	}
	if (find(name, always_on))
		return config_error(why, "option %s is not supported: %s is always on", name,
				    name + 2);
	if (config_same_name(name, "setuid"))
		return config_error(why, "option setuid= works only in fstab and with mount(8); "
					 "start the daemon as that user instead");
	if (config_same_name(name, "auto_unmount"))
		return config_error(why, "option auto_unmount is not supported: the next start "
					 "removes a stale mount");
	return VS_ERR_NOENT;
}

void config_mount_suggest(struct suggestion *s)
{
	for (const struct flag *f = flags; f->name; f++)
		suggest_offer(s, f->name);
	for (const char *const *name = switches; *name; name++)
		suggest_offer(s, *name);
	for (const char *const *name = ignored; *name; name++)
		suggest_offer(s, *name);
	if (config_same_name(s->typed, "readonly") || config_same_name(s->typed, "read-only"))
		s->best = "ro";
}

enum vs_err config_mount_finish(struct config *c, char *why)
{
	unsigned long changed = (c->mount_flags ^ CONFIG_MOUNT_DEFAULT) & FUSE_FLAGS;
	enum vs_err err = VS_OK;
	char number[16];

	/* For a remount, mount(8) repeats what the kernel lists, including user_id=. */
	if (c->reserved_option && !c->remount)
		return config_error(why, "option %s is set by veristore itself",
				    c->reserved_option);
	c->read_only = c->mount_flags & MS_RDONLY;
	if (c->mount_flags & (MS_SYNCHRONOUS | MS_DIRSYNC))
		c->durability = FS_DURABILITY_STRICT;
	for (const struct flag *f = flags; f->name && !err; f++)
		if (changed & (f->set ? f->set & c->mount_flags : f->clear & ~c->mount_flags))
			err = pass_to_fuse(f->name, NULL, c, why);
	if (err || !c->max_read_bytes)
		return err;
	snprintf(number, sizeof number, "%u", c->max_read_bytes);
	return pass_to_fuse("max_read", number, c, why);
}

void config_make_read_only(struct config *c)
{
	size_t len = strlen(c->fuse_options);

	c->read_only = true;
	c->mount_flags |= MS_RDONLY;
	snprintf(c->fuse_options + len, CONFIG_FUSE_MAX - len, "%s", len ? READ_ONLY : "ro");
}

bool config_needs_remount(const struct config *c)
{
	return c->mount_flags & ~(unsigned long)FUSE_FLAGS;
}
