#include "options.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "bulkhead/ipc/service.h"

static void set_socket(struct ctl_options *o, const char *value)
{
	o->place.socket_path = value;
}

static void set_dir(struct ctl_options *o, const char *value)
{
	o->place.dir = value;
	o->place.is_dir_given = true;
	o->place.socket_path = NULL;
}

static void set_user(struct ctl_options *o, const char *value)
{
	o->place.user = value;
}

static const struct value_option {
	const char *name;
	void (*set)(struct ctl_options *o, const char *value);
} value_options[] = {
	{ "--socket", set_socket },
	{ "--dir", set_dir },
	{ "--user", set_user },
};

static const struct value_option *find_value_option(const char *arg)
{
	size_t len = strcspn(arg, "=");

	for (size_t i = 0; i < sizeof(value_options) / sizeof(value_options[0]); i++) {
		const char *name = value_options[i].name;

		if (strlen(name) == len && memcmp(arg, name, len) == 0)
			return &value_options[i];
	}
	return NULL;
}

static bool exists(const char *path)
{
	struct stat st;

	return lstat(path, &st) == 0;
}

/* The variable that sets the server's dir, or the current directory if a server uses or has used
 * it, else the service's. */
static const char *default_dir(void)
{
	const char *named = getenv("BULKHEAD_DIR");

	if (named && named[0])
		return named;
	if (exists(SERVICE_DIR_LINK))
		return SERVICE_DIR_LINK;
	if (exists(ADMIN_SOCKET_NAME) || exists(SERVER_LOCK_NAME) || exists("wal/shard-0"))
		return ".";
	if (exists(SERVICE_STATE_DIR "/" SERVICE_DIR_LINK))
		return SERVICE_STATE_DIR "/" SERVICE_DIR_LINK;
	return exists(SERVICE_STATE_DIR) ? SERVICE_STATE_DIR : ".";
}

/* Every word after `restore` is its own: its --dir names a directory to create. So is every
 * word after `verify-backup`. */
static bool is_restore(const struct ctl_options *o)
{
	return o->argc > 0 &&
	       (strcmp(o->argv[0], "restore") == 0 || strcmp(o->argv[0], "verify-backup") == 0);
}

static bool refuse(struct ctl_options *o, const char *why, const char *arg)
{
	/* No more than the name: the rest may be a password. */
	snprintf(o->error, sizeof(o->error), "%s %.*s", why, (int)strcspn(arg, "="), arg);
	return false;
}

bool ctl_options_parse(struct ctl_options *o, int argc, char **argv)
{
	*o = (struct ctl_options){ .place.socket_path = getenv(SOCKET_ENVIRONMENT),
				   .place.user = getenv(USER_ENVIRONMENT),
				   .argv = argv + 1 };
	for (int i = 1; i < argc; i++) {
		const struct value_option *option = find_value_option(argv[i]);
		const char *equals = strchr(argv[i], '=');

		if (is_restore(o)) {
			o->argv[o->argc++] = argv[i];
		} else if (option) {
			const char *value = equals ? equals + 1 : argv[++i];

			if (!value || !value[0])
				return refuse(o, "no value for", option->name);
			option->set(o, value);
		} else if (strcmp(argv[i], "--help") == 0 || strcmp(argv[i], "-h") == 0) {
			o->wants_help = true;
		} else if (strcmp(argv[i], "--version") == 0) {
			o->wants_version = true;
		} else if (o->argc == 0 && argv[i][0] == '-') {
			return refuse(o, "unknown option", argv[i]);
		} else if (o->argc == 0 && strcmp(argv[i], "help") == 0) {
			o->wants_help = true;
		} else {
			o->argv[o->argc++] = argv[i];
		}
	}
	o->argv[o->argc] = NULL;
	if (!o->place.dir)
		o->place.dir = default_dir();
	return true;
}
