/* SCAN: the partitions in order, and so the shards one after the other.
 *
 * The proxy sends the command to the shard that owns the cursor's partition (generic.h), or to
 * a later one if the shards in between are empty. Most calls use up their COUNT there. A call that
 * reaches the end of the shard first is retried as a cross-shard command, whose coordinator reads
 * the other shards' tables. That happens at most once per shard in a whole iteration.
 */
#include <inttypes.h>
#include <stdio.h>

#include "bulkhead/command/arg.h"
#include "bulkhead/command/scan.h"
#include "bulkhead/resp/writer.h"
#include "exec/exec.h"
#include "generic/generic.h"
#include "util/util.h"

enum {
	COUNT_DEFAULT = 10,
	STEPS_PER_COUNT = 10, /* buckets looked at, however few keys they hold */
	/* Clients keep cursors in 32-bit integers, whose last four bits hold the mark. */
	MARK_SHIFT = 27,
	MARKS = 15,
};

struct scan {
	struct exec *x;
	struct glob pattern;
	bool has_pattern, has_type;
	unsigned type; /* TYPE__COUNT: none has that name */
	int64_t count;
	/* of this call */
	int64_t visited, steps;
	struct buf keys; /* bulk strings */
	size_t found;
};

bool exec_cursor(struct exec *x, uint32_t arg, uint64_t *ret)
{
	const struct arg *a = &x->argv[arg];
	uint64_t v = 0;
	uint32_t i = a->len > 0 && (a->ptr[0] == '-' || a->ptr[0] == '+');
	bool is_negative = i > 0 && a->ptr[0] == '-', ok = i < a->len;
	for (; ok && i < a->len; i++) {
		unsigned digit = (unsigned)a->ptr[i] - '0';
		ok = digit <= 9 && !__builtin_mul_overflow(v, 10, &v) &&
		     !__builtin_add_overflow(v, digit, &v);
	}
	if (!ok || (is_negative && v != 0)) {
		exec_error(x, "ERR invalid cursor");
		return false;
	}
	*ret = v;
	return true;
}

static bool read_pattern(struct scan *s, const struct arg *a)
{
	glob_fini(&s->pattern);
	s->has_pattern = !exec_arg_is(a, "*");
	return pattern_read(s->x, a, false, &s->pattern);
}

/* A type that does not exist matches nothing, which is what Redis answers. */
static void read_type(struct scan *s, const struct arg *a)
{
	s->type = 0;
	while (s->type < TYPE__COUNT && !arg_is(a, value_type_name(s->type)))
		s->type++;
	s->has_type = true;
}

static bool read_options(struct exec *x, struct scan *s)
{
	for (uint32_t i = 2; i < x->argc; i += 2) {
		bool has_value = i + 1 < x->argc;
		if (has_value && exec_arg_is(&x->argv[i], "count")) {
			if (!exec_i64(x, i + 1, NULL, &s->count))
				return false;
			if (s->count >= 1)
				continue;
		} else if (has_value && exec_arg_is(&x->argv[i], "match")) {
			if (!read_pattern(s, &x->argv[i + 1]))
				return false;
			continue;
		} else if (has_value && exec_arg_is(&x->argv[i], "type")) {
			read_type(s, &x->argv[i + 1]);
			continue;
		}
		exec_error(x, exec_arg_is(&x->argv[i], "novalues") ? ERR_NOVALUES : ERR_SYNTAX);
		return false;
	}
	return true;
}

static void visit(struct entry *e, void *arg)
{
	struct scan *s = arg;
	uint32_t len;
	const uint8_t *key = entry_key(e, &len);
	s->visited++;
	if (exec_walk_skips(s->x, e))
		return;
	if (s->has_pattern && !glob_matches(&s->pattern, key, len))
		return;
	if (s->has_type && entry_type(e) != s->type)
		return;
	if (s->x->is_error || !exec_may_reply(s->x, s->keys.len + len))
		return;
	resp_write_bulk(&s->keys, key, len);
	s->found++;
}

/* A call ends only at a bucket whose cursor fits below the mark. That is every bucket of a table
 * with up to 2^19, and every 64th for 100 million keys under one hash tag. */
static bool may_step(const struct scan *s, uint64_t cursor)
{
	if (s->visited < s->count && s->steps / STEPS_PER_COUNT < s->count)
		return true;
	return scan_cursor_encode(cursor) >> MARK_SHIFT != 0;
}

static uint64_t shard_begin(const struct exec *x, unsigned index)
{
	return (uint64_t)partition_first(index, x->shards) << DICT_CURSOR_BITS;
}

/* Visits keys from `cursor`, one of keyspace_scan(), and returns where to go on. */
static uint64_t walk(struct scan *s, uint64_t cursor)
{
	struct exec *x = s->x;
	const struct key_scope *scope = scope_current();
	if (!x->home && !x->in_script && cursor < shard_begin(x, x->sh->index))
		cursor = shard_begin(x, x->sh->index); /* the proxy has skipped empty shards */
	while (cursor >> DICT_CURSOR_BITS < BH_PARTITIONS && !x->is_error && may_step(s, cursor)) {
		unsigned index = partition_shard((unsigned)(cursor >> DICT_CURSOR_BITS), x->shards);
		const struct shard *sh = exec_participant(x, index);
		if (!sh) {
			x->needs_all = true;
			break;
		}
		unsigned last = partition_first(index + 1, x->shards) - 1;
		cursor = scope_scan(scope, sh, x->db, cursor, last, visit, s);
		s->steps += cursor < shard_begin(x, index + 1); /* empty shards are free */
	}
	return cursor;
}

static void reply_found(struct exec *x, const struct scan *s, uint64_t cursor)
{
	char text[24];
	int len = snprintf(text, sizeof(text), "%" PRIu64, cursor);
	resp_write_array_head(x->reply, 2);
	resp_write_bulk(x->reply, text, (size_t)len);
	resp_write_array_head(x->reply, s->found);
	buf_append(x->reply, s->keys.data, s->keys.len);
}

/* ---- after a change of the placement rule ---- */

/* Keys have moved to partitions that a running iteration has passed, so it must begin again. Later
 * cursors therefore have a mark. */
static uint64_t mark; /* 0: cursors have none */

void scan_set_rule_changes(uint32_t changes)
{
	mark = changes == 0 ? 0 : (uint64_t)(MARKS - (changes - 1) % MARKS) << MARK_SHIFT;
}

/* Takes a client's cursor, and returns its next one. */
static uint64_t advance(struct scan *s, uint64_t cursor)
{
	if (mark != 0 && cursor != 0 && cursor >> MARK_SHIFT != mark >> MARK_SHIFT)
		return mark;
	cursor = scan_cursor_encode(walk(s, scan_cursor_decode(cursor & ~mark)));
	return cursor != 0 ? cursor | mark : 0;
}

void run_scan(struct exec *x)
{
	struct scan s = { .x = x, .count = COUNT_DEFAULT };
	uint64_t cursor;
	buf_init(&s.keys);
	exec_catch_up(x);
	if (!x->is_aborted && exec_cursor(x, 1, &cursor) && read_options(x, &s)) {
		cursor = advance(&s, cursor);
		if (!x->is_error)
			reply_found(x, &s, cursor);
	}
	glob_fini(&s.pattern);
	buf_free(&s.keys);
	exec_walk_end(x);
}
