#include "losses.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "bulkhead/base/log.h"

static void count_reason(struct losses *l, const char *why)
{
	unsigned i;

	for (i = 0; i < l->reason_count; i++) {
		if (strncmp(l->reasons[i].why, why, LOSSES_REASON_BYTES - 1) == 0)
			break;
	}
	if (i == LOSSES_REASONS_MAX)
		i = LOSSES_REASONS_MAX - 1;
	if (i == l->reason_count) {
		snprintf(l->reasons[i].why, LOSSES_REASON_BYTES, "%s",
			 i == LOSSES_REASONS_MAX - 1 ? "other reasons" : why);
		l->reason_count++;
	}
	l->reasons[i].count++;
}

void losses_add(struct losses *l, const char *what, const char *why)
{
	count_reason(l, why);
	if (++l->count <= LOSSES_LINES_MAX)
		fprintf(stderr, "not imported: %s: %s\n", what, why);
	if (l->count == LOSSES_LINES_MAX)
		fprintf(stderr, "not imported: further items are only counted\n");
}

void losses_add_named(struct losses *l, const char *what, const char *why)
{
	if (l->count >= LOSSES_LINES_MAX)
		fprintf(stderr, "not imported: %s: %s\n", what, why);
	losses_add(l, what, why);
}

void losses_print(const struct losses *l)
{
	for (unsigned i = 0; i < l->reason_count; i++)
		fprintf(stderr, "  %" PRIu64 " not imported: %s\n", l->reasons[i].count,
			l->reasons[i].why);
}

char *losses_quote(char *out, size_t out_size, const void *bytes, size_t n, size_t max)
{
	const unsigned char *p = bytes;
	size_t at = 0;

	if (log_hides_user_data) {
		snprintf(out, out_size, LOG_HIDDEN);
		return out;
	}
	for (size_t i = 0; i < n && i < max && at + 8 < out_size; i++) {
		if (isprint(p[i]) && p[i] != '\\')
			out[at++] = (char)p[i];
		else
			at += (size_t)snprintf(out + at, out_size - at, "\\x%02x", p[i]);
	}
	snprintf(out + at, out_size - at, "%s", n > max ? "..." : "");
	return out;
}
