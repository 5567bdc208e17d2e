/* A lookup in a large shard costs a chain of cache misses. When a client has pipelined several
 * direct reads, their keys are prefetched together, so that the misses overlap.
 *
 * The input is only parsed here, never consumed or changed, and no result of a lookup is kept: a
 * wrong guess, such as a command that ACLs reject, costs only time.
 */
#include "direct/lookahead.h"

#include "direct/answer.h"

static struct {
	struct read_lookup lookups[READ_PREFETCH_MAX];
	unsigned next, count;
} window;

void lookahead_reset(void)
{
	window.next = window.count = 0;
}

static void prepare(struct read_lookup *lookup, const void *key, size_t len)
{
	key_init(&lookup->key, key, len);
	lookup->shard = partition_shard(lookup->key.partition, proxy.shard_count);
	const struct shard_link *l = &proxy.shards[lookup->shard];
	lookup->view = l->state == SHARD_UP ? &l->view : NULL;
}

static bool is_single_key_read(const struct resp_parser *p)
{
	bool is_unknown = false;
	if (p->argc < 2 || p->argv[1].len >= REQUEST_INLINE_MAX)
		return false;
	const struct arg name = { (const uint8_t *)p->argv[0].ptr, (uint32_t)p->argv[0].len };
	const struct command *cmd = command_find(1, &name, &is_unknown);
	return cmd && answer_kind_of(cmd) && (cmd->last_key == 1 || p->argc == 2);
}

/* Adds the keys of the single-key reads that follow the running command. */
static void extend_window(const struct client *c)
{
	enum { SCAN_BYTES_MAX = 4096 };
	static const struct resp_limits limits = { .max_bulk_bytes = SCAN_BYTES_MAX,
						   .max_args = 16,
						   .big_arg_bytes = SIZE_MAX };
	static struct resp_parser parser;
	size_t at = c->in_at + c->parser.consumed;
	size_t end = c->in.len < at + SCAN_BYTES_MAX ? c->in.len : at + SCAN_BYTES_MAX;
	/* The parser would unquote an inline command in place. */
	while (window.count < READ_PREFETCH_MAX && at < end && c->in.data[at] == '*') {
		if (!parser.limits)
			resp_parser_init(&parser, &limits);
		if (resp_parse(&parser, c->in.data + at, end - at) != RESP_COMMAND) {
			resp_parser_fini(&parser);
			parser.limits = NULL;
			return;
		}
		if (!is_single_key_read(&parser))
			return;
		prepare(&window.lookups[window.count++], parser.argv[1].ptr, parser.argv[1].len);
		at += parser.consumed;
	}
}

static bool is_next_in_window(const struct arg *key)
{
	return window.next < window.count && window.lookups[window.next].key.ptr == key->ptr;
}

void lookahead_keys(const struct client *c, const struct arg *keys, unsigned count,
		    struct read_lookup *ret)
{
	if (count > 1) {
		for (unsigned i = 0; i < count; i++)
			prepare(&ret[i], keys[i].ptr, keys[i].len);
		arena_read_prefetch(ret, count, c->db);
		return;
	}
	if (!is_next_in_window(keys)) {
		prepare(&window.lookups[0], keys->ptr, keys->len);
		window.next = 0;
		window.count = 1;
		extend_window(c);
		if (window.count > 1)
			arena_read_prefetch(window.lookups, window.count, c->db);
	}
	*ret = window.lookups[window.next++];
}
