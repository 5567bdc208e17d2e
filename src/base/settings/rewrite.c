/*
 * CONFIG REWRITE: brings a configuration file up to date with the values in effect, and leaves
 * everything a person wrote in place: comments, order, blank lines, the spelling of values that did
 * not change ("1gb"). A line whose value changed is replaced. A setting the file does not have is
 * added, if it is not the default, behind the last setting of its section.
 *
 * The text is parsed first, so the code below meets only lines that are known to be good. Rewriting
 * the result again changes nothing.
 */
#include "settings-local.h"

#include <string.h>
#include <strings.h>

#include "bulkhead/base/lines.h"

#define BLANKS " \t\v\f\r"
#define SECTIONS_MAX 16

/* A section of the table, in its order, and where the file has it. */
struct section {
	const char *name;
	const char *insert_at; /* behind this line's end go new settings; NULL: not in the file */
};

struct rewrite {
	const struct settings *s;
	struct settings file; /* the values the file gives now */
	struct settings defaults;
	bool has[SETTINGS_COUNT]; /* the file has a line for it */
	struct section sections[SECTIONS_MAX];
	int section_count;
	struct buf *out;
};

/* Cuts blanks off both ends. */
static void trim(const char **p, size_t *len)
{
	while (*len > 0 && strchr(BLANKS, **p)) {
		++*p;
		--*len;
	}
	while (*len > 0 && strchr(BLANKS, (*p)[*len - 1]))
		--*len;
}

/* Returns which setting this line sets, or -1: no name begins like a comment or a section. */
static int setting_of(const struct text_line *line)
{
	const char *p = line->start;
	size_t len = line->len, name_len = 0;

	trim(&p, &len);
	while (name_len < len && p[name_len] != '=' && p[name_len] != ':')
		name_len++;
	trim(&p, &name_len);
	return settings_find(p, name_len);
}

/* Does this line open a section? If so, `*ret` is that one, or NULL if the table has no such. */
static bool opens_section(struct rewrite *rw, const struct text_line *line, struct section **ret)
{
	const char *p = line->start, *close;
	size_t len = line->len;

	trim(&p, &len);
	close = len > 0 && *p == '[' ? memchr(p, ']', len) : NULL;
	if (!close)
		return false;
	p++;
	*ret = NULL;
	for (int i = 0; i < rw->section_count; i++) {
		const char *name = rw->sections[i].name;

		if (strlen(name) == (size_t)(close - p) &&
		    strncasecmp(name, p, (size_t)(close - p)) == 0)
			*ret = &rw->sections[i];
	}
	return true;
}

/* Notes what the file has, and where each section ends. */
static void survey(struct rewrite *rw, const char *text, const char *end)
{
	struct section *current = NULL;
	struct text_line line;

	for (const char *pos = text; lines_next(&pos, end, &line);) {
		bool opened = opens_section(rw, &line, &current);
		int id = setting_of(&line);

		if (id >= 0)
			rw->has[id] = true;
		if (current && (opened || id >= 0))
			current->insert_at = line.next;
	}
}

static bool is_left_out(const struct settings *s, int id)
{
	return (s->sources[id] & (SETTING_FROM_ENVIRONMENT | SETTING_FROM_SENTINEL)) ||
	       (settings_rows[id].flags & SETTING_HIDDEN);
}

bool settings_mean_the_same(const struct settings *a, const struct settings *b, enum settings_id id)
{
	if (is_left_out(a, id))
		return true;
	if (a->is_auto[id] || b->is_auto[id])
		return a->is_auto[id] && b->is_auto[id];
	return settings_equal(a, b, id);
}

/* Is it missing from the file, and not the default? */
static bool is_wanted(const struct rewrite *rw, int id)
{
	if (rw->has[id] || is_left_out(rw->s, id))
		return false;
	if (rw->s->is_auto[id])
		return !rw->defaults.is_auto[id];
	return rw->defaults.is_auto[id] ||
	       !settings_equal(rw->s, &rw->defaults, (enum settings_id)id);
}

static void put_value(struct rewrite *rw, int id)
{
	if (rw->s->is_auto[id])
		buf_printf(rw->out, "%s = auto", settings_rows[id].name);
	else
		settings_format_line(rw->s, (enum settings_id)id, rw->out);
}

/* The last line of the file may lack its end. */
static void end_last_line(struct rewrite *rw)
{
	if (rw->out->len > 0 && rw->out->data[rw->out->len - 1] != '\n')
		buf_append_str(rw->out, "\n");
}

static void put_missing(struct rewrite *rw, const char *section)
{
	for (int id = 0; id < SETTINGS_COUNT; id++) {
		if (strcmp(settings_rows[id].section, section) != 0 || !is_wanted(rw, id))
			continue;
		end_last_line(rw);
		put_value(rw, id);
		buf_append_str(rw->out, "\n");
		rw->has[id] = true;
	}
}

static void put_line(struct rewrite *rw, const struct text_line *line)
{
	int id = setting_of(line);
	const char *line_end = line->start + line->len;

	if (id < 0 || settings_mean_the_same(rw->s, &rw->file, (enum settings_id)id)) {
		buf_append(rw->out, line->start, (size_t)(line->next - line->start));
		return;
	}
	for (const char *p = line->start; p < line_end && strchr(BLANKS, *p); p++)
		buf_append(rw->out, p, 1);
	put_value(rw, id);
	buf_append(rw->out, line_end, (size_t)(line->next - line_end));
}

static void put_file(struct rewrite *rw, const char *text, const char *end)
{
	struct text_line line;

	for (const char *pos = text; lines_next(&pos, end, &line);) {
		put_line(rw, &line);
		for (int i = 0; i < rw->section_count; i++) {
			if (rw->sections[i].insert_at == line.next)
				put_missing(rw, rw->sections[i].name);
		}
	}
}

/* Sections that the file lacks go to its end, if there is anything to say in them. */
static void put_new_sections(struct rewrite *rw)
{
	for (int id = 0; id < SETTINGS_COUNT; id++) {
		const char *section = settings_rows[id].section;

		if (!is_wanted(rw, id))
			continue;
		end_last_line(rw);
		buf_printf(rw->out, "%s[%s]\n", rw->out->len > 0 ? "\n" : "", section);
		put_missing(rw, section);
	}
}

static void list_sections(struct rewrite *rw)
{
	for (int id = 0; id < SETTINGS_COUNT; id++) {
		const char *name = settings_rows[id].section;
		int i = 0;

		while (i < rw->section_count && strcmp(rw->sections[i].name, name) != 0)
			i++;
		if (i == rw->section_count && i < SECTIONS_MAX)
			rw->sections[rw->section_count++].name = name;
	}
}

bool settings_rewrite(const struct settings *s, const char *text, size_t len, struct buf *out,
		      char reason[SETTINGS_REASON_MAX])
{
	struct rewrite rw = { .s = s, .out = out };
	const char *end = text + len;
	struct buf errors;
	bool is_good;

	settings_init_fixed(&rw.defaults);
	rw.file = rw.defaults;
	buf_init(&errors);
	is_good = settings_parse_text(&rw.file, "configuration file", text, len, &errors);
	if (!is_good)
		settings_first_error(&errors, reason);
	buf_free(&errors);
	if (is_good) {
		size_t bom = lines_bom_len(text, len);

		buf_append(out, text, bom);
		text += bom;
		list_sections(&rw);
		survey(&rw, text, end);
		put_file(&rw, text, end);
		put_new_sections(&rw);
	}
	settings_wipe(&rw.file);
	return is_good;
}
