#include "ctl-local.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sysexits.h>

#include "bulkhead/ipc/service.h"

static const char *usage_command, *usage_text;

void usage_set(const char *command, const char *text)
{
	usage_command = command;
	usage_text = text;
}

_Noreturn void die_usage(const char *format, ...)
{
	va_list args;

	fprintf(stderr, "bulkheadctl%s%s: ", usage_command ? " " : "",
		usage_command ? usage_command : "");
	va_start(args, format);
	vfprintf(stderr, format, args);
	va_end(args);
	fprintf(stderr, "\n%s", usage_text);
	exit(EX_USAGE);
}

void parse_or_die(int argc, char **argv, const struct cmdline_option *options, const char **operand)
{
	const char *error = cmdline_parse(argc, argv, options, operand);

	if (error)
		die_usage("%s", error);
}

bool ctl_is_option(const char *word, const char *name)
{
	return strcspn(word, "=") == strlen(name) && strncmp(word, name, strlen(name)) == 0;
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

/* Returns the value of the option at argv[*i]. Advances *i if that is the next word. */
static const char *take_value(char **argv, int *i)
{
	const char *option = argv[*i], *equals = strchr(option, '=');
	const char *value = equals ? equals + 1 : argv[++*i];

	if (!value || !value[0])
		die_usage("no value for %.*s", (int)strcspn(option, "="), option);
	return value;
}

void ctl_options_parse(struct ctl_options *o, int argc, char **argv)
{
	*o = (struct ctl_options){ .place.socket_path = getenv(SOCKET_ENVIRONMENT),
				   .place.user = getenv(USER_ENVIRONMENT),
				   .argv = argv + 1 };
	for (int i = 1; i < argc; i++) {
		if (is_restore(o)) {
			o->argv[o->argc++] = argv[i];
		} else if (ctl_is_option(argv[i], "--socket")) {
			o->place.socket_path = take_value(argv, &i);
		} else if (ctl_is_option(argv[i], "--dir")) {
			o->place.dir = take_value(argv, &i);
			o->place.is_dir_given = true;
			o->place.socket_path = NULL;
		} else if (ctl_is_option(argv[i], "--user")) {
			o->place.user = take_value(argv, &i);
		} else if (strcmp(argv[i], "--help") == 0 || strcmp(argv[i], "-h") == 0) {
			o->wants_help = true;
		} else if (strcmp(argv[i], "--version") == 0) {
			o->wants_version = true;
		} else if (o->argc == 0 && argv[i][0] == '-') {
			/* No more than the name: the rest may be a password. */
			die_usage("unknown option %.*s", (int)strcspn(argv[i], "="), argv[i]);
		} else if (o->argc == 0 && strcmp(argv[i], "help") == 0) {
			o->wants_help = true;
		} else {
			o->argv[o->argc++] = argv[i];
		}
	}
	o->argv[o->argc] = NULL;
	if (!o->place.dir)
		o->place.dir = default_dir();
}
