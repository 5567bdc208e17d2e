/*
 * Settings on the command line: --set NAME=VALUE, or --NAME VALUE as redis-server takes it, which
 * includes the directives that are no settings here. Both forms also take the value after '='. A
 * later one wins, so that a script can add its own behind the defaults of another.
 */
#include "settings-local.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "bulkhead/base/log.h"

static bool is_option(const char *arg)
{
	return strncmp(arg, "--", 2) == 0;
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
	s->is_given[id] = true;
	return true;
}

static bool follows_save(char *const *argv, int i)
{
	while (--i >= 0) {
		if (strcasecmp(argv[i], "--save") == 0)
			return true;
	}
	return false;
}

static bool apply_named(struct settings *s, const struct settings_directive *d, char *const *argv,
			int i, const char *value, char *reason)
{
	const int len = (int)strcspn(argv[i], "=");
	char why[SETTINGS_REASON_MAX];

	if (!settings_directive_apply(s, d, value, follows_save(argv, i), why))
		return settings_refuse(reason, "%.*s: %.*s", len, argv[i], SETTINGS_REASON_MAX - 64,
				       why);
	if ((d->id == SETTING_ID_save && value[0]) || d->id == SETTING_ID_dbfilename)
		settings_expect_redis(s);
	if (d->id < 0)
		log_info("the option %.*s has no effect in Bulkhead", len, argv[i]);
	return true;
}

/* Appends the terminated value of the option argv[i]. Returns how many elements the option has. */
static int read_value(const struct settings_directive *d, int argc, char *const *argv, int i,
		      struct buf *value)
{
	const char *equals = strchr(argv[i], '=');
	int n = 1;

	if (equals) {
		buf_append_str(value, equals + 1);
	} else if (d->takes_words) {
		for (; i + n < argc && !is_option(argv[i + n]); n++)
			buf_printf(value, "%s%s", n > 1 ? " " : "", argv[i + n]);
	} else if (i + 1 < argc) {
		buf_append_str(value, argv[i + n++]);
	}
	buf_append(value, "", 1);
	return n;
}

int settings_apply_option(struct settings *s, int argc, char *const *argv, int i,
			  char reason[SETTINGS_REASON_MAX])
{
	const size_t len = strcspn(argv[i], "=");
	const bool is_set = len == strlen("--set") && strncmp(argv[i], "--set", len) == 0;
	struct settings_directive d = { .id = -1 };
	struct buf value = { 0 };
	bool is_good = true;
	int taken;

	if (!is_option(argv[i]) || (!is_set && !settings_directive_find(argv[i] + 2, len - 2, &d)))
		return 0;
	taken = read_value(&d, argc, argv, i, &value);
	/* Like redis-server's, a bare --save removes the save points. */
	if (taken == 1 && !argv[i][len] && d.id != SETTING_ID_save)
		is_good = settings_refuse(reason, "%.64s needs a value", argv[i]);
	else if (s && is_set)
		is_good = apply_pair(s, value.data, reason);
	else if (s)
		is_good = apply_named(s, &d, argv, i, value.data, reason);
	settings_wipe_buf(&value);
	return is_good ? taken : -1;
}
