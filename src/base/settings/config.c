/*
 * CONFIG GET and CONFIG SET as Redis 7.0 answers them, error texts included.
 *
 * SET looks at all names before it looks at any value, in the order of the arguments, and the first
 * problem is the answer. Nothing changes unless every pair is good. A setting and its alias are two
 * names: giving both is no duplicate, and the last one counts.
 */
#include "settings-local.h"

#include <string.h>

#include "bulkhead/base/glob.h"

#define NAME_ECHO_MAX 256 /* bytes of a client's text repeated in an error */

/* Copies a client's text for an error reply: up to the first NUL, line breaks as blanks. */
static const char *echo(const struct settings_text *text, char dst[NAME_ECHO_MAX])
{
	size_t n = strnlen(text->data, text->len < NAME_ECHO_MAX ? text->len : NAME_ECHO_MAX - 1);

	memcpy(dst, text->data, n);
	dst[n] = '\0';
	for (char *p = dst; (p = strpbrk(p, "\r\n")); p++)
		*p = ' ';
	return dst;
}

static bool refuse_pair(char *error, const char *name, const char *why)
{
	return settings_refuse(error,
			       "ERR CONFIG SET failed (possibly related to argument '%s') - %s",
			       name, why);
}

/* settings_lookup() for what a client may know of. */
static int lookup(const struct settings_text *name, int *which)
{
	const int id = settings_lookup(name->data, name->len, which);

	return id >= 0 && (settings_rows[id].flags & SETTING_HIDDEN) ? -1 : id;
}

/* A set of names: bit 0 of an element stands for the canonical name, bit 1 for the alias. */
struct names_seen {
	unsigned char bits[SETTINGS_COUNT];
};

static bool is_first(struct names_seen *seen, int id, int which)
{
	unsigned char bit = (unsigned char)(1u << which);
	bool was_seen = seen->bits[id] & bit;

	seen->bits[id] |= bit;
	return !was_seen;
}

/* What is fixed may be set to the value that it has, for some set everything that they want. */
static bool has_value(const struct settings *s, int id, const struct settings_text *text)
{
	char value[SETTINGS_VALUE_MAX];
	size_t len = settings_get(s, (enum settings_id)id, value);

	return text->len == len && memcmp(text->data, value, len) == 0;
}

static bool names_are_good(const struct settings *s, const struct settings_text *args,
			   size_t n_args, char *error)
{
	struct names_seen seen = { 0 };
	char name[NAME_ECHO_MAX];

	for (size_t i = 0; i < n_args; i += 2) {
		int which, id;

		echo(&args[i], name);
		id = lookup(&args[i], &which);
		if (id < 0)
			return settings_refuse(
				error,
				"ERR Unknown option or number of arguments for CONFIG SET - '%s'",
				name);
		if (!(settings_rows[id].flags & SETTING_RELOADABLE) &&
		    !has_value(s, id, &args[i + 1]))
			return refuse_pair(error, name, "can't set immutable config");
		if (!is_first(&seen, id, which))
			return refuse_pair(error, name, "duplicate parameter");
	}
	return true;
}

static bool set_pair(struct settings *s, const struct settings_text *arg, char *error)
{
	int which, id = lookup(&arg[0], &which);
	const struct settings_row *row = &settings_rows[id];
	const char *name = which == 0 ? row->name : row->alias;
	char value[SETTINGS_VALUE_MAX], why[SETTINGS_REASON_MAX], number[SETTINGS_NUMBER_MAX];
	bool is_good;

	if (!(row->flags & SETTING_RELOADABLE))
		return true;
	if (arg[1].len >= sizeof(value))
		return refuse_pair(error, name, "argument is too long");
	if (memchr(arg[1].data, '\0', arg[1].len))
		return refuse_pair(error, name, "argument must not contain a NUL byte");
	memcpy(value, arg[1].data, arg[1].len);
	value[arg[1].len] = '\0';
	is_good = settings_value_parse(row, settings_field(s, row),
				       settings_value_clamp(row, value, number), why);
	explicit_bzero(value, sizeof(value));
	if (!is_good)
		return refuse_pair(error, name, why);
	s->is_auto[id] = false;
	return true;
}

bool settings_config_set(struct settings *s, const struct settings_text *args, size_t n_args,
			 char error[SETTINGS_REASON_MAX])
{
	struct settings next = *s;
	char why[SETTINGS_REASON_MAX];
	bool is_good;
	int blamed;

	if (n_args % 2 != 0)
		return settings_refuse(error, "ERR syntax error");
	is_good = names_are_good(s, args, n_args, error);
	for (size_t i = 0; is_good && i < n_args; i += 2)
		is_good = set_pair(&next, &args[i], error);
	blamed = is_good ? settings_check(s, &next, why) : -1;
	if (blamed >= 0)
		is_good = refuse_pair(error, settings_rows[blamed].name, why);
	if (is_good)
		*s = next;
	settings_wipe(&next);
	return is_good;
}

static void report_value(const struct settings *s, int id, const char *name, size_t name_len,
			 settings_get_fn fn, void *arg)
{
	char value[SETTINGS_VALUE_MAX];
	size_t len = settings_get(s, (enum settings_id)id, value);

	/* Redis' tools read `save` as pairs of numbers. */
	if (id == SETTING_ID_save)
		fn(arg, name, name_len, settings_save_schedule(s),
		   strlen(settings_save_schedule(s)));
	else
		fn(arg, name, name_len, value, len);
}

static void get_exact(const struct settings *s, const struct settings_text *name,
		      struct names_seen *seen, settings_get_fn fn, void *arg)
{
	int which, id = lookup(name, &which);

	if (id >= 0 && is_first(seen, id, which))
		report_value(s, id, name->data, name->len, fn, arg);
}

static void get_matching(const struct settings *s, const struct settings_text *pattern,
			 struct names_seen *seen, settings_get_fn fn, void *arg)
{
	struct glob glob;

	glob_init(&glob, pattern->data, pattern->len, true);
	for (int id = 0; id < SETTINGS_COUNT; id++) {
		const char *const names[] = { settings_rows[id].name, settings_rows[id].alias };

		if (settings_rows[id].flags & SETTING_HIDDEN)
			continue;
		for (int which = 0; which < 2; which++) {
			size_t len = strlen(names[which]);

			if (len > 0 && glob_matches(&glob, names[which], len) &&
			    is_first(seen, id, which))
				report_value(s, id, names[which], len, fn, arg);
		}
	}
	glob_fini(&glob);
}

static bool has_glob(const struct settings_text *text)
{
	return memchr(text->data, '*', text->len) || memchr(text->data, '?', text->len) ||
	       memchr(text->data, '[', text->len);
}

void settings_config_get(const struct settings *s, const struct settings_text *patterns, size_t n,
			 settings_get_fn fn, void *arg)
{
	struct names_seen seen = { 0 };

	for (size_t i = 0; i < n; i++) {
		if (has_glob(&patterns[i]))
			get_matching(s, &patterns[i], &seen, fn, arg);
		else
			get_exact(s, &patterns[i], &seen, fn, arg);
	}
}
