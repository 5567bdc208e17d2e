/* The setting rename-command: which commands have lost their name, and what they are called now.
 * Each process has its own copy, which is set once before the first lookup. */
#include "table/table.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "bulkhead/base/settings.h"

enum { NAME_SHOWN_MAX = 32 };

struct renames {
	char text[SETTINGS_VALUE_MAX];
	/* By row. `at` is an offset in `text`; a disabled command has the length 0. */
	struct new_name {
		bool is_renamed;
		uint16_t at, len;
	} of[COMMAND__COUNT];
	uint16_t named[COMMAND__COUNT]; /* the rows that have a new name */
	unsigned named_count;
};

static struct renames renames;
bool command_has_renames;

static const struct command *resolve(const struct renames *r, const struct command *original,
				     const char *name, size_t len)
{
	if (original && !r->of[original->id].is_renamed)
		return original;
	for (unsigned i = 0; i < r->named_count && len > 0; i++) {
		const struct new_name *n = &r->of[r->named[i]];
		if (n->len == len && strncasecmp(r->text + n->at, name, len) == 0)
			return &command_table[r->named[i]];
	}
	return NULL;
}

const struct command *renames_resolve(const struct command *original, const void *name, size_t len)
{
	return resolve(&renames, original, name, len);
}

static const struct command *find_current(const struct renames *r, const char *name)
{
	const size_t len = strlen(name);
	return resolve(r, strchr(name, '|') ? NULL : command_by_name(name, len), name, len);
}

/* Returns NULL or an error. Each pair sees the names that the earlier ones have left. */
static const char *add(struct renames *r, const char *name, const char *new_name)
{
	const struct command *cmd = find_current(r, name);
	const bool disables = strcmp(new_name, SETTINGS_NO_NAME) == 0;

	if (!cmd) {
		/* What Bulkhead lacks is as good as disabled, and so is what was disabled
		 * before. */
		cmd = strchr(name, '|') ? NULL : command_by_name(name, strlen(name));
		if (cmd ? disables && r->of[cmd->id].len == 0
			: !strchr(name, '|') && command_is_absent(name, strlen(name)))
			return NULL;
		return "no such command";
	}
	if (!disables && find_current(r, new_name) && find_current(r, new_name) != cmd)
		return "another command has the new name";
	if (!r->of[cmd->id].is_renamed && !disables)
		r->named[r->named_count++] = cmd->id;
	r->of[cmd->id] = (struct new_name){ .is_renamed = true,
					    .at = (uint16_t)(new_name - r->text),
					    .len = disables ? 0 : (uint16_t)strlen(new_name) };
	return NULL;
}

static bool parse(struct renames *r, const char *text, char *error, size_t error_size)
{
	char *rest = NULL;

	memset(r, 0, sizeof(*r));
	snprintf(r->text, sizeof(r->text), "%s", text);
	for (unsigned pair = 1;; pair++) {
		const char *name = strtok_r(pair == 1 ? r->text : NULL, " \t", &rest);
		const char *new_name = name ? strtok_r(NULL, " \t", &rest) : NULL, *why;

		if (!name)
			return true;
		why = new_name ? add(r, name, new_name) : "the new name is missing; \"\" disables";
		if (!why)
			continue;
		snprintf(error, error_size, "pair %u ('%.*s'): %s", pair, NAME_SHOWN_MAX, name,
			 why);
		return false;
	}
}

bool command_check_renames(const char *text, char *error, size_t error_size)
{
	struct renames trial;
	return parse(&trial, text, error, error_size);
}

void command_set_renames(const char *text)
{
	char error[1];
	/* The supervisor has checked them, with the same table. */
	(void)parse(&renames, text, error, sizeof(error));
	command_has_renames = text[0] != '\0';
}

bool command_is_disabled(const struct command *cmd)
{
	const struct new_name *n = &renames.of[cmd->parent >= 0 ? (unsigned)cmd->parent : cmd->id];
	return n->is_renamed && n->len == 0;
}
