/* The walk of SSCAN, HSCAN and ZSCAN. */
#include "util/util.h"

#include <inttypes.h>
#include <stdio.h>

#include "bulkhead/resp/writer.h"
#include "bulkhead/store/memory.h"
#include "generic/generic.h"

enum {
	COUNT_DEFAULT = 10,
	STEPS_PER_COUNT = 10, /* buckets looked at, however few elements they hold */
	CURSOR_TEXT_MAX = 24,
};

bool collection_scan_takes(struct collection_scan *s, const void *name, uint64_t len)
{
	s->visited++;
	return s->pattern == NULL || glob_matches(&s->glob, name, len);
}

void collection_scan_put(struct collection_scan *s, const void *bytes, uint64_t len)
{
	s->found++;
	resp_write_bulk(&s->out, bytes, len);
}

static bool read_options(struct exec *x, struct collection_scan *s, const char *omit_option)
{
	for (uint32_t i = 3; i < x->argc; i++) {
		const struct arg *a = &x->argv[i];
		bool has_value = i + 1 < x->argc;
		if (has_value && exec_arg_is(a, "count")) {
			if (!exec_i64(x, ++i, NULL, &s->count))
				return false;
			if (s->count >= 1)
				continue;
		} else if (has_value && exec_arg_is(a, "match")) {
			s->pattern = &x->argv[++i];
			continue;
		} else if (omit_option != NULL && exec_arg_is(a, omit_option)) {
			s->no_values = true;
			continue;
		}
		exec_error(x, exec_arg_is(a, "novalues") ? ERR_NOVALUES : ERR_SYNTAX);
		return false;
	}
	return s->pattern == NULL || pattern_read(x, s->pattern, false, &s->glob);
}

/* Compressed fields may expand to more than the node's memory. COUNT is only a hint. */
static bool has_room(struct exec *x, const struct collection_scan *s)
{
	return s->out.len < MEMORY_LONG_REPLY_BYTES || x->copy_count > 0 ||
	       memory_allows_heap(x->sh, 4 * s->out.len);
}

static uint64_t walk(struct exec *x, const struct entry *e, uint64_t cursor,
		     collection_step_fn step, struct collection_scan *s)
{
	uint64_t wanted = (uint64_t)s->count;
	uint64_t steps =
		wanted < UINT64_MAX / STEPS_PER_COUNT ? wanted * STEPS_PER_COUNT : UINT64_MAX;
	do {
		cursor = step(e, cursor, s);
	} while (cursor != 0 && s->visited < wanted && --steps > 0 && has_room(x, s));
	return cursor;
}

void collection_scan(struct exec *x, const struct entry *e, uint64_t cursor,
		     collection_step_fn step, const char *omit_option)
{
	struct collection_scan s = { .count = COUNT_DEFAULT, .now_ms = shard_expiry_ms(x->sh) };
	char text[CURSOR_TEXT_MAX];
	buf_init(&s.out);
	/* As in Redis, options are not judged if there is nothing to scan. */
	if (e != NULL && !read_options(x, &s, omit_option))
		return;
	cursor = e != NULL ? scan_cursor_reverse(walk(x, e, scan_cursor_reverse(cursor), step, &s))
			   : 0;
	if (exec_may_reply(x, s.out.len)) {
		int len = snprintf(text, sizeof(text), "%" PRIu64, cursor);
		resp_write_array_head(x->reply, 2);
		resp_write_bulk(x->reply, text, (size_t)len);
		resp_write_array_head(x->reply, s.found);
		buf_append(x->reply, s.out.data, s.out.len);
	}
	glob_fini(&s.glob);
	buf_free(&s.out);
}
