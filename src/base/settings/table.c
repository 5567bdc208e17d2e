/* The rows of settings.def as data, and finding one by name. */
#include "settings-local.h"

#include <ctype.h>
#include <limits.h>
#include <string.h>
#include <strings.h>

#include "bulkhead/base/panic.h"

#define CHANGE_FLAGS (SETTING_RELOADABLE | SETTING_RESTART_ROLE | SETTING_IMMUTABLE)
#define IS_ONE_BIT(x) ((x) != 0 && ((x) & ((x)-1)) == 0)

#define SETTING(kind_, field_, name_, alias_, section_, min_, max_, default_, unit_, flags_, \
		roles_, help_) \
	_Static_assert(IS_ONE_BIT((flags_)&CHANGE_FLAGS), name_ ": when does a change count?"); \
	_Static_assert(((roles_)&SETTING_ROLE_ALL) != 0, name_ ": which role acts on it?");
#include "bulkhead/base/settings.def"
#undef SETTING

#define SETTING(kind_, field_, name_, alias_, section_, min_, max_, default_, unit_, flags_, \
		roles_, help_) \
	[SETTING_ID_##field_] = { \
		.name = name_, \
		.alias = alias_, \
		.section = section_, \
		.kind = KIND_##kind_, \
		.offset = offsetof(struct settings, field_), \
		.size = sizeof(((struct settings *)0)->field_), \
		.min = min_, \
		.max = max_, \
		.default_text = default_, \
		.unit = unit_, \
		.flags = flags_, \
		.roles = roles_, \
		.help = help_, \
	},
const struct settings_row settings_rows[SETTINGS_COUNT] = {
#include "bulkhead/base/settings.def"
};
#undef SETTING

static bool same_name(const char *ours, const char *name, size_t len)
{
	/* Bit 5 is the case of a letter. Most names differ in their first. */
	return (ours[0] | 32) == (name[0] | 32) && strlen(ours) == len &&
	       strncasecmp(ours, name, len) == 0;
}

int settings_row_match(const struct settings_row *row, const char *name, size_t len)
{
	if (len == 0)
		return -1;
	if (same_name(row->name, name, len))
		return 0;
	return same_name(row->alias, name, len) ? 1 : -1;
}

size_t settings_name_len(const char *text)
{
	size_t n = 0;

	while (isalnum((unsigned char)text[n]) || text[n] == '-' || text[n] == '_')
		n++;
	return n;
}

int settings_lookup(const char *name, size_t len, int *which)
{
	for (int id = 0; id < SETTINGS_COUNT; id++) {
		int match = settings_row_match(&settings_rows[id], name, len);

		if (match >= 0) {
			*which = match;
			return id;
		}
	}
	return -1;
}

int settings_find(const char *name, size_t len)
{
	int which;

	return settings_lookup(name, len, &which);
}

static const struct settings_row *row_of(enum settings_id id)
{
	BH_ASSERT((unsigned)id < SETTINGS_COUNT);
	return &settings_rows[id];
}

const char *settings_name(enum settings_id id)
{
	return row_of(id)->name;
}

unsigned settings_flags(enum settings_id id)
{
	return row_of(id)->flags;
}

size_t settings_get(const struct settings *s, enum settings_id id, char dst[SETTINGS_VALUE_MAX])
{
	const struct settings_row *row = row_of(id);

	return settings_value_format(row, settings_field_const(s, row), dst);
}

bool settings_set_row(struct settings *s, enum settings_id id, const char *value,
		      char reason[SETTINGS_REASON_MAX])
{
	const struct settings_row *row = row_of(id);
	bool is_auto = (row->flags & SETTING_AUTO) && strcasecmp(value, "auto") == 0;

	if (!is_auto && !settings_value_parse(row, settings_field(s, row), value, reason))
		return false;
	s->is_auto[id] = is_auto;
	s->sources[id] |= s->reading;
	return true;
}

bool settings_set(struct settings *s, const char *name, const char *value,
		  char reason[SETTINGS_REASON_MAX])
{
	int id = settings_find(name, strlen(name));

	if (id < 0)
		return settings_refuse(reason, "unknown setting '%.64s'", name);
	return settings_set_row(s, (enum settings_id)id, value, reason);
}

bool settings_equal(const struct settings *a, const struct settings *b, enum settings_id id)
{
	char text_a[SETTINGS_VALUE_MAX], text_b[SETTINGS_VALUE_MAX];

	settings_get(a, id, text_a);
	settings_get(b, id, text_b);
	return strcmp(text_a, text_b) == 0;
}

int settings_diff(const struct settings *a, const struct settings *b, settings_diff_fn fn,
		  void *arg)
{
	int differences = 0;

	for (int id = 0; id < SETTINGS_COUNT; id++) {
		if (settings_equal(a, b, (enum settings_id)id))
			continue;
		differences++;
		if (fn)
			fn(arg, (enum settings_id)id);
	}
	return differences;
}

void settings_wipe(struct settings *s)
{
	explicit_bzero(s, sizeof(*s));
}
