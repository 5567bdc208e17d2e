/* The text of INFO, written by proxies for clients and by workers for scripts. Never blocks. */
#ifndef BULKHEAD_INFO_INFO_H
#define BULKHEAD_INFO_INFO_H

#include "bulkhead/base/buf.h"
#include "bulkhead/info/figures.h"

struct arg;

/* What a section is written from. */
struct info {
	struct buf *out;
	const struct node_view *node;
	const struct totals *t;
	const struct figures *figures; /* of the node */
	enum info_section section;
};

/* Appends the fields of a section that only the calling process knows. */
typedef void (*info_extend_fn)(const struct info *info);

/* Call it once, before entering the sandbox. */
void info_init(void);
/* Writes the sections that the command `argv` names to the empty `out`. `extend` may be NULL. */
void info_write(const struct node_view *node, uint32_t argc, const struct arg *argv,
		info_extend_fn extend, struct buf *out);

enum { INFO_HUMAN_MAX = 32, INFO_VALUE_MAX = 1024 };
/* "512B", "1.50K", "3.00M" … as Redis prints sizes for people. */
const char *info_human(char dst[INFO_HUMAN_MAX], uint64_t bytes);
/* In decimal, and several times faster than buf_printf(). */
void info_append_unsigned(struct buf *out, uint64_t v);
/* The microseconds that `p` percent of the calls did not exceed: the upper end of their bucket. 0:
 * there were no calls. */
uint64_t info_percentile(const uint64_t buckets[LATENCY_BUCKETS], double p);

/* "name:value\r\n" with a printf format for the value. */
void info_line(const struct info *info, const char *name, const char *fmt, ...)
	__attribute__((format(printf, 3, 4)));
void info_number(const struct info *info, const char *name, uint64_t v);

#endif
