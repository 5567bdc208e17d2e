/* CLIENT TRACKING, as far as it runs in shards: remembering with each key that is read who read
 * it, and passing messages on from one proxy to another.
 *
 * A command's keys are those that its arguments name. Of a script the commands count that it calls.
 */
#include <string.h>

#include "bulkhead/base/scratch.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/post.h"
#include "bulkhead/store/tracking.h"
#include "exec/exec-local.h"
#include "exec/exec.h"

enum {
	LONG_MESSAGE_BYTES = 16 << 10,
	KEY_SHIP_BYTES = 640, /* more than a message with one key takes, beside the key */
};

static struct key_ref *found; /* by find_keys() */

/* Each key is an argument. */
static int find_keys(const struct exec *x)
{
	static struct scratch memory;
	found = scratch_take(&memory, x->argc * sizeof(*found));
	return command_keys(x->cmd, x->argc, x->argv, found, x->argc);
}

static bool reads(const struct exec *x)
{
	if (x->is_aborted || x->is_foreign || x->needs_all)
		return false;
	return (x->cmd->flags & (CMD_READONLY | CMD_INTERNAL | CMD_SCRIPT)) == CMD_READONLY;
}

/* Another shard took part, and remembers its own keys. */
static void track_on(struct exec *x, unsigned shard, int n)
{
	static struct scratch memory; /* who runs out of something is left in the middle */
	struct arg *shipped = scratch_take(&memory, ((size_t)n + 2) * sizeof(*shipped));
	struct key k = { 0 };
	uint32_t argc = 0;
	shipped[argc++] = arg_of_text("shard_track");
	shipped[argc++] = (struct arg){ (const uint8_t *)&x->client_id, sizeof(x->client_id) };
	uint64_t bytes = 0;
	for (int i = 0; i < n; i++) {
		const struct arg *a = &x->argv[found[i].index];
		if (exec_owner(x, a->ptr, a->len) != shard)
			continue;
		key_init(&k, a->ptr, a->len);
		shipped[argc++] = *a;
		bytes += a->len + KEY_SHIP_BYTES;
	}
	/* The reply is made already, and stays. */
	if (!memory_allows(x->sh, 2 * bytes)) {
		for (uint32_t i = 2; i < argc; i++) {
			key_init(&k, shipped[i].ptr, shipped[i].len);
			tracking_refuse(x->sh, x->client_id, &k);
		}
		return;
	}
	(void)exec_ship(x, &k, COMMAND_shard_track, argc, shipped, NULL);
}

void exec_track_keys(struct exec *x)
{
	uint64_t others = 0;
	int n = reads(x) ? find_keys(x) : 0;
	for (int i = 0; i < n; i++) {
		struct key k;
		exec_key(x, found[i].index, &k);
		if (exec_is_own(x, &k))
			tracking_add(x->sh, x->client_id, &k);
		else
			others |= 1ull << partition_shard(k.partition, x->shards);
	}
	for (; others != 0 && !x->is_foreign && !x->is_aborted; others &= others - 1)
		track_on(x, (unsigned)__builtin_ctzll(others), n);
}

void run_shard_track(struct exec *x)
{
	uint64_t client;
	x->is_foreign |= x->argv[1].len != sizeof(client);
	if (x->is_foreign)
		return;
	memcpy(&client, x->argv[1].ptr, sizeof(client));
	for (uint32_t i = 2; i < x->argc; i++) {
		struct key k;
		exec_key(x, i, &k);
		tracking_add(x->sh, client, &k);
	}
	resp_write_ok(x->reply);
}

/* Answers whether the other client's proxy is there. */
void run_shard_forward(struct exec *x)
{
	const struct arg *a = &x->argv[1];
	struct message_forwarded head;
	x->is_foreign |= a->len < sizeof(head); /* of a proxy that breaks the rules */
	if (x->is_foreign)
		return;
	memcpy(&head, a->ptr, sizeof(head));
	uint64_t links = tracking_links_of(x->sh, head.to);
	if (links != 0 && a->len >= LONG_MESSAGE_BYTES && !memory_allows(x->sh, 2 * a->len)) {
		exec_error(x, ERR_OOM_NODE);
		return;
	}
	if (links != 0)
		post_add(x->sh, links, MESSAGE_FORWARDED, NULL, 0, a->ptr, a->len);
	resp_write_int(x->reply, links != 0);
}
