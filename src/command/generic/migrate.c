/* One shard's part of MIGRATE; see bulkhead/command/migrate.h. An entry's stamp tells whether its
 * key has been changed: every write gives it a new one, and none comes twice. */
#include "bulkhead/command/migrate.h"

#include <string.h>

#include "bulkhead/resp/writer.h"
#include "bulkhead/store/watch.h"
#include "exec/exec.h"
#include "generic/generic.h"

void run_shard_migrate_look(struct exec *x)
{
	struct watcher_id who;
	if (!watch_read_id(x, &who))
		return;
	resp_write_array_head(x->reply, x->argc - 2);
	for (uint32_t i = 2; i < x->argc; i++) {
		struct key k;
		bool is_new;
		exec_key(x, i, &k);
		const struct entry *e = exec_lookup(x, &k);
		if (!watch_claim(x->sh, &who, x->db, &k, &is_new))
			resp_write_simple(x->reply, "BUSY");
		else if (e || !is_new)
			resp_write_int(x->reply, e ? (int64_t)e->stamp : 0);
		else
			resp_write_nil(x->reply, x->resp);
	}
}

static void write_restore(struct exec *x, const struct key *k, const struct entry *e, bool replaces)
{
	uint64_t expire_ms = entry_expire(e), now_ms = x->sh->now_ms;
	int64_t ttl_ms = 0;
	if (expire_ms != 0)
		ttl_ms = expire_ms > now_ms ? (int64_t)(expire_ms - now_ms) : 1;
	resp_write_array_head(x->reply, replaces ? 5 : 4);
	resp_write_bulk_str(x->reply, "RESTORE");
	resp_write_bulk(x->reply, k->ptr, k->len);
	resp_write_bulk_int(x->reply, ttl_ms);
	dump_write(x->reply, e);
	if (replaces)
		resp_write_bulk_str(x->reply, "REPLACE");
}

void run_shard_migrate_get(struct exec *x)
{
	uint8_t how = x->argv[1].len == 1 ? x->argv[1].ptr[0] : 0;
	resp_write_array_head(x->reply, x->argc - 2);
	for (uint32_t i = 2; i < x->argc; i++) {
		struct key k;
		exec_key(x, i, &k);
		const struct entry *e = exec_peek(x, &k);
		if (e && !dump_may_reply(x, e))
			return;
		if (e) {
			write_restore(x, &k, e, how != MIGRATE_NEW);
		} else if (how == MIGRATE_AGAIN) {
			resp_write_array_head(x->reply, 2);
			resp_write_bulk_str(x->reply, "DEL");
			resp_write_bulk(x->reply, k.ptr, k.len);
		} else {
			resp_write_array_head(x->reply, 1);
			resp_write_bulk_str(x->reply, "PING");
		}
	}
}

void run_shard_migrate_remove(struct exec *x)
{
	resp_write_array_head(x->reply, (x->argc - 1) / 2);
	for (uint32_t i = 1; i + 1 < x->argc; i += 2) {
		const struct arg *since = &x->argv[i + 1];
		struct key k;
		uint64_t stamp;
		exec_key(x, i, &k);
		struct entry *e = exec_lookup_write(x, &k);
		bool is_same = e && since->len == sizeof(stamp);
		if (is_same) {
			memcpy(&stamp, since->ptr, sizeof(stamp));
			is_same = e->stamp == stamp;
		}
		if (is_same)
			mut_key_remove(x->sh, x->db, &k, e, REMOVE_DELETED);
		resp_write_int(x->reply, is_same);
	}
}
