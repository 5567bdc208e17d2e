/* CRDT.CONFLICTS, from the conflict logs in the shardpages, and CRDT.IMPORT (ipc/import.h). No
 * worker is asked. */
#include "commands/commands.h"

#include <stdlib.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/ipc/import.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/entry.h"
#include "control/outbox.h"
#include "control/relay.h"
#include "multi/transaction.h"
#include "reply/reply.h"
#include "routing/routing.h"

enum { DEFAULT_COUNT = 10, FIELDS = 9 };

static const char *const outcomes[CONFLICT_OUTCOME__COUNT] = {
	[CONFLICT_LATER_WRITE] = "later-write-won",
	[CONFLICT_WRITE_KEPT] = "write-beat-removal",
	[CONFLICT_CHANGE_LOST] = "removal-beat-change",
	[CONFLICT_BOTH_REMOVED] = "removed-twice",
	[CONFLICT_TYPE_ORDER] = "type-won",
	[CONFLICT_INCREMENT_LOST] = "increment-lost",
	[CONFLICT_ORDER_LOST] = "order-unknown",
};

struct found {
	struct conflict_entry conflict;
	size_t order; /* within a shard, the newest first */
};

/* Returns false if the worker is writing the slot. */
static bool read_slot(const struct conflict_slot *slot, struct conflict_entry *ret)
{
	uint64_t version = atomic_load(&slot->version);
	*ret = slot->conflict;
	atomic_thread_fence(memory_order_acquire);
	return version % 2 == 0 && atomic_load(&slot->version) == version && ret->count > 0 &&
	       ret->type < TYPE__COUNT && ret->outcome < CONFLICT_OUTCOME__COUNT;
}

static struct arg key_of(const struct conflict_entry *c)
{
	return (struct arg){ .ptr = c->key,
			     .len = c->key_len < sizeof(c->key) ? c->key_len : sizeof(c->key) };
}

/* No pattern can be checked against a truncated name. */
static bool may_see(const struct client *c, const struct conflict_entry *conflict)
{
	const struct arg key = key_of(conflict);
	return acl_may_read_key(&c->user->rights, key.len == conflict->key_len ? &key : NULL);
}

static int newest_first(const void *a, const void *b)
{
	const struct found *x = a, *y = b;
	if (x->conflict.time_ms != y->conflict.time_ms)
		return x->conflict.time_ms > y->conflict.time_ms ? -1 : 1;
	return x->order < y->order ? -1 : 1;
}

static size_t collect(const struct client *c, struct found *found)
{
	size_t count = 0;
	for (unsigned s = 0; s < proxy.shard_count; s++) {
		const struct conflict_log *log = &proxy.shards[s].page->conflict_log;
		uint64_t end = atomic_load(&log->count);
		for (uint64_t age = 1; age <= end && age <= CONFLICT_LOG_ENTRIES; age++) {
			struct conflict_entry *conflict = &found[count].conflict;
			found[count].order = count;
			count += read_slot(&log->slot[(end - age) % CONFLICT_LOG_ENTRIES],
					   conflict) &&
				 may_see(c, conflict);
		}
	}
	qsort(found, count, sizeof(*found), newest_first);
	return count;
}

static void write_number(struct buf *out, const char *name, uint64_t value)
{
	resp_write_bulk_str(out, name);
	resp_write_int(out, (int64_t)value);
}

static void write_node(struct buf *out, int resp, const char *name, unsigned node_id)
{
	resp_write_bulk_str(out, name);
	if (node_id != 0)
		resp_write_int(out, node_id);
	else
		resp_write_nil(out, resp);
}

static void write_conflict(struct buf *out, int resp, const struct conflict_entry *c)
{
	const struct arg key = key_of(c);
	resp_write_map_head(out, resp, FIELDS);
	resp_write_bulk_str(out, "key");
	resp_write_bulk(out, key.ptr, key.len);
	write_number(out, "key-length", c->key_len);
	write_number(out, "db", c->db);
	resp_write_bulk_str(out, "type");
	resp_write_bulk_str(out, value_type_name(c->type));
	write_number(out, "time", c->time_ms);
	resp_write_bulk_str(out, "outcome");
	resp_write_bulk_str(out, outcomes[c->outcome]);
	write_node(out, resp, "winner", c->winner);
	write_node(out, resp, "loser", c->loser);
	write_number(out, "count", c->count);
}

void proxy_crdt_conflicts(struct client *c, uint32_t argc, const struct arg *argv)
{
	int64_t wanted = DEFAULT_COUNT;
	if (argc > 2) {
		client_error(c, "ERR wrong number of arguments for 'crdt.conflicts' command");
		return;
	}
	if (argc == 2 && !arg_int(&argv[1], -1, INT64_MAX, &wanted)) {
		client_error(c, "ERR count should be greater than or equal to -1");
		return;
	}
	struct found *found = mem_alloc(sizeof(*found) * CONFLICT_LOG_ENTRIES * proxy.shard_count);
	size_t count = collect(c, found);
	count = wanted >= 0 && (uint64_t)wanted < count ? (size_t)wanted : count;
	struct buf *out = client_reply(c);
	resp_write_array_head(out, count);
	for (size_t i = 0; i < count; i++)
		write_conflict(out, c->resp, &found[i].conflict);
	client_reply_end(c);
	mem_free(found);
}

void proxy_crdt_import(struct client *c, uint32_t argc, const struct arg *argv)
{
	struct import_lease_request request = { .action = IMPORT_RENEW };
	if (argc == 3 && arg_is(&argv[2], "end"))
		request.action = IMPORT_END;
	if (argc == 3 && arg_is(&argv[2], "hold"))
		request.action = IMPORT_HOLD;
	if ((argc > 2 && request.action == IMPORT_RENEW) ||
	    !num_parse_u64((const char *)argv[1].ptr, argv[1].len, &request.token)) {
		client_error(c, "ERR syntax error");
		return;
	}
	c->flags |= CLIENT_IMPORTS;
	relay_request(c, CONTROL_IMPORT_LEASE, &request, sizeof(request));
}

static bool may_write(const struct client *c, const struct command *cmd, uint32_t argc,
		      const struct arg *argv)
{
	if (cmd->id == COMMAND_exec && c->transaction)
		return (transaction_flags(c) & (CMD_WRITE | CMD_MAY_REPLICATE)) != 0;
	return (cmd->flags & CMD_WRITE) || scripts_may_write(cmd, argc, argv);
}

bool crdt_import_refuses(const struct client *c, const struct command *cmd, uint32_t argc,
			 const struct arg *argv)
{
	const uint64_t dbs = proxy.clock->import.reserved_dbs | proxy.clock->import.leased_dbs;
	return (dbs & import_db_bit(c->db)) && !(c->flags & CLIENT_IMPORTS) &&
	       may_write(c, cmd, argc, argv);
}

bool crdt_import_admits(const struct client *c, const struct command *cmd, uint32_t argc,
			const struct arg *argv)
{
	enum { REPORT_EVERY_MS = 100 };
	static uint64_t due_ms;
	const struct control_request head = { 0 };
	const struct import_lease_request note = { IMPORT_NO_LEASE, IMPORT_NOTE_WRITE };
	if (proxy.gossip == NULL || (c->flags & CLIENT_IMPORTS) || !may_write(c, cmd, argc, argv))
		return true;
	if (proxy.clock->import.holds_writes)
		return false;
	proxy.page->client_writes = proxy.page->client_writes + 1;
	/* The peers must learn of it soon, because this node may fail. */
	if (proxy.mono_ms >= due_ms &&
	    outbox_send(CONTROL_IMPORT_LEASE, &head, sizeof(head), &note, sizeof(note)))
		due_ms = proxy.mono_ms + REPORT_EVERY_MS;
	return !proxy.clock->import.holds_writes;
}
