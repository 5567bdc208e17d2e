/*
 * Settings on the command line: --set NAME=VALUE for all of them, and --NAME VALUE for the few that
 * people type often. Both forms also take the value after '='. Unlike in a file a later one wins,
 * so that a script can add its own behind the defaults of another.
 */
#include "settings-local.h"

#include <stdio.h>
#include <string.h>

/*
 * Tells whether `arg` is --name or --name=value; sets *value to what follows '=' or to NULL. A
 * setting's alias is no option.
 */
static bool is_option(const char *arg, const char *name, const char **value)
{
	size_t n = strlen(name);

	if (strncmp(arg, "--", 2) != 0 || strncmp(arg + 2, name, n) != 0)
		return false;
	if (arg[2 + n] != '\0' && arg[2 + n] != '=')
		return false;
	*value = arg[2 + n] == '=' ? arg + 2 + n + 1 : NULL;
	return true;
}

/* Finds which setting option `arg` is: a row, SETTINGS_COUNT for --set, -1 for none. */
static int find_option(const char *arg, const char **value)
{
	for (int id = 0; id < SETTINGS_COUNT; id++)
		if ((settings_rows[id].flags & SETTING_OPTION) &&
		    is_option(arg, settings_rows[id].name, value))
			return id;
	return is_option(arg, "set", value) ? SETTINGS_COUNT : -1;
}

static bool apply_pair(struct settings *s, const char *pair, char *reason)
{
	char why[SETTINGS_REASON_MAX];
	size_t name_len = settings_name_len(pair); /* the rest may be a password */
	const char *equals = pair + name_len;
	int id = settings_find(pair, name_len);

	if (*equals != '=')
		return settings_refuse(reason, "--set %.*s: NAME=VALUE expected", (int)name_len,
				       pair);
	if (id < 0)
		return settings_refuse(reason, "--set %.*s: unknown setting", (int)name_len, pair);
	if (!settings_set_row(s, (enum settings_id)id, equals + 1, why))
		return settings_refuse(reason, "--set %s: %.*s", settings_rows[id].name,
				       SETTINGS_REASON_MAX - 64, why);
	return true;
}

static bool apply_named(struct settings *s, int id, const char *value, char *reason)
{
	char why[SETTINGS_REASON_MAX];

	if (!settings_set_row(s, (enum settings_id)id, value, why))
		return settings_refuse(reason, "--%s: %.*s", settings_rows[id].name,
				       SETTINGS_REASON_MAX - 64, why);
	return true;
}

int settings_apply_option(struct settings *s, int argc, char *const *argv, int i,
			  char reason[SETTINGS_REASON_MAX])
{
	const char *value;
	int id = find_option(argv[i], &value);
	int taken = 1;
	bool is_good = true;

	if (id < 0)
		return 0;
	if (!value) {
		if (i + 1 >= argc) {
			settings_refuse(reason, "%.64s needs a value", argv[i]);
			return -1;
		}
		value = argv[i + 1];
		taken = 2;
	}
	if (s)
		is_good = id == SETTINGS_COUNT ? apply_pair(s, value, reason)
					       : apply_named(s, id, value, reason);
	return is_good ? taken : -1;
}
