/*
 * Configuration files in the syntax of redis.conf: a directive and its arguments on each line,
 * quoted as in inline commands. A later line overrides an earlier one, and `include` reads other
 * files. As in file.c, errors quote nothing that may be a password.
 */
#include "settings-local.h"

#include <errno.h>
#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/inline.h"
#include "bulkhead/base/lines.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/password_note.h"

enum { INCLUDE_DEPTH_MAX = 8, INCLUDED_FILES_MAX = 256, NOTICE_BYTES_MAX = 1500 };

struct redis_parse {
	struct settings_parse *p;
	struct buf ignored; /* names, for the notice */
	bool has_save;
	int depth, files;
};

static void parse_lines(struct redis_parse *r, const char *text, size_t len);

static const char *next_word(const char *word)
{
	return word + strlen(word) + 1;
}

static const char *skip_blanks(const char *p, const char *end)
{
	while (p < end && (*p == ' ' || *p == '\t' || *p == '\v' || *p == '\f'))
		p++;
	return p;
}

size_t settings_redis_name(const struct text_line *line, const char **ret)
{
	const char *end = line->start + line->len, *name = skip_blanks(line->start, end), *p = name;

	while (p < end && skip_blanks(p, end) == p)
		p++;
	*ret = name;
	return name < end && *name == '#' ? 0 : (size_t)(p - name);
}

bool settings_is_redis_syntax(const char *text, size_t len)
{
	const char *pos, *name, *rest, *end;
	struct text_line line;
	size_t n;

	if (len == 0)
		return false;
	pos = text + lines_bom_len(text, len);
	do {
		if (!lines_next(&pos, text + len, &line))
			return false;
	} while ((n = settings_redis_name(&line, &name)) == 0);
	end = line.start + line.len;
	rest = skip_blanks(name + n, end);
	if (*name == '[' || *name == ';' || memchr(name, '=', n) || memchr(name, ':', n))
		return false;
	if (end - rest >= 3 && memcmp(rest, "::", 2) == 0 && rest[2] != ':') /* bind ::1 */
		return true;
	return rest < end && *rest != '=' && *rest != ':';
}

const char *settings_split_words(const struct text_line *line, struct settings_words *w)
{
	struct buf copy = { 0 };
	struct inline_span word;
	enum inline_word found;
	const char *why = NULL;
	size_t pos = 0;

	buf_reserve(&copy, line->len + 1);
	buf_append(&copy, line->start, line->len);
	buf_reserve(&w->text, line->len + 1);
	while ((found = inline_next(copy.data, copy.len, &pos, &word)) == INLINE_WORD) {
		const char *p = copy.data + word.offset;

		if (memchr(p, '\0', word.len) || memchr(p, '\n', word.len) ||
		    memchr(p, '\r', word.len))
			why = "an argument has a NUL byte or a line break";
		buf_append(&w->text, p, word.len);
		buf_append(&w->text, "", 1);
		w->count++;
	}
	buf_wipe(&copy);
	return found == INLINE_UNBALANCED ? "unbalanced quotes" : why;
}

const char *settings_join_arguments(struct settings_words *w)
{
	char *first = w->text.data + strlen(w->text.data) + 1;

	for (char *p = first; p < w->text.data + w->text.len - 1; p++) {
		if (*p == '\0')
			*p = ' ';
	}
	return first;
}

/* ---- include ---- */

static void include_file(struct redis_parse *r, const char *path)
{
	struct settings_parse *p = r->p;
	const char *source = p->source;
	const int line = p->line;
	char why[SETTINGS_REASON_MAX];
	struct buf text = { 0 };

	if (r->depth == INCLUDE_DEPTH_MAX || r->files == INCLUDED_FILES_MAX) {
		settings_report(p, "includes may nest %d deep and read %d files; is there a cycle?",
				INCLUDE_DEPTH_MAX, INCLUDED_FILES_MAX);
		return;
	}
	r->files++;
	if (!settings_read_file(path, &text, why)) {
		settings_report(p, "include %s: %s", path, why);
	} else if (text.len > 0) {
		r->depth++;
		p->source = path;
		parse_lines(r, text.data, text.len);
		p->source = source;
		p->line = line;
		r->depth--;
	}
	buf_wipe(&text);
}

/* As in Redis, a directory that does not exist is like an empty one. */
static int stops_glob(const char *path, int error)
{
	(void)path;
	return error != ENOENT;
}

/* Relative to the including file, because the server changes its directory before any reload. If
 * the main file is a symbolic link, its target counts. */
static void include(struct redis_parse *r, const char *name)
{
	char pattern[PATH_MAX], target[PATH_MAX];
	const char *source =
		r->depth == 0 && realpath(r->p->source, target) ? target : r->p->source;
	const char *slash = strrchr(source, '/');
	glob_t found;
	int result;

	if (snprintf(pattern, sizeof(pattern), "%.*s%s",
		     name[0] == '/' || !slash ? 0 : (int)(slash + 1 - source), source,
		     name) >= PATH_MAX) {
		settings_report(r->p, "include: the path is too long");
		return;
	}
	if (!strpbrk(name, "*?[")) {
		include_file(r, pattern);
		return;
	}
	result = glob(pattern, 0, stops_glob, &found);
	for (size_t i = 0; result == 0 && i < found.gl_pathc; i++)
		include_file(r, found.gl_pathv[i]);
	if (result != 0 && result != GLOB_NOMATCH)
		settings_report(r->p, "include %s: the directory cannot be read", pattern);
	globfree(&found);
}

/* ---- users ---- */

/* Rules are passed on separated by spaces, so a password that has any goes as its hash. */
static void put_password_hash(struct buf *users, const char *rule)
{
	uint8_t hash[HASH_SHA256_SIZE];
	char digits[2 * HASH_SHA256_SIZE + 1] = "";

	hash_sha256(rule + 1, strlen(rule + 1), hash);
	num_format_hex(digits, hash, sizeof(hash));
	buf_printf(users, " %c%s", rule[0] == '>' ? '#' : '!', digits);
}

void settings_redis_user(struct settings_parse *p, const struct settings_words *w)
{
	const char *word = w->text.data;

	if (!p->users)
		return;
	buf_printf(p->users, SETTINGS_ORIGIN_MARK "%d %s\nuser", p->line, p->source);
	for (int i = 1; i < w->count; i++) {
		word = next_word(word);
		if (!strpbrk(word, " \t") || (i > 1 && word[0] == '('))
			buf_printf(p->users, " %s", word);
		else if (i > 1 && (word[0] == '>' || word[0] == '<'))
			put_password_hash(p->users, word);
		else
			settings_report(p, "a user's name and patterns cannot contain spaces");
	}
	buf_append_str(p->users, "\n");
}

/* ---- settings ---- */

static void note_ignored(struct redis_parse *r, const char *name)
{
	if (r->ignored.len < NOTICE_BYTES_MAX)
		buf_printf(&r->ignored, "%s%s", r->ignored.len > 0 ? ", " : "", name);
	else if (r->ignored.data[r->ignored.len - 1] != '.')
		buf_append_str(&r->ignored, ", ...");
}

/* Redis runs without its pid file if it cannot write it, and packages rely on that. */
static bool is_unwritable_pidfile(int id, const char *path)
{
	char dir[SETTINGS_VALUE_MAX];

	if (id != SETTING_ID_pidfile || path[0] != '/')
		return false;
	snprintf(dir, sizeof(dir), "%.*s", (int)(strrchr(path, '/') + 1 - path), path);
	return access(dir, W_OK) != 0 && access(path, W_OK) != 0;
}

static void take_directive(struct redis_parse *r, const struct settings_directive *d,
			   struct settings_words *w)
{
	struct settings_parse *p = r->p;
	const char *name = w->text.data, *value = settings_join_arguments(w);
	char reason[SETTINGS_REASON_MAX];

	if (d->id >= 0 && strstr(value, LINES_NO_BREAK_SPACE))
		log_warn("%s:%d: the value of %s contains a no-break space (U+00A0)", p->source,
			 p->line, name);
	if (is_unwritable_pidfile(d->id, value)) {
		note_ignored(r, "pidfile (not writable)");
	} else if (settings_directive_apply(p->s, d, value, r->has_save, reason)) {
		r->has_save |= d->id == SETTING_ID_save;
		if (d->is_inert)
			note_ignored(r, name);
	} else if (d->id < 0 || d->is_inert) {
		settings_report(p, "%s: %s", name, reason);
	} else {
		settings_report_bad_value(p, &settings_rows[d->id], value, reason);
	}
}

static bool has_comment(const struct settings_words *w)
{
	const char *word = w->text.data;

	for (int i = 1; i < w->count; i++) {
		word = next_word(word);
		if (i > 1 && word[0] == '#')
			return true;
	}
	return false;
}

static void take_words(struct redis_parse *r, struct settings_words *w)
{
	struct settings_parse *p = r->p;
	const char *name = w->text.data;
	const bool is_user = strcasecmp(name, "user") == 0;
	const bool is_include = strcasecmp(name, "include") == 0;
	struct settings_directive d = { .id = -1 };

	if (name[0] == '[' || strchr(name, '=') ||
	    (w->count > 2 && strcmp(next_word(name), "=") == 0))
		settings_report(p, "this line is INI, but the file begins in the syntax of "
				   "redis.conf; use one of the two");
	else if (!is_user && !is_include && !settings_directive_find(name, strlen(name), &d))
		settings_report_unknown(p, name, w->count > 1 ? next_word(name) : "");
	else if (is_user)
		settings_redis_user(p, w);
	else if (has_comment(w))
		settings_report(p, "%s: a comment must be on its own line", name);
	else if (w->count < 2 || (w->count > 2 && !d.takes_words))
		settings_report(p, "%s takes %s", name,
				d.takes_words ? "arguments"
					      : "one argument; quote it if it has spaces");
	else if (is_include)
		include(r, next_word(name));
	else
		take_directive(r, &d, w);
	if (is_user ? memchr(w->text.data, '>', w->text.len) ||
			      memchr(w->text.data, '#', w->text.len)
		    : settings_has_secret(p->s, d.id))
		settings_note_secret_file(p->s, p->source);
	if (is_user || strcasestr(name, "auth") ||
	    (d.id >= 0 && (settings_rows[d.id].flags & SETTING_SENSITIVE)))
		p->after_secret = p->line + 1;
}

static void parse_lines(struct redis_parse *r, const char *text, size_t len)
{
	const char *pos = text + lines_bom_len(text, len), *name;
	struct text_line line;

	for (r->p->line = 1; lines_next(&pos, text + len, &line); r->p->line++) {
		struct settings_words w = { 0 };
		const char *why;

		if (r->p->users && password_note_value(&line))
			buf_printf(r->p->users, "%.*s\n", (int)line.len, line.start);
		if (settings_redis_name(&line, &name) == 0)
			continue;
		why = settings_split_words(&line, &w);
		if (why)
			settings_report(r->p, "%s", why);
		else
			take_words(r, &w);
		buf_wipe(&w.text);
	}
}

/* The first file in this syntax brings Redis' defaults. */
static struct redis_parse begin_parse(struct settings_parse *p)
{
	struct settings *s = p->s;

	if (!s->is_given[SETTING_ID_save] && strcmp(s->save, SAVE_WITHOUT_WAL) == 0)
		strcpy(s->save, REDIS_SAVE_POINTS);
	s->is_from_redis = true;
	return (struct redis_parse){ .p = p, .has_save = s->is_given[SETTING_ID_save] };
}

static void end_parse(struct redis_parse *r, const char *source)
{
	if (r->ignored.len > 0 && r->p->error_count == 0 && r->p->users)
		log_info("%s: these directives have no effect in Bulkhead: %.*s", source,
			 (int)r->ignored.len, r->ignored.data);
	buf_free(&r->ignored);
}

void settings_parse_redis(struct settings_parse *p, const char *text, size_t len)
{
	struct redis_parse r = begin_parse(p);

	parse_lines(&r, text, len);
	end_parse(&r, p->source);
}

void settings_redis_include(struct settings_parse *p, const char *path)
{
	struct redis_parse r = begin_parse(p);

	include(&r, path);
	end_parse(&r, path);
}
