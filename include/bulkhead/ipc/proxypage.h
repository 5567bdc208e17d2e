/* The bakery page of a proxy slot (PROTOCOLS 3). One writer: the slot's proxy. Read by every proxy
 * and every worker. It survives the proxy's generations and is never reset, because keys already
 * given out must stay smaller than every key to come.
 *
 * A key orders one operation over several shards: key = ticket << 8 | slot.
 *
 * Another proxy's page is another process's data. A page that lies may cost its own operations
 * their order, and may hold up others for a while; it must never make an honest proxy send what a
 * worker takes for a violation, nor make a worker wait for a key that nobody will send, nor leave
 * the others without tickets. So a ticket above the limit is none; a last_multi counts only if the
 * page's own ticket and slot allow it; and a ticket that was once seen is remembered by whoever
 * stamped a request with it.
 *
 * The limit is a word in the clock page, which the supervisor keeps BAKERY_STRIDE above the largest
 * ticket taken. It only grows, and whoever takes a ticket keeps within it; so whoever loads a
 * ticket and then the limit (both acquire) finds every honest one within it.
 */
#ifndef BULKHEAD_IPC_PROXYPAGE_H
#define BULKHEAD_IPC_PROXYPAGE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/fault.h"
#include "bulkhead/ipc/balance.h"
#include "bulkhead/ipc/doorbell.h"
#include "bulkhead/ipc/feed.h"
#include "bulkhead/ipc/histogram.h"
#include "bulkhead/ipc/limits.h"
#include "bulkhead/ipc/request_class.h"
#include "bulkhead/ipc/spans.h"
#include "bulkhead/ipc/waits.h"

#define PROXYPAGE_MAGIC 0x7978727048427562ull
#define PROXYPAGE_BACKLOG_OFFSET 2097152u /* of struct feed_parent; sparse */
#define PROXYPAGE_BYTES (PROXYPAGE_BACKLOG_OFFSET + FEED_BACKLOG_BYTES)

/* Counters of one proxy; every reader sums over the slots. Not reset by a restart of the proxy. */
enum acl_log_reason { ACL_LOG_COMMAND, ACL_LOG_KEY, ACL_LOG_CHANNEL, ACL_LOG_AUTH };

struct proxy_stats {
	uint64_t connections_received, connections_rejected, connected_clients, blocked_clients;
	uint64_t commands_processed, net_input_bytes, net_output_bytes, error_replies;
	uint64_t requests, cross_shard[REQUEST_CLASSES]; /* a transaction is one request */
	uint64_t script_code_errors; /* error replies whose code is not one of the server's */
	uint64_t direct_reads, direct_read_misses, direct_read_retries, parked;
	uint64_t keyspace_hits, keyspace_misses; /* of direct reads; workers count theirs */
	uint64_t expansions, expand_ns;          /* likewise */
	uint64_t query_buffer_limit_disconnections, output_buffer_limit_disconnections;
	uint64_t client_memory_bytes, slab_bytes_used, slab_bytes_peak, evicted_clients;
	uint64_t monitor_clients, pubsub_clients, tracking_clients;
	uint64_t sentinel_clients; /* not among connected_clients */
	uint64_t protocol_errors, reads, writes, bells, naps;
	uint64_t monitors_all;  /* monitors attached at any proxy, as this proxy last heard */
	uint64_t acl_denied[4]; /* by enum acl_log_reason */
	uint64_t used_memory, used_memory_peak, resident_bytes, cpu_user_us, cpu_sys_us;
	uint64_t client_memory_largest; /* of one client that may be evicted */
	/* long replies sent from the arena, what of them is not sent yet, those copied after all */
	uint64_t replies_lent, lent_bytes, loans_copied;
	uint64_t sent_again;     /* commands over several shards that one of them had undone */
	uint64_t turn_bytes_max; /* most bytes read, written and copied in one turn of the loop */
	/* MIGRATEs that run or wait; their connections; keys that have left; keys that were sent
	 * again, because they had changed */
	uint64_t migrations, migrators, migrated_keys, migrated_again;
	uint64_t connections_moved; /* here, from other proxies */
	uint64_t sync_full, sync_partial_ok, sync_partial_err, net_repl_output_bytes;
	uint64_t watching_clients, clients_with_timeout, used_memory_startup;
	/* Largest buffers of one client in the last seconds. These do not add up. */
	uint64_t recent_max_input_bytes, recent_max_output_bytes;
};

enum { PROXY_SERIAL_BYTES = 20 }; /* RFC 5280, 4.1.2.2 */

struct proxy_tls_stats {
	uint64_t handshakes, handshakes_resumed, handshakes_failed;
	uint64_t budget_exhausted; /* handshake steps that had to queue */
	uint64_t users_denied;     /* certificates that name no enabled user */
};

/* Per second, over the last 1.6 seconds, of all proxies. */
struct proxy_rates {
	uint64_t commands, input_bytes, output_bytes;
};

struct command_counter {
	uint64_t calls, usec, rejected, failed;
};

/* Any code may take one of the first places. The others are reserved for the server's own. */
enum { ERROR_CODES_SHARED = 64, ERROR_CODES_MAX = 112 };

/* Error replies with one code ("WRONGTYPE"), terminated; empty: unused, as are all behind it. */
struct error_counter {
	char code[24];
	uint64_t count;
};

/* Three centuries at a million multis a second; keys stay below 2^61 (ipc/fence.h). */
#define BAKERY_TICKET_MAX ((1ull << 53) - 1)

/* What a page that lies can take from the tickets there are, each time that the supervisor looks.
 * For all proxies together these are enough for a quarter of an hour at a million multis a second,
 * should it not look. */
#define BAKERY_STRIDE (1ull << 30)

/* The limit of the node that this process belongs to, set once; before: BAKERY_TICKET_MAX. */
extern const _Atomic uint64_t *bakery_limit;

enum failover_order {
	ORDER_SENTINEL_FAILOVER,
	ORDER_FAILOVER,
	ORDER_FAILOVER_FORCE,
	ORDER_FAILOVER_ABORT,
};

enum { AWAITED_COUNTERS = 1 << 15 };

/* The keys of the commands that are blocked on several shards (proxy/routing/awaited.c). */
struct awaited_keys {
	_Atomic uint32_t commands;
	/* Clients wait for a shardpage's told_ns to change: its worker rings the doorbell. */
	_Atomic bool wants_bell;
	_Alignas(64) _Atomic uint32_t counters[AWAITED_COUNTERS]; /* a counting Bloom filter */
};

struct proxypage {
	uint64_t magic;
	uint32_t abi;
	uint32_t slot;
	_Atomic uint64_t booked_bytes; /* ipc/ledger.h */
	uint64_t handover_closed; /* clients that handovers have cut off, over all generations */
	uint8_t pad0[32];
	_Alignas(64) _Atomic uint64_t intent; /* ticket being published, 0 outside publication */
	_Atomic uint64_t ticket;              /* last ticket taken */
	uint8_t pad1[48];
	/* Key of the last multi sent to each shard. */
	_Alignas(64) _Atomic uint64_t last_multi[BH_SHARDS_MAX];
	struct sleep_word sleep;
	/* CLIENT PAUSE as this proxy knows it: its mode (proxy/session/pause.c), and when it ends
	 * by the monotonic clock, 0 when there is none. Workers look only at the end. */
	_Alignas(64) _Atomic uint64_t pause_until_ms;
	uint64_t pause_mode;
	uint8_t pad2[48];
	struct proxy_stats stats;
	struct command_counter commands[BH_COMMANDS_MAX]; /* answered by the proxy itself */
	/* of what the proxy ran itself, and of commands that several shards ran */
	uint64_t latency[BH_COMMANDS_MAX][LATENCY_BUCKETS];
	/* Calls that shards counted too often, because one command had several parts. */
	uint64_t extra_parts[BH_COMMANDS_MAX];
	struct error_counter errors[ERROR_CODES_MAX];
	/* Number of the slow script of each shard that somebody wants killed (struct
	 * script_words). */
	_Alignas(64) _Atomic uint64_t script_kill[BH_SHARDS_MAX];
	struct proxy_tls_stats tls;
	struct proxy_rates rates;
	_Atomic uint32_t peer_waits; /* replies that wait for peers; gossip rings the doorbell */
	uint64_t direct_reads[BH_SHARDS_MAX]; /* stats.direct_reads by shard */
	int64_t tls_expiry_s;                 /* of the server certificate, as Unix time; 0: none */
	uint64_t partition_commands[BH_PARTITIONS]; /* only under a replication factor */
	_Alignas(64) uint64_t unused[2];
	_Atomic uint64_t subscription_bytes; /* of its clients, here and in the shards */
	_Atomic uint64_t event_audiences;    /* subscribed names that may get keyspace events */
	/* For gossip, under `writers = primary`. */
	_Atomic uint64_t routes_drained; /* mesh/routes.h */
	_Atomic uint64_t alive_ms;       /* monotonic; stored several times a second */
	/* The latest order: a count << 32 | enum failover_order << 16 | the successor's id or 0. */
	_Atomic uint64_t failover_order;
	_Atomic uint64_t failover_timeout_ms; /* stored before it */
	/* The proxy's own, for the next one that takes over its connections. */
	bool was_writer; /* since clients were last disconnected */
	bool has_led;    /* it has been the primary, not just one of many writers */
	/* For mesh_want_barrier(). Gossip rings the doorbell when a barrier passes. */
	_Atomic uint64_t barrier_wanted_us;
	uint64_t unused_word;
	_Atomic uint64_t barrier_failed_ms; /* when a search gave up; 0: one has passed since */
	_Alignas(64) struct balance_words balance;
	struct span_ring spans;
	struct wait_stats waits;
	uint8_t tls_serial[PROXY_SERIAL_BYTES]; /* of the server certificate; big-endian */
	struct awaited_keys awaited;
	_Alignas(64) struct feed_replicas feed;
	_Alignas(64) _Atomic uint64_t quiet_shards; /* whose rings may hold a REQUEST_QUIET */
	_Atomic bool has_several_clients; /* that have sent something in the last 16 to 32 ms */
	/* Key of the last batch or split command that orders a write to any partition of a shard;
	 * and to one partition. */
	_Alignas(64) _Atomic uint64_t last_shard_write[BH_SHARDS_MAX];
	_Atomic uint64_t last_partition_write[BH_PARTITIONS];
	/* Of each shard, the arena_epoch in which it knows all subscriptions of this proxy. */
	_Atomic uint64_t subscribed_epoch[BH_SHARDS_MAX];
	_Atomic uint64_t client_writes; /* counted only during an import (ipc/import.h) */
	/* It has no request in flight, and clears this before it reads a horizon for the next. */
	_Alignas(64) _Atomic bool is_idle;
	/* It withholds replies until shards have logged their parts: workers ring the doorbell. */
	_Alignas(64) _Atomic bool awaits_parts;
	/* For WAITAOF. Workers sync their WALs when `sync_requests` grows, and ring the doorbell
	 * after a sync while `disk_waits` is not 0. `peer_disk_waits` of those need peers. */
	_Alignas(64) _Atomic uint64_t sync_requests;
	_Atomic uint32_t disk_waits, peer_disk_waits;
};
_Static_assert(sizeof(struct proxypage) <= PROXYPAGE_BACKLOG_OFFSET, "fits its segment");
_Static_assert(offsetof(struct proxypage, intent) == 64, "own cache line");
_Static_assert(offsetof(struct proxypage, last_multi) == 128, "own cache lines");

static inline uint64_t bakery_ticket(const struct proxypage *page)
{
	uint64_t ticket = atomic_load_explicit(&page->ticket, memory_order_acquire);

	return ticket <= atomic_load_explicit(bakery_limit, memory_order_acquire) ? ticket : 0;
}

static inline uint64_t bakery_key(uint64_t ticket, uint32_t slot)
{
	return ticket << 8 | slot;
}

/* Of a proxy that died with the intent `void_from`: was it publishing this multi? */
static inline bool bakery_is_void(uint64_t key, uint64_t void_from)
{
	return void_from != 0 && key >> 8 >= void_from;
}

/* ---- the proxy's side ---- */

static inline void proxypage_add_peer_waits(struct proxypage *own, int count)
{
	atomic_store(&own->peer_waits, atomic_load(&own->peer_waits) + (uint32_t)count);
}

/* Largest key of a multi that any proxy has sent to `shard` (acquire): what a single request is
 * stamped with. `pages` has `n` entries here and below: pages[i] is slot i's, none is NULL. Call it
 * after the client's bytes have been read. */
static inline uint64_t bakery_horizon(const struct proxypage *const *pages, unsigned n,
				      unsigned shard)
{
	uint64_t horizon = 0;

	for (unsigned i = 0; i < n; i++) {
		uint64_t key =
			atomic_load_explicit(&pages[i]->last_multi[shard], memory_order_acquire);

		/* The ticket was stored before the key, so an honest page's is large enough. */
		if (key > horizon && (key & 255) == i && key >> 8 <= bakery_ticket(pages[i]))
			horizon = key;
	}
	return horizon;
}

/* The part of that horizon which can change `partition`. Two-phase commits do not count: they lock
 * what they write before any shard commits. Any process. */
static inline uint64_t bakery_write_horizon(const struct proxypage *const *pages, unsigned n,
					    unsigned shard, unsigned partition)
{
	const uint64_t limit = bakery_horizon(pages, n, shard);
	uint64_t horizon = 0;

	for (unsigned i = 0; i < n && horizon < limit; i++) {
		const uint64_t any = atomic_load(&pages[i]->last_shard_write[shard]),
			       one = atomic_load(&pages[i]->last_partition_write[partition]);

		horizon = any > horizon ? any : horizon;
		horizon = one > horizon ? one : horizon;
	}
	return horizon < limit ? horizon : limit;
}

/* Writes the header of a fresh page, or takes over the page of a dead generation: then the ticket,
 * last_multi and the pause stay, `intent` is cleared (every worker has acknowledged the death by
 * now), and the sleep word is ended. */
void proxypage_own(struct proxypage *page, uint32_t slot);

/* Publishing of a multi, in this order (PROTOCOLS 3): bakery_begin() takes a ticket and returns the
 * key; then the caller stores the entry and its tail and calls bakery_sent() for each shard
 * involved; then bakery_end(). Nothing in between may block or fail. The ticket is above `floor`,
 * the largest ticket in any horizon that this proxy has stamped so far: a page that takes its
 * ticket back must not bring a multi in front of the singles before it. */
FAULT_FUNCTION uint64_t bakery_begin(struct proxypage *own, const struct proxypage *const *pages,
				     unsigned n, uint64_t floor);
FAULT_FUNCTION void bakery_sent(struct proxypage *own, unsigned shard, uint64_t key);
FAULT_FUNCTION void bakery_end(struct proxypage *own);

/* True when no ticket is left below the limit, which only a page that lies can bring about: publish
 * nothing until the supervisor has raised it. */
bool bakery_is_exhausted(const struct proxypage *const *pages, unsigned n, uint64_t floor);

/* ---- the worker's side ---- */

/* True if no live proxy is publishing a multi whose key is, or may become, `key` or smaller. Bit i
 * of `live` says that slot i has a generation that this worker has acknowledged and that is not
 * known to be dead: no other's intent counts. Contains the full fence: the caller then loads all
 * tails again and finds every such multi in its rings. Otherwise *ret_slot is one that is
 * publishing. */
bool bakery_settled(const struct proxypage *const *pages, unsigned n, uint64_t live, uint64_t key,
		    unsigned *ret_slot);

/* Does CLIENT PAUSE last, as any slot's page says? Looks at the clock only if there was one. */
bool proxypage_is_paused(const struct proxypage *const *pages, unsigned n);

/* No key above this is in use now: a multi whose key is larger comes from a hostile proxy, and a
 * horizon that is larger means no more than this. */
uint64_t bakery_bound(const struct proxypage *const *pages, unsigned n);

#endif
