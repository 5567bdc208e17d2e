/* Finds the most frequent keys in fixed memory, with the Misra-Gries algorithm: when an untracked
 * key meets a full table, every entry loses one unit of weight, and those at zero leave. A key
 * misses at most one access per such sweep, and at most one access in TRACKED_MAX causes one.
 *
 * Keys are identified by a 64-bit keyed hash, so that long ones need not be stored.
 */
#include "report/report.h"

#include <stdlib.h>
#include <string.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/ipc/hotkeys.h"
#include "control/outbox.h"
#include "proxy.h"
#include "routing/routing.h"
#include "stats/stats.h"

enum { TRACKED_MAX = 2048, INDEX_SIZE = 2 * TRACKED_MAX, INLINE_KEYS = 16 };

_Static_assert(sizeof(struct hotkeys_report) <= CONTROL_PAYLOAD_MAX, "fits one message");
_Static_assert(sizeof(struct key_samples) <= CONTROL_PAYLOAD_MAX, "fits one message");

struct hotkeys {
	ev_timer deadline;
	struct hotkeys_report report;
	unsigned count;
	struct hotkey key[TRACKED_MAX];
	uint64_t weight[TRACKED_MAX];
	uint16_t index[INDEX_SIZE]; /* position in `key` plus 1, by linear probing; 0: free */
};

struct hotkeys *hotkeys;

static uint16_t *find_slot(struct hotkeys *h, uint64_t hash)
{
	uint64_t at = hash % INDEX_SIZE;

	while (h->index[at] != 0 && h->key[h->index[at] - 1].hash != hash)
		at = (at + 1) % INDEX_SIZE;
	return &h->index[at];
}

static void sweep(struct hotkeys *h)
{
	unsigned kept = 0;

	memset(h->index, 0, sizeof(h->index));
	for (unsigned i = 0; i < h->count; i++) {
		if (--h->weight[i] == 0)
			continue;
		h->key[kept] = h->key[i];
		h->weight[kept] = h->weight[i];
		*find_slot(h, h->key[kept].hash) = (uint16_t)(kept + 1);
		kept++;
	}
	h->count = kept;
	h->report.missed_max++;
}

static void count_access(struct hotkeys *h, unsigned db, const struct arg *name, bool is_read)
{
	uint64_t hash = hash_bytes(name->ptr, name->len) + db;
	uint16_t *slot = find_slot(h, hash);

	h->report.accesses++;
	if (*slot == 0 && h->count == TRACKED_MAX) {
		sweep(h);
		return;
	}
	if (*slot == 0) {
		struct hotkey *key = &h->key[h->count];

		*key = (struct hotkey){ .hash = hash,
					.len = name->len,
					.db = (uint16_t)db,
					.shard = (uint16_t)route_shard_of(name->ptr, name->len) };
		memcpy(key->name, name->ptr,
		       name->len < HOTKEYS_NAME_MAX ? name->len : HOTKEYS_NAME_MAX);
		h->weight[h->count] = 0;
		*slot = (uint16_t)++h->count;
	}
	h->weight[*slot - 1]++;
	h->key[*slot - 1].reads += is_read;
	h->key[*slot - 1].writes += !is_read;
}

void hotkeys_count(unsigned db, const struct command *cmd, uint32_t argc, const struct arg *argv)
{
	struct key_ref few[INLINE_KEYS], *keys = few;
	int n = command_keys(cmd, argc, argv, few, INLINE_KEYS);

	if (n > INLINE_KEYS) {
		keys = mem_calloc((size_t)n, sizeof(*keys));
		n = command_keys(cmd, argc, argv, keys, (uint32_t)n);
	}
	for (int i = 0; i < n; i++) {
		if (!(keys[i].flags & KEY_NOT_KEY))
			count_access(hotkeys, db, &argv[keys[i].index], keys[i].flags & KEY_RO);
	}
	if (keys != few)
		mem_free(keys);
}

static void stop(void)
{
	if (hotkeys)
		ev_timer_stop(proxy.loop, &hotkeys->deadline);
	mem_free(hotkeys);
	hotkeys = NULL;
	cross_shard_stop_sampling();
}

static void on_deadline(struct ev_loop *loop, ev_timer *w, int events)
{
	struct hotkeys *h = w->data;
	struct hotkeys_report *r = &h->report;

	(void)loop;
	(void)events;
	qsort(h->key, h->count, sizeof(*h->key), hotkey_compare);
	r->count = h->count < HOTKEYS_REPORT_MAX ? h->count : HOTKEYS_REPORT_MAX;
	memcpy(r->key, h->key, r->count * sizeof(*r->key));
	if (h->count > r->count)
		r->missed_max += h->key[r->count].reads + h->key[r->count].writes;
	for (unsigned i = 0; i < KEY_STRATA; i++)
		(void)outbox_send(CONTROL_KEY_SAMPLES, cross_shard_samples(i),
				  sizeof(struct key_samples), NULL, 0);
	(void)outbox_send(CONTROL_HOTKEYS_REPORT, r, sizeof(*r), NULL, 0);
	stop();
}

void hotkeys_start(const struct control_message *msg)
{
	const struct hotkeys_order *order = control_payload(msg, sizeof(*order));

	stop();
	if (!order)
		return;
	hotkeys = mem_calloc(1, sizeof(*hotkeys));
	hotkeys->report.id = order->id;
	cross_shard_start_sampling(order->id);
	ev_timer_init(&hotkeys->deadline, on_deadline, (double)order->duration_ms / 1000, 0);
	hotkeys->deadline.data = hotkeys;
	ev_timer_start(proxy.loop, &hotkeys->deadline);
}
