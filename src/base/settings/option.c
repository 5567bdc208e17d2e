/*
 * Settings on the command line: --set NAME=VALUE, or --NAME VALUE... as redis-server takes it, for
 * every directive of redis.conf. The value may also follow in the same argument, after '=' or after
 * a blank. A later option wins, so that a script can add its own behind the defaults of another.
 */
#include "settings-local.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "bulkhead/base/lines.h"
#include "bulkhead/base/log.h"

#define BLANKS " \t"

enum option_kind { OPTION_SET, OPTION_INCLUDE, OPTION_USER, OPTION_DIRECTIVE };

struct option {
	enum option_kind kind;
	const char *text; /* its argument, which begins with the name */
	int name_len;     /* with the dashes */
	struct settings_directive directive;
	struct settings_words words; /* the name, then the value */
};

static bool is_option(const char *arg)
{
	return strncmp(arg, "--", 2) == 0;
}

static bool has_name(const char *arg, const char *name)
{
	return strcspn(arg, "=" BLANKS) == strlen(name) &&
	       strncasecmp(arg, name, strlen(name)) == 0;
}

static bool find_option(const char *arg, struct option *o)
{
	*o = (struct option){ .text = arg, .name_len = (int)strcspn(arg, "=" BLANKS) };
	o->directive.id = -1;
	if (has_name(arg, "--set"))
		o->kind = OPTION_SET;
	else if (has_name(arg, "--include"))
		o->kind = OPTION_INCLUDE;
	else if (has_name(arg, "--user"))
		o->kind = OPTION_USER;
	else
		o->kind = OPTION_DIRECTIVE;
	o->directive.takes_words = o->kind == OPTION_USER;
	return o->kind != OPTION_DIRECTIVE ||
	       (is_option(arg) &&
		settings_directive_find(arg + 2, (size_t)o->name_len - 2, &o->directive));
}

static void add_word(struct settings_words *w, const char *word, size_t len)
{
	buf_append(&w->text, word, len);
	buf_append(&w->text, "", 1);
	w->count++;
}

static const char *add_quoted_words(struct settings_words *w, const char *text)
{
	return settings_split_words(&(struct text_line){ .start = text, .len = strlen(text) }, w);
}

/* Fills o->words. Returns how many elements of argv the option has, or -1 with a reason. */
static int read_words(struct option *o, int argc, char *const *argv, int i, char *reason)
{
	const char *rest = o->text + o->name_len, *why = NULL;
	const bool takes_words = o->directive.takes_words;
	struct settings_words *w = &o->words;
	int n = 1;

	add_word(w, o->text + 2, (size_t)o->name_len - 2);
	if (*rest == '=')
		add_word(w, rest + 1, strlen(rest + 1));
	else
		why = add_quoted_words(w, rest);
	for (; *rest != '=' && i + n < argc; n++) {
		if (takes_words ? is_option(argv[i + n]) : w->count > 1)
			break;
		add_word(w, argv[i + n], strlen(argv[i + n]));
	}
	if (why)
		settings_refuse(reason, "%.*s: %s", o->name_len, o->text, why);
	else if (w->count == 1 && o->directive.id != SETTING_ID_save) /* as in redis-server */
		settings_refuse(reason, "%.*s needs a value", o->name_len, o->text);
	else if (w->count > 2 && !takes_words)
		settings_refuse(reason, "%.*s takes one value; quote it if it has spaces",
				o->name_len, o->text);
	else
		return n;
	return -1;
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

/* Save points add up among the options and the files that they include. */
static bool follows_save(char *const *argv, int i)
{
	while (--i >= 0) {
		if (has_name(argv[i], "--save") || has_name(argv[i], "--include"))
			return true;
	}
	return false;
}

static bool apply_directive(struct settings *s, struct option *o, bool is_repeated, char *reason)
{
	const struct settings_directive *d = &o->directive;
	const char *value = o->words.count > 1 ? settings_join_arguments(&o->words) : "";
	char why[SETTINGS_REASON_MAX];

	if (!settings_directive_apply(s, d, value, is_repeated && s->is_given[SETTING_ID_save],
				      why))
		return settings_refuse(reason, "%.*s: %.*s", o->name_len, o->text,
				       SETTINGS_REASON_MAX - 64, why);
	if ((d->id == SETTING_ID_save && s->save[0]) || d->id == SETTING_ID_dbfilename)
		s->is_from_redis = true;
	if (d->is_inert)
		log_info("the option %.*s has no effect in Bulkhead", o->name_len, o->text);
	return true;
}

static void take_user(struct settings_parse *p, const struct option *o)
{
	const char *name = o->words.text.data, *first = name + strlen(name) + 1;
	struct settings_words line = { 0 };
	const char *why;

	p->s->has_user_options = true;
	if (o->words.count > 2) {
		settings_redis_user(p, &o->words);
		return;
	}
	/* The name and the rules in one argument. */
	add_word(&line, name, strlen(name));
	why = add_quoted_words(&line, first);
	if (why)
		settings_report(p, "--user: %s", why);
	else
		settings_redis_user(p, &line);
	buf_wipe(&line.text);
}

/* --user and --include, which errors call by their position. */
static bool apply_lines(struct settings *s, const struct settings_option_scope *scope,
			struct option *o, int position, char *reason)
{
	struct buf errors = { 0 };
	struct settings_parse p = {
		.s = s, .source = "argument", .line = position, .errors = &errors
	};
	const size_t users_before = scope->users->len;
	char path[2 * PATH_MAX];

	p.users = scope->users;
	if (o->kind == OPTION_USER) {
		take_user(&p, o);
	} else {
		const char *name = settings_join_arguments(&o->words);

		snprintf(path, sizeof(path), "%s%s%s", name[0] == '/' ? "" : scope->dir,
			 name[0] == '/' ? "" : "/", name);
		settings_redis_include(&p, path);
	}
	s->has_user_options |= scope->users->len > users_before;
	if (p.error_count > 0)
		settings_first_error(&errors, reason);
	buf_free(&errors);
	return p.error_count == 0;
}

static bool apply(struct settings *s, const struct settings_option_scope *scope, struct option *o,
		  char *const *argv, int i, char *reason)
{
	if (o->kind == OPTION_SET)
		return apply_pair(s, settings_join_arguments(&o->words), reason);
	if (o->kind == OPTION_DIRECTIVE)
		return apply_directive(s, o, follows_save(argv, i), reason);
	return apply_lines(s, scope, o, i, reason);
}

int settings_apply_option(struct settings *s, const struct settings_option_scope *scope, int argc,
			  char *const *argv, int i, char reason[SETTINGS_REASON_MAX])
{
	struct option o;
	int taken;

	if (!find_option(argv[i], &o))
		return 0;
	taken = read_words(&o, argc, argv, i, reason);
	if (taken > 0 && s && !apply(s, scope, &o, argv, i, reason))
		taken = -1;
	buf_wipe(&o.words.text);
	return taken;
}

bool settings_option_is_include(const char *arg)
{
	return has_name(arg, "--include");
}
