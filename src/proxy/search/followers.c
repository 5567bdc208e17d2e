/* A follower is only a guess. The connection still runs each command in its turn and with all
 * checks, and then finds the reply here instead of asking for it. So a handover, a pause or a
 * changed user needs nothing from this file.
 *
 * Invariant: a reply goes only to the command for which it was made. That had arrived before the
 * search in front of it was sent, and was answered from the same state of the index. */
#include "search/search.h"

#include <sys/param.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/command/arg.h"
#include "bulkhead/command/fingerprint.h"
#include "bulkhead/crdt/wire.h"
#include "bulkhead/resp/length.h"
#include "reply/reply.h"
#include "routing/routing.h"

enum { FOLLOWERS_MAX = 32, INPUT_BYTES_MAX = 16 << 10, ARGUMENTS_MAX = 64 };

struct batch {
	struct list link;
	uint64_t client_id, command; /* the latter as in total_commands */
	struct buf reply_bytes;
	struct wire payloads, replies; /* those that are left */
	uint8_t payload_bytes[];
};

static struct list batches = { &batches, &batches };
/* Twice as many as were last answered, since slow or large searches get no reply this way. */
static unsigned wanted_count = FOLLOWERS_MAX;

void followers_find(struct buf *out, const struct client *c, struct arg index,
		    search_encode_fn *encode)
{
	const struct command *cmd = &command_table[COMMAND_ft_search];
	const size_t at = c->in_at + c->parser.consumed;
	if (c->parser.big_count > 0 || at >= c->in.len)
		return;
	struct arg rest = { (const uint8_t *)c->in.data + at,
			    (uint32_t)MIN(c->in.len - at, INPUT_BYTES_MAX) };
	struct arg argv[ARGUMENTS_MAX];
	const size_t most = out->len + 2 * INPUT_BYTES_MAX;
	for (unsigned i = 0; i < wanted_count && out->len < most; i++) {
		uint32_t argc;
		if (!resp_take_length(&rest, '*', &argc) || argc > ARGUMENTS_MAX || argc < 3 ||
		    !resp_take_bulks(&rest, argc, argv) || !arg_is(&argv[0], cmd->name) ||
		    argv[1].len != index.len || memcmp(argv[1].ptr, index.ptr, index.len) != 0 ||
		    (proxy.quarantine_count > 0 &&
		     is_in_quarantine(command_fingerprint(cmd, argc, argv))))
			return;
		const size_t begin = wire_begin_section(out);
		encode(out, c, cmd, argc, argv);
		wire_end_section(out, begin);
	}
}

void followers_keep(const struct client *c, struct arg payloads, struct buf *replies)
{
	unsigned count = 0;
	for (struct wire in = wire_of(slice_of_buf(replies)); in.left > 0 && !in.is_bad; count++)
		(void)wire_section(&in);
	wanted_count = MIN(2 * count + 1, FOLLOWERS_MAX);
	if (count == 0)
		return;
	struct batch *b = mem_alloc(sizeof(*b) + payloads.len);
	*b = (struct batch){ .client_id = c->public_id,
			     .command = c->total_commands,
			     .reply_bytes = *replies,
			     .payloads = wire_of((struct slice){ b->payload_bytes, payloads.len }),
			     .replies = wire_of(slice_of_buf(replies)) };
	memcpy(b->payload_bytes, payloads.ptr, payloads.len);
	buf_init(replies);
	list_append(&batches, &b->link);
}

static void destroy(struct batch *b)
{
	list_remove(&b->link);
	buf_free(&b->reply_bytes);
	mem_free(b);
}

bool followers_answer(struct client *c, struct arg payload)
{
	list_each (it, &batches) {
		struct batch *b = list_container(it, struct batch, link);
		if (b->client_id != c->public_id)
			continue;
		const struct slice reply = wire_section(&b->replies);
		const bool is_meant = b->command++ == c->total_commands &&
				      slice_equals(wire_section(&b->payloads),
						   (struct slice){ payload.ptr, payload.len });
		if (is_meant) {
			buf_append(client_reply(c), reply.ptr, reply.len);
			client_reply_end(c);
		}
		if (!is_meant || b->replies.left == 0)
			destroy(b);
		return is_meant;
	}
	return false;
}

void followers_forget(void)
{
	list_each_safe (it, &batches)
		destroy(list_container(it, struct batch, link));
}
