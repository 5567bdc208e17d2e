/*
 * Configuration files: INI through inih, which splits lines into section, name and value. Every
 * problem of a file is listed, not only the first, and nothing counts unless all of it is good.
 * Sections only group lines for the reader: names are unique, so any setting may be in any section.
 *
 * Two things differ from what inih does by default, so that any value can be written: a comment has
 * a line of its own, and a value never continues on the next line. A value may stand in double
 * quotes, which keeps blanks at its ends; between the outer quotes nothing is special. Outside them
 * a file must not have what looks like a comment: it could as well be a part of a password or path.
 *
 * A malformed line can have a password anywhere in it, so errors quote at most one word of a name
 * or value, and only where that word is unlikely to be a password.
 */
#include "settings-local.h"

#include <ini.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>

#include "bulkhead/base/lines.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/password_note.h"

#define LINE_MAX_BYTES SETTINGS_LINE_MAX
#define BLANKS " \t\v\f"
#define CURLY_QUOTE "\xe2\x80\x9c"

void settings_report(struct settings_parse *p, const char *fmt, ...)
{
	char reason[SETTINGS_REASON_MAX + SETTINGS_ADDR_LEN_MAX * 2];
	va_list ap;

	p->error_count++;
	if (p->error_count > SETTINGS_ERRORS_MAX)
		return;
	va_start(ap, fmt);
	vsnprintf(reason, sizeof(reason), fmt, ap);
	va_end(ap);
	buf_printf(p->errors, "%s:%d: %s\n", p->source, p->line, reason);
}

/* inih would ignore whatever follows "[section]". Only a comment is allowed there. */
static bool has_text_after_section(const char *line)
{
	line += lines_bom_len(line, strlen(line));
	line += strspn(line, BLANKS);
	line = *line == '[' ? strchr(line, ']') : NULL;
	return line && !strchr("#;\n", line[1 + strspn(line + 1, BLANKS)]);
}

/*
 * Gives inih the next line, like fgets(). A line it could not take whole, or one with a NUL inside
 * that would hide what follows, is reported and replaced by an empty one.
 */
static char *next_line(char *dst, int dst_bytes, void *arg)
{
	struct settings_parse *p = arg;
	struct text_line line;
	size_t n;

	if (!lines_next(&p->pos, p->end, &line))
		return NULL;
	n = line.len;
	p->line++;
	if (n + 2 > (size_t)dst_bytes) {
		settings_report(p, "line is longer than %d bytes", dst_bytes - 2);
		n = 0;
	} else if (memchr(line.start, '\0', n)) {
		settings_report(p, "line has a NUL byte");
		n = 0;
	}
	memcpy(dst, line.start, n);
	memcpy(dst + n, "\n", 2);
	if (has_text_after_section(dst))
		settings_report(p, "text after [section]; put each setting on its own line");
	return dst;
}

/* Copies a value without its outer quotes, if it has them. */
static void unquote(const char *value, char dst[LINE_MAX_BYTES])
{
	size_t len = strlen(value);

	if (len >= 2 && value[0] == '"' && value[len - 1] == '"') {
		value++;
		len -= 2;
	}
	memcpy(dst, value, len);
	dst[len] = '\0';
}

/* So that the line keeps its number. */
static void take_user(struct settings_parse *p, const char *value)
{
	if (!p->users)
		return;
	for (; p->user_lines < p->line - 1; p->user_lines++)
		buf_append_str(p->users, "\n");
	buf_printf(p->users, "user %s\n", value);
	p->user_lines++;
}

/* `name` is whatever precedes the first '=' or ':', which may lie inside a password. */
void settings_report_unknown(struct settings_parse *p, const char *name, const char *value)
{
	size_t word = settings_name_len(name);
	bool is_known = settings_find(name, word) >= 0 ||
			(word == 4 && strncasecmp(name, "user", word) == 0);
	bool is_base64 = name[word] == '\0' && value[strspn(value, "=")] == '\0';
	bool is_plain = word > 0 && strspn(name, "abcdefghijklmnopqrstuvwxyz-_") == word &&
			(name[word] == '\0' || strchr(BLANKS, name[word]));

	if (is_known)
		settings_report(p, "expected '=' after %.*s", (int)word, name);
	else if (is_plain && !is_base64 && p->line != p->after_secret)
		settings_report(p, "unknown setting '%.*s'", (int)word, name);
	else
		settings_report(p, "unknown setting (not shown: it may be part of a password)");
}

void settings_report_bad_value(struct settings_parse *p, const struct settings_row *row,
			       const char *value, const char *reason)
{
	size_t word = strcspn(value, BLANKS "=:");
	int shown = word < 64 ? (int)word : 64;

	if (row->flags & SETTING_SENSITIVE)
		settings_report(p, "bad value for %s: %s", row->name, reason);
	else
		settings_report(p, "bad value '%.*s%s' for %s: %s", shown, value,
				value[shown] ? "..." : "", row->name, reason);
}

static bool has_comment(const char *value, bool is_secret)
{
	for (const char *at = value; (at = strpbrk(at, "#;")); at++) {
		/* A password may begin with these characters. */
		if (at > value ? strchr(BLANKS, at[-1]) != NULL
			       : !is_secret || strchr(BLANKS, at[1]))
			return true;
	}
	return false;
}

/* Returns NULL, or why the value can be read in two ways. */
static const char *find_ambiguity(const char *value, bool is_secret)
{
	static const char comment[] = "a comment must be on its own line; move it";
	const size_t len = strlen(value);
	const bool is_enclosed = len >= 2 && value[0] == value[len - 1];

	if (is_enclosed && value[0] == '"')
		return !is_secret && has_comment(strchr(value + 1, '"'), false) ? comment : NULL;
	if (has_comment(value, is_secret))
		return comment;
	if (is_enclosed && value[0] == '\'')
		return "single quotes do not quote; remove them";
	if (value[0] == '"' || strncmp(value, CURLY_QUOTE, strlen(CURLY_QUOTE)) == 0)
		return "the quotes are curly or unbalanced; correct them";
	if (!is_secret && strstr(value, LINES_NO_BREAK_SPACE))
		return "the value contains a no-break space (U+00A0); remove it";
	return NULL;
}

/* Reports such a value, and returns false then. */
static bool is_unambiguous(struct settings_parse *p, const struct settings_row *row,
			   const char *value)
{
	const char *cause = find_ambiguity(value, (row->flags & SETTING_SENSITIVE) != 0);

	if (cause)
		settings_report(p, "%s: %s, or put all that belongs to the value in double quotes",
				row->name, cause);
	else if (value[0] != '"' && strstr(value, LINES_NO_BREAK_SPACE))
		log_warn("%s:%d: the value of %s contains a no-break space (U+00A0)", p->source,
			 p->line, row->name);
	return !cause;
}

bool settings_has_secret(const struct settings *s, int id)
{
	return id >= 0 && (settings_rows[id].flags & SETTING_SENSITIVE) &&
	       id != SETTING_ID_masteruser && id != SETTING_ID_rename_command &&
	       *(const char *)settings_field_const(s, &settings_rows[id]) != '\0';
}

void settings_note_secret_file(struct settings *s, const char *path)
{
	const size_t used = strlen(s->secret_files), len = strlen(path);
	struct text_line line;

	for (const char *at = s->secret_files; lines_next(&at, s->secret_files + used, &line);) {
		if (line.len == len && memcmp(line.start, path, len) == 0)
			return;
	}
	if (used + len + 2 <= sizeof(s->secret_files))
		sprintf(s->secret_files + used, "%s\n", path);
}

/* Could `name` in `section` be short for `other`, as port in [tls] or in [monitoring] could? */
static bool may_mean(const struct settings_row *other, const char *section, const char *name)
{
	const size_t len = strlen(other->name), name_len = strlen(name);

	if (len <= name_len + 1)
		return false;
	const size_t prefix_len = len - name_len - 1;

	if (other->name[prefix_len] != '-' || strcmp(other->name + prefix_len + 1, name) != 0)
		return false;
	return strcasecmp(section, other->section) == 0 ||
	       (strlen(section) == prefix_len &&
		strncasecmp(section, other->name, prefix_len) == 0);
}

/* In other programs a section qualifies its names. Whoever expects that here could open the data
 * port, and believe it to be another. */
static void warn_about_section(const struct settings_parse *p, const struct settings_row *row,
			       const char *section)
{
	if (strcasecmp(section, row->section) == 0)
		return;
	for (int id = 0; id < SETTINGS_COUNT; id++) {
		if (!may_mean(&settings_rows[id], section, row->name))
			continue;
		log_warn("%s:%d: %s means the same in every section; write %s if you mean that, "
			 "or move the line to [%s]",
			 p->source, p->line, row->name, settings_rows[id].name, row->section);
		return;
	}
}

/* Called by inih for every "name = value". Returns 1: errors are reported here, not by inih. */
static int take_pair(void *arg, const char *section, const char *name, const char *value)
{
	struct settings_parse *p = arg;
	int id = settings_find(name, strlen(name));
	const struct settings_row *row = &settings_rows[id < 0 ? 0 : id];
	const bool is_user = strcasecmp(name, "user") == 0;
	const bool is_file = p->users != NULL; /* otherwise a message between processes */
	char reason[SETTINGS_REASON_MAX], plain[LINE_MAX_BYTES];

	if (is_user) {
		unquote(value, plain);
		take_user(p, plain);
		p->after_secret = p->line + 1;
	} else if (id < 0) {
		settings_report_unknown(p, name, value);
	} else if (p->line_of[id] != 0) {
		settings_report(p, "setting '%s' was already set in line %d", name, p->line_of[id]);
	} else {
		p->line_of[id] = p->line;
		if (is_file)
			warn_about_section(p, row, section);
		unquote(value, plain);
		if ((!is_file || is_unambiguous(p, row, value)) &&
		    !settings_set_row(p->s, (enum settings_id)id, plain, reason))
			settings_report_bad_value(p, row, plain, reason);
	}
	if (is_file && (is_user ? strpbrk(value, ">#") != NULL : settings_has_secret(p->s, id)))
		settings_note_secret_file(p->s, p->source);
	if (id >= 0 && (row->flags & SETTING_SENSITIVE))
		p->after_secret = p->line + 1;
	return 1;
}

/* These are variables of Debian's libinih; only this file uses the library. */
static void configure_inih(void)
{
	ini_allow_inline_comments = false;
	ini_allow_multiline = false;
	ini_allow_no_value = false;
	ini_stop_on_first_error = false;
	ini_use_stack = true;
	ini_max_line = LINE_MAX_BYTES; /* 200 by default */
}

/* Runs after the users are taken, so that their lines keep their numbers. */
static void take_password_notes(struct settings_parse *p, const char *text, size_t len)
{
	struct text_line line;

	for (const char *pos = text + lines_bom_len(text, len); lines_next(&pos, p->end, &line);) {
		if (password_note_value(&line))
			buf_printf(p->users, "\n%.*s\n", (int)line.len, line.start);
	}
}

static void parse_ini(struct settings_parse *p, const char *text, size_t len)
{
	int bad_line;

	p->pos = text;
	p->end = len > 0 ? text + len : text;
	configure_inih();
	bad_line = ini_parse_stream(next_line, p, take_pair, p);
	if (bad_line > 0) {
		p->line = bad_line;
		settings_report(p, "neither [section] nor name = value nor a comment");
	} else if (bad_line < 0) {
		settings_report(p, "out of memory");
	}
	if (p->users && len > 0)
		take_password_notes(p, text, len);
}

/* Runs `parse` on a copy of p->s, which replaces it only if there was no error. */
static bool parse_text(struct settings_parse *p,
		       void (*parse)(struct settings_parse *p, const char *text, size_t len),
		       const char *text, size_t len)
{
	struct settings *s = p->s, next = *s;

	p->s = &next;
	parse(p, text, len);
	p->s = s;
	if (p->error_count > SETTINGS_ERRORS_MAX)
		buf_printf(p->errors, "%s: %d more errors\n", p->source,
			   p->error_count - SETTINGS_ERRORS_MAX);
	if (p->error_count == 0)
		*s = next;
	settings_wipe(&next);
	return p->error_count == 0;
}

bool settings_parse_text(struct settings *s, const char *source, const char *text, size_t len,
			 struct buf *errors)
{
	struct settings_parse p = { .s = s, .source = source, .errors = errors };

	return parse_text(&p, parse_ini, text, len);
}

bool settings_read_file(const char *path, struct buf *text, char reason[SETTINGS_REASON_MAX])
{
	const char *cause;
	struct stat st;

	/* A pipe could be read once, but SIGHUP reads again, and CONFIG REWRITE writes. */
	if (stat(path, &st) == 0 && !S_ISREG(st.st_mode))
		return settings_refuse(reason, "is not a regular file");
	cause = lines_read_file(path, SETTINGS_FILE_MAX, text);
	return !cause || settings_refuse(reason, "cannot be read: %s", cause);
}

bool settings_parse_file(struct settings *s, const char *path, struct buf *users,
			 struct buf *errors)
{
	struct settings_parse p = { .s = s, .source = path, .errors = errors, .users = users };
	char reason[SETTINGS_REASON_MAX];
	struct buf text = { 0 };
	bool is_good = false;

	if (!settings_read_file(path, &text, reason))
		buf_printf(errors, "%s: %s\n", path, reason);
	else if (settings_is_redis_syntax(text.data, text.len))
		is_good = parse_text(&p, settings_parse_redis, text.data, text.len);
	else
		is_good = parse_text(&p, parse_ini, text.data, text.len);
	if (is_good) {
		settings_sentinel_note_given(&p);
		/* Otherwise the archiver would take the region from its environment. */
		s->is_given[SETTING_ID_archive_region] |= p.line_of[SETTING_ID_archive_region] != 0;
	}
	buf_wipe(&text);
	return is_good;
}

void settings_first_error(const struct buf *errors, char reason[SETTINGS_REASON_MAX])
{
	const char *end = errors->len > 0 ? memchr(errors->data, '\n', errors->len) : NULL;
	size_t n = end ? (size_t)(end - errors->data) : errors->len;

	snprintf(reason, SETTINGS_REASON_MAX, "%.*s", (int)n, n > 0 ? errors->data : "");
}
