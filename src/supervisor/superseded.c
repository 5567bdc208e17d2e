/* A file has the value in use, and then the superseded ones from the oldest on. Counts are on one
 * line, and each rule has its own. */
#include "bulkhead/supervisor/superseded.h"

#include <errno.h>
#include <string.h>
#include <sysexits.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/supervisor/state_file.h"

#define SHARDS_NAME "bulkhead.shards"
#define RULE_NAME "bulkhead.colocate"

enum { VALUES_MAX = BH_SHARDS_MAX, FILE_BYTES_MAX = (VALUES_MAX + 1) * SETTINGS_VALUE_MAX };

struct record {
	enum settings_id id;
	const char *separator;
	struct state_file file;
	bool has_file; /* at the start */
	int result;
	unsigned count;
	char *value[VALUES_MAX];
};

static void on_saved(void *record, int err)
{
	((struct record *)record)->result = err;
}

enum { RECORDS = 2 };

static struct record records[RECORDS] = {
	{ .id = SETTING_ID_shards,
	  .separator = " ",
	  .file = { .name = SHARDS_NAME,
		    .what = "writing " SHARDS_NAME,
		    .on_saved = on_saved,
		    .arg = &records[0],
		    .is_tried_once = true } },
	{ .id = SETTING_ID_colocate,
	  .separator = "\n",
	  .file = { .name = RULE_NAME,
		    .what = "writing " RULE_NAME,
		    .on_saved = on_saved,
		    .arg = &records[1],
		    .is_tried_once = true } },
};

static struct record *record_of(enum settings_id id)
{
	for (struct record *r = records; r < records + RECORDS; r++) {
		if (r->id == id)
			return r;
	}
	return NULL;
}

/* ---- the values ---- */

/* Returns r->count if it is not there. */
static unsigned find(const struct record *r, const char *value)
{
	unsigned i = 0;

	while (i < r->count && strcmp(r->value[i], value) != 0)
		i++;
	return i;
}

static void remove_at(struct record *r, unsigned i)
{
	mem_free(r->value[i]);
	memmove(r->value + i, r->value + i + 1, (--r->count - i) * sizeof(*r->value));
}

static void add(struct record *r, const char *value)
{
	const unsigned i = find(r, value);

	if (i < r->count)
		remove_at(r, i);
	else if (r->count == VALUES_MAX)
		remove_at(r, 0);
	r->value[r->count++] = mem_strdup(value);
}

bool superseded_has(enum settings_id id, const char *value)
{
	const struct record *r = record_of(id);

	return r && find(r, value) < r->count;
}

static bool is_superseded_in(const struct settings *s, enum settings_id id)
{
	char value[SETTINGS_VALUE_MAX];

	settings_get(s, id, value);
	return superseded_has(id, value);
}

/* Returns false if the value is invalid or `auto`. Keeps is_auto. */
static bool set(struct settings *s, enum settings_id id, const char *value)
{
	const bool was_auto = s->is_auto[id];
	char reason[SETTINGS_REASON_MAX];
	const bool is_valid = settings_set(s, settings_name(id), value, reason) && !s->is_auto[id];

	s->is_auto[id] = was_auto;
	return is_valid;
}

void superseded_replace(const struct node *node, struct settings *files)
{
	char value[SETTINGS_VALUE_MAX];

	for (const struct record *r = records; r < records + RECORDS; r++) {
		settings_get(&node->settings, r->id, value);
		if (is_superseded_in(files, r->id))
			(void)set(files, r->id, value);
	}
}

/* ---- the start ---- */

/* Leaves only the value in use in *text. Returns false if the text is corrupt. */
static bool parse(struct record *r, const struct node *node, struct buf *text)
{
	if (text->len == 0 || text->data[text->len - 1] != '\n')
		return false;
	struct settings trial = node->settings;
	bool is_valid = true;

	text->data[text->len - 1] = '\0';
	for (char *rest = text->data; rest && is_valid;) {
		const char *value = strsep(&rest, r->separator);

		is_valid = value[0] != '\0' && set(&trial, r->id, value);
		if (value != text->data)
			add(r, value);
	}
	settings_wipe(&trial);
	return is_valid;
}

static void open_record(struct record *r, struct node *node)
{
	struct settings *s = &node->settings;
	struct buf text = { 0 };
	const int err = io_read_file(r->file.name, FILE_BYTES_MAX, &text);
	const bool needs_slots =
		r->id == SETTING_ID_colocate && cluster_mode(s).has_cluster_protocol;

	r->has_file = err != -ENOENT;
	if (r->has_file && (err != 0 || !parse(r, node, &text)))
		fatal(EX_CONFIG, "cannot read %s/%s: %s; set %s and remove that file", node->dir,
		      r->file.name, err != 0 ? strerror(-err) : "it is corrupt",
		      settings_name(r->id));
	if (r->has_file && !needs_slots && (s->is_auto[r->id] || is_superseded_in(s, r->id)))
		s->is_auto[r->id] = set(s, r->id, text.data);
	buf_free(&text);
}

void superseded_open(struct node *node)
{
	for (struct record *r = records; r < records + RECORDS; r++)
		open_record(r, node);
}

static void warn_of_configuration(const struct node *node, enum settings_id id)
{
	const struct settings *given = &node->given_settings;

	if (id == SETTING_ID_shards && given->shards != (int)node->shards)
		log_warn("the configuration has shards = %d, but the node keeps the %u shards of "
			 "its last reshard; set shards = %u, or run bulkheadctl reshard %d, or "
			 "remove %s/" SHARDS_NAME " to reshard at the next start",
			 given->shards, node->shards, node->shards, given->shards, node->dir);
	if (id == SETTING_ID_colocate && strcmp(given->colocate, node->settings.colocate) != 0)
		log_warn("the configuration has colocate '%.64s', but the node keeps the rule of "
			 "its last reshard; remove %s/" RULE_NAME
			 " to apply the configured rule at the next start, or set colocate = %s",
			 given->colocate, node->dir, node->settings.colocate);
}

void superseded_start(struct node *node)
{
	const struct settings *given = &node->given_settings;

	for (const struct record *r = records; r < records + RECORDS; r++) {
		node->settings.is_auto[r->id] = given->is_auto[r->id];
		if (!given->is_auto[r->id] && is_superseded_in(given, r->id))
			warn_of_configuration(node, r->id);
		if (r->has_file)
			superseded_save(node, r->id, false);
	}
}

/* ---- saving ---- */

void superseded_save(const struct node *node, enum settings_id id, bool will_change)
{
	char given[SETTINGS_VALUE_MAX], used[SETTINGS_VALUE_MAX];
	const bool is_named = !node->given_settings.is_auto[id];
	struct record *r = record_of(id);
	struct buf text = { 0 };

	settings_get(&node->given_settings, id, given);
	settings_get(&node->settings, id, used);
	if (will_change)
		add(r, used);
	if (will_change && is_named)
		add(r, given);
	while (!will_change && is_named && strcmp(given, used) == 0 && r->count > 0)
		remove_at(r, 0);
	if (r->count > 0) {
		buf_append_str(&text, used);
		for (unsigned i = 0; i < r->count; i++)
			buf_printf(&text, "%s%s", r->separator, r->value[i]);
		buf_append_str(&text, "\n");
	}
	r->result = -EINPROGRESS;
	state_file_take(&r->file, &text);
}

int superseded_result(enum settings_id id)
{
	return record_of(id)->result;
}
