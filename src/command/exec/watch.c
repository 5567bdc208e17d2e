/* WATCH on one shard: requests of proxies, whose first argument is the client (struct
 * watcher_id). */
#include <string.h>

#include "bulkhead/resp/writer.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/watch.h"
#include "exec/exec-local.h"
#include "exec/handlers.h"
#include "exec/watch_id.h"

bool watch_read_id(struct exec *x, struct watcher_id *ret)
{
	x->is_foreign |= x->argv[1].len != sizeof(*ret); /* of a proxy that breaks the rules */
	if (x->is_foreign)
		return false;
	memcpy(ret, x->argv[1].ptr, sizeof(*ret));
	return true;
}

/* A client may always watch a few keys, so that it can delete them safely on a full node. */
static bool has_room(struct exec *x, const struct watcher_id *id)
{
	enum { FEW_BYTES = 8 << 10 };
	uint64_t bytes = 0;
	for (uint32_t i = 2; i < x->argc; i++)
		bytes += WATCH_KEY_OVERHEAD + x->argv[i].len;
	return watch_bytes(x->sh, id) + bytes <= FEW_BYTES || memory_allows_keeping(x->sh, bytes);
}

/* Answers how many keys it did not watch before. */
void run_shard_watch(struct exec *x)
{
	struct watcher_id id;
	int64_t added = 0;
	if (!watch_read_id(x, &id))
		return;
	if (!has_room(x, &id)) {
		exec_error(x, ERR_OOM_NODE);
		return;
	}
	for (uint32_t i = 2; i < x->argc; i++) {
		struct key k;
		exec_key(x, i, &k);
		added += watch_add(x->sh, &id, x->db, &k);
	}
	resp_write_int(x->reply, added);
}

void run_shard_watched(struct exec *x)
{
	struct watcher_id id;
	if (watch_read_id(x, &id))
		resp_write_int(x->reply, watch_look(x->sh, &id));
}

void run_shard_unwatch(struct exec *x)
{
	struct watcher_id id;
	if (!watch_read_id(x, &id))
		return;
	watch_remove(x->sh, &id);
	resp_write_ok(x->reply);
}
