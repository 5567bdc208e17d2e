#include "replica_net.h"

#include <stdarg.h>
#include <stdio.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/crdt/backlog.h"
#include "bulkhead/crdt/delta.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/store/fold.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/tx.h"
#include "types/stream/store/stream.h"
#include "types/string/command/hll.h"

static void emit(struct effect_sink *sink, const struct effect *e)
{
	effect_encode(e, &((struct net_node *)(void *)sink)->h.sh.journal.frame);
}

static void append(struct shard *sh)
{
	struct net_node *node = (void *)((char *)sh - offsetof(struct net_node, h.sh));
	buf_append(&node->wal, sh->journal.frame.data, sh->journal.frame.len);
}

static struct net_node *wake(struct net *n, unsigned i)
{
	n->node[i].h.now_ms = n->node[i].h.sh.now_ms = n->now_ms;
	return &n->node[i];
}

static void replay(struct shard *sh, const struct buf *wal)
{
	struct effect e;
	tx_begin(sh);
	for (size_t at = 0, used; at < wal->len; at += used) {
		used = effect_decode(wal->data + at, wal->len - at, &e);
		BH_ASSERT(used > 0 && effect_apply(sh, &e));
	}
	tx_commit(sh);
}

unsigned net_protocol = PEER_VERSION;

void net_set_protocol(struct net *n, unsigned node, unsigned version)
{
	const uint8_t message[] = { WORKER_PROTOCOL, (uint8_t)version };
	struct buf out = { 0 };
	BH_ASSERT(replica_serve(wake(n, node)->replica, (struct slice){ message, sizeof(message) },
				REFUSAL_NONE, &out));
}

static void start(struct net *n, unsigned i)
{
	const struct replica_config config = {
		.node_id = i + 1, .shards = 1, .backlog_bytes = 256 << 20, .expire_hold_ms = 600000
	};
	struct net_node *node = &n->node[i];
	struct shard *sh = &node->h.sh;
	harness_open_bytes(&node->h, i, NET_NODES_MAX, 1ull << 30);
	node->h.shards = 1;
	sh->index = 0;
	replay(sh, &wake(n, i)->wal);
	node->sink.emit = emit;
	sh->sink = &node->sink;
	sh->journal.append = append;
	node->replica = replica_create(sh, &config);
	for (bool more = true; more;)
		BH_ASSERT(replica_convert(node->replica, &more) == REFUSAL_NONE);
	net_set_protocol(n, i, net_protocol);
	for (unsigned peer = 0; peer < n->count; peer++)
		node->sent[peer] = n->node[peer].sent[i] = 0;
	n->now_ms += CLOCK_SKEW_MAX_MS;
}

static void stop(struct net_node *node)
{
	harness_verify(&node->h);
	replica_destroy(node->replica);
	harness_close(&node->h);
}

void net_open(struct net *n, unsigned count)
{
	*n = (struct net){ .count = count, .now_ms = 1800000000000 };
	for (unsigned i = 0; i < count; i++)
		start(n, i);
}

void net_close(struct net *n)
{
	for (unsigned i = 0; i < n->count; i++) {
		stop(&n->node[i]);
		buf_free(&n->node[i].wal);
	}
}

void net_recover(struct net *n, unsigned node, size_t wal_bytes)
{
	stop(&n->node[node]);
	n->node[node].wal.len = wal_bytes;
	start(n, node);
}

const char *net_run(struct net *n, unsigned node, const char *format, ...)
{
	char line[8192];
	va_list args;
	va_start(args, format);
	/* NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized): started above */
	vsnprintf(line, sizeof(line), format, args);
	va_end(args);
	n->now_ms++;
	return harness_reply(&wake(n, node)->h, line);
}

void net_run_argv(struct net *n, unsigned node, uint32_t argc, const struct arg *argv)
{
	n->now_ms++;
	(void)harness_run(&wake(n, node)->h, argc, argv);
}

/* ---- exchanging ---- */

uint64_t net_send_deltas(struct net *n, unsigned from, unsigned to, uint64_t max)
{
	struct shard *sh = &n->node[from].h.sh;
	uint64_t *position = &n->node[from].sent[to], bytes = 0;
	struct backlog_record record;
	struct buf one = { 0 };
	backlog_publish(sh);
	if (*position < sh->page->replica.begin)
		*position = sh->page->replica.begin;
	for (; max > 0 && backlog_read(sh->page, *position, 1, &one) && one.len > 0; max--) {
		struct wire in = wire_of(slice_of_buf(&one));
		BH_ASSERT(backlog_next(&in, &record));
		*position += one.len;
		if (record.kind != BACKLOG_OWN && record.kind != BACKLOG_MERGED)
			continue;
		enum refusal refusal = replica_merge_delta(wake(n, to)->replica, record.payload);
		if (refusal != REFUSAL_NONE && refusal != REFUSAL_GAP)
			panic("delta refused: %s", refusal_text(refusal));
		bytes += record.payload.len;
	}
	buf_free(&one);
	return bytes;
}

void net_send_state(struct net *n, unsigned from, unsigned to)
{
	struct buf state = { 0 };
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (replicated_vector(&n->node[from].h.sh, p)->count == 0)
			continue;
		buf_clear(&state);
		BH_ASSERT(replica_dump_state(n->node[from].replica, p, &state) == REFUSAL_NONE);
		enum refusal refusal =
			replica_merge_state(wake(n, to)->replica, slice_of_buf(&state));
		if (refusal != REFUSAL_NONE)
			panic("state refused: %s", refusal_text(refusal));
	}
	buf_free(&state);
}

void net_sync(struct net *n, bool by_state)
{
	for (unsigned pair = 0; !by_state && pair < n->count * n->count; pair++) {
		if (pair / n->count != pair % n->count)
			(void)net_send_deltas(n, pair / n->count, pair % n->count, UINT64_MAX);
	}
	for (unsigned pair = 0; pair < n->count * n->count; pair++) {
		if (pair / n->count != pair % n->count)
			net_send_state(n, pair / n->count, pair % n->count);
	}
}

void net_fold(struct net *n, unsigned node)
{
	enum { LONG_MS = 3600 * 1000 };
	struct shard *sh = &wake(n, node)->h.sh;
	struct fold_walk walk = { 0 };
	sh->now_ms += LONG_MS;
	tx_begin(sh);
	do
		(void)fold_step(sh, &walk);
	while (walk.table != 0 || walk.cursor != 0);
	tx_commit(sh);
	sh->now_ms -= LONG_MS;
}

void net_settle(struct net *n)
{
	struct buf horizon = { 0 }, out = { 0 };
	net_sync(n, false);
	wire_put_u8(&horizon, WORKER_WATERMARKS);
	wire_put_u64(&horizon, ++n->now_ms);
	wire_put_u64(&horizon, n->now_ms);
	wire_put_u8(&horizon, true);
	wire_put_u64(&horizon, n->now_ms);
	wire_put_u64(&horizon, n->now_ms);
	wire_put_u64(&horizon, 0); /* no write was lost */
	wire_put_u64(&horizon, 0); /* no earlier data directory */
	for (unsigned i = 0; i < n->count; i++) {
		struct replica *replica = wake(n, i)->replica;
		BH_ASSERT(replica_serve(replica, slice_of_buf(&horizon), REFUSAL_NONE, &out));
		while (replica_maintain(replica))
			;
	}
	buf_free(&horizon);
	net_sync(n, false);
}

/* ---- comparing ---- */

static void digest(struct harness *h, unsigned db, const struct key *k, const struct entry *e,
		   uint8_t out[KEYSPACE_DIGEST_BYTES])
{
	char digits[24];
	uint64_t len = 0;
	const uint8_t *bytes = entry_type(e) == TYPE_STRING ? entry_string(e, digits, &len) : NULL;
	if (bytes != NULL && hll_is_one(bytes, len)) {
		uint8_t registers[HLL_REGISTERS] = { 0 };
		(void)hll_merge(registers, bytes, len);
		uint64_t hash = hash_xxh3(registers, sizeof(registers));
		hash_sha1(&hash, sizeof(hash), out);
	} else if (entry_type(e) == TYPE_STREAM) {
		const struct arg argv[] = { { (const uint8_t *)"XRANGE", 6 },
					    { k->ptr, k->len },
					    { (const uint8_t *)"-", 1 },
					    { (const uint8_t *)"+", 1 } };
		unsigned selected = h->db;
		h->db = db;
		h->sh.is_importing = true; /* nothing expires */
		BH_ASSERT(harness_run(h, 4, argv));
		h->sh.is_importing = false;
		h->db = selected;
		hash_sha1(h->reply.data, h->reply.len, out);
	} else {
		keyspace_digest_entry(e, out);
	}
}

struct description {
	struct effect_sink sink;
	struct buf effects;
};

static void describe_effect(struct effect_sink *sink, const struct effect *e)
{
	effect_encode(e, &((struct description *)(void *)sink)->effects);
}

static void describe_groups(const struct stream *s, struct description *d)
{
	static const struct effect base;
	for (struct otree_pos at = otree_first(&s->groups); !otree_is_end(at);
	     at = otree_next(at)) {
		const struct stream_group *g =
			*(struct stream_group **)otree_item(&stream_group_type, at);
		stream_tell_group(&d->sink, &base, g);
		for (struct otree_pos pos = otree_first(&g->pending); !otree_is_end(pos);
		     pos = otree_next(pos))
			stream_tell_pending(&d->sink, &base, g, otree_item(&stream_item_type, pos));
	}
}

static bool have_same_groups(const struct entry *a, const struct entry *b)
{
	struct description x = { .sink.emit = describe_effect }, y = x;
	describe_groups(stream_of(a), &x);
	describe_groups(stream_of(b), &y);
	bool is_same = slice_equals(slice_of_buf(&x.effects), slice_of_buf(&y.effects));
	buf_free(&x.effects);
	buf_free(&y.effects);
	return is_same;
}

bool net_same_key(struct harness *a, struct harness *b, unsigned db, const struct key *k)
{
	uint8_t own[KEYSPACE_DIGEST_BYTES], theirs[KEYSPACE_DIGEST_BYTES];
	const struct entry *e = keyspace_find(&a->sh, db, k), *other = keyspace_find(&b->sh, db, k);
	if (other == NULL || entry_expire(other) != entry_expire(e))
		return false;
	digest(a, db, k, e, own);
	digest(b, db, k, other, theirs);
	unsigned membership = replicated_membership(&a->sh) & replicated_membership(&b->sh);
	return memcmp(own, theirs, sizeof(own)) == 0 &&
	       (entry_type(e) != TYPE_STREAM || !(membership & MEMBERSHIP_GROUPS_SHARED) ||
		have_same_groups(e, other));
}

struct comparison {
	struct harness *a, *b;
	unsigned db;
	char *text;
};
enum { TEXT_BYTES = 128 };

static void compare_key(struct entry *e, void *arg)
{
	const struct comparison *c = arg;
	struct key k;
	uint32_t len;
	const uint8_t *name = entry_key(e, &len);
	key_init(&k, name, len);
	if (net_same_key(c->a, c->b, c->db, &k))
		return;
	snprintf(c->text, TEXT_BYTES, "%s %.*s in database %u", value_type_name(entry_type(e)),
		 (int)len, (const char *)name, c->db);
}

static void compare(struct comparison c)
{
	for (; c.db < BH_MEMBER_DBS; c.db++) {
		uint64_t cursor = 0;
		while (keyspace_count(&c.a->sh, c.db) > 0 &&
		       cursor >> DICT_CURSOR_BITS < BH_PARTITIONS)
			cursor = keyspace_scan(&c.a->sh, c.db, cursor, BH_PARTITIONS - 1,
					       compare_key, &c);
	}
}

const char *net_difference(struct net *n, unsigned a, unsigned b)
{
	static char text[TEXT_BYTES];
	text[0] = '\0';
	compare((struct comparison){ &n->node[a].h, &n->node[b].h, 0, text });
	compare((struct comparison){ &n->node[b].h, &n->node[a].h, 0, text });
	return text[0] != '\0' ? text : NULL;
}

uint64_t net_metadata(const struct net *n, unsigned node)
{
	uint64_t keys = 0;
	for (unsigned db = BH_DBS; db < ALL_DBS; db++) {
		for (unsigned p = 0; p < BH_PARTITIONS; p++) {
			const struct keyspace *ks = keyspace_at(&n->node[node].h.sh, db, p);
			keys += ks != NULL ? ks->keys.count + ks->folded : 0;
		}
	}
	return keys;
}
