/* The chart of LATENCY GRAPH: a column per sample, its age below. */
#include <stdio.h>
#include <string.h>

#include "bulkhead/base/buf.h"
#include "commands.h"
#include "stats/stats.h"

enum { ROWS = 4, STEPS_PER_ROW = 3, COLUMNS = 80, LABEL_MAX = 8 };

/* "7s", "12m", "3h", "2d". */
static void label(char dst[LABEL_MAX], uint64_t seconds)
{
	static const struct {
		uint64_t seconds;
		char letter;
	} units[] = { { 86400, 'd' }, { 3600, 'h' }, { 60, 'm' }, { 1, 's' } };
	unsigned u = 0;
	while (u < 3 && seconds < units[u].seconds)
		u++;
	uint64_t n = seconds / units[u].seconds;
	snprintf(dst, LABEL_MAX, "%u%c", n < 99999 ? (unsigned)n : 99999u, units[u].letter);
}

/* How high a column is, in steps from 1 up. */
static unsigned height(uint64_t ms, uint64_t low, uint64_t high)
{
	const uint64_t steps = ROWS * STEPS_PER_ROW - 1;
	return 1 + (high > low ? (unsigned)((ms - low) * steps / (high - low)) : 0);
}

static char cell(unsigned column_height, unsigned row_from_bottom)
{
	static const char marks[STEPS_PER_ROW + 1] = " _o#";
	unsigned below = row_from_bottom * STEPS_PER_ROW;
	if (column_height <= below)
		return ' ';
	unsigned steps = column_height - below;
	return steps < STEPS_PER_ROW                    ? marks[steps]
	       : column_height == below + STEPS_PER_ROW ? '#'
							: '|';
}

void latency_graph(const char *event, const struct latency_series *s, uint64_t now_s,
		   struct buf *out)
{
	uint32_t first = s->count > COLUMNS ? s->count - COLUMNS : 0;
	uint64_t low = UINT64_MAX, high = 0;
	char labels[COLUMNS][LABEL_MAX];
	size_t deepest = 0;
	for (uint32_t i = first; i < s->count; i++) {
		uint64_t ms = s->sample[i].ms, at = s->sample[i].second;
		low = ms < low ? ms : low;
		high = ms > high ? ms : high;
		label(labels[i - first], now_s > at ? now_s - at : 0);
		size_t n = strlen(labels[i - first]);
		deepest = n > deepest ? n : deepest;
	}
	buf_printf(out, "%s - high %llu ms, low %llu ms (all time high %llu ms)\n", event,
		   (unsigned long long)high, (unsigned long long)low,
		   (unsigned long long)s->max_ms);
	for (unsigned i = 0; i < COLUMNS; i++)
		buf_append(out, "-", 1);
	buf_append(out, "\n", 1);
	for (unsigned row = ROWS; row-- > 0;) {
		for (uint32_t i = first; i < s->count; i++) {
			char mark = cell(height(s->sample[i].ms, low, high), row);
			buf_append(out, &mark, 1);
		}
		buf_append(out, "\n", 1);
	}
	buf_append(out, "\n", 1);
	for (size_t k = 0; k < deepest; k++) {
		for (uint32_t i = first; i < s->count; i++) {
			const char *text = labels[i - first];
			buf_append(out, k < strlen(text) ? &text[k] : " ", 1);
		}
		buf_append(out, "\n", 1);
	}
}
