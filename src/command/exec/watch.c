/* WATCH on one shard: requests of proxies, whose first argument is the client (struct
 * watcher_id). */
#include <string.h>

#include "bulkhead/resp/writer.h"
#include "bulkhead/store/memory.h"
#include "exec/exec-local.h"
#include "exec/exec.h"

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

/* A joint member of a group, which is the first WATCH of its watcher. Returns true if the key is
 * new, without waiting for its shard. */
static bool watch_elsewhere(struct exec *x, uint32_t index, const struct key *k)
{
	const struct arg argv[] = { x->argv[0], x->argv[1], x->argv[index] };
	uint32_t first = 2;
	while (x->argv[first].len != k->len || memcmp(x->argv[first].ptr, k->ptr, k->len) != 0)
		first++;
	return exec_ship(x, k, COMMAND_shard_watch, 3, argv, NULL) && first == index;
}

/* Answers how many keys it did not watch before. */
void run_shard_watch(struct exec *x)
{
	const uint32_t generation = x->sh->page->generation;
	struct early_watch w = { .at_ms = x->sh->now_ms, .generation = generation };
	int64_t added = 0;
	if (x->argv[1].len == sizeof(w))
		memcpy(&w, x->argv[1].ptr, sizeof(w));
	else if (!watch_read_id(x, &w.id))
		return;
	if (!has_room(x, &w.id)) {
		exec_error(x, ERR_OOM_NODE);
		return;
	}
	x->ends_run = watch_is_committed(x->sh, &w.id);
	/* The key may have changed since an earlier worker rested. Without a watch, EXEC fails. */
	for (uint32_t i = 2; i < x->argc && !x->is_aborted && w.generation == generation; i++) {
		struct key k;
		exec_key(x, i, &k);
		added += !x->home || exec_is_own(x, &k)
				 ? watch_add(x->sh, &w.id, x->db, &k, w.at_ms)
				 : watch_elsewhere(x, i, &k);
	}
	if (!x->is_aborted)
		resp_write_int(x->reply, added);
}

static void check_guess(struct exec *x)
{
	struct watch_guess guess;
	memcpy(&guess, x->argv[1].ptr, sizeof(guess));
	if (watch_look(x->sh, &guess.id) == guess.count)
		resp_write_ok(x->reply);
	else
		exec_error(x, "ERR a watched key has changed");
}

void run_shard_watched(struct exec *x)
{
	struct watcher_id id;
	if (x->argv[1].len == sizeof(struct watch_guess))
		check_guess(x);
	else if (watch_read_id(x, &id))
		resp_write_int(x->reply, watch_look(x->sh, &id));
}

void run_shard_unwatch(struct exec *x)
{
	struct watcher_id id;
	if (!watch_read_id(x, &id))
		return;
	x->ends_run = watch_is_committed(x->sh, &id);
	watch_remove(x->sh, &id);
	resp_write_ok(x->reply);
}
