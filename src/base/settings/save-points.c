/* The value of `save`: pairs of seconds and changes. */
#include <string.h>

#include "bulkhead/base/num.h"
#include "settings-local.h"

/* The next word of *text, which then begins behind it. False: there is none, or it is no number. */
static bool next_number(const char **text, uint64_t *ret)
{
	const char *word = *text + strspn(*text, " ");
	size_t len = strcspn(word, " ");

	*text = word + len;
	return num_parse_u64(word, len, ret);
}

int settings_save_points(const char *text, struct settings_save_point ret[SETTINGS_SAVE_POINTS_MAX])
{
	int n = 0;

	while (text[strspn(text, " ")] != '\0') {
		if (n == SETTINGS_SAVE_POINTS_MAX || !next_number(&text, &ret[n].seconds) ||
		    ret[n].seconds == 0 || !next_number(&text, &ret[n].changes))
			return -1;
		n++;
	}
	return n;
}

const char *settings_save_schedule(const struct settings *s)
{
	if (strcmp(s->save, SAVE_WITHOUT_WAL) != 0)
		return s->save;
	return s->appendonly ? "" : REDIS_SAVE_POINTS;
}

bool settings_save_is_due(const struct settings *s, uint64_t changes, uint64_t seconds)
{
	struct settings_save_point points[SETTINGS_SAVE_POINTS_MAX];
	int n = settings_save_points(settings_save_schedule(s), points);

	for (int i = 0; i < n; i++) {
		if (changes >= points[i].changes && seconds >= points[i].seconds)
			return true;
	}
	return false;
}

bool settings_has_save_points(const struct settings *s)
{
	return settings_save_is_due(s, UINT64_MAX, UINT64_MAX);
}
