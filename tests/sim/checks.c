/* What must hold, whatever the faults. */
#include <stdio.h>
#include <stdlib.h>

#include "../unit/replica_net.h"
#include "bulkhead/base/num.h"
#include "bulkhead/crdt/delta.h"
#include "bulkhead/mesh/unsent.h"
#include "bulkhead/store/gate.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/scripts.h"
#include "moves.h"
#include "strong.h"
#include "types/set/store/set.h"
#include "types/stream/store/stream.h"
#include "types/zset/store/zset.h"

/* A state sync of all partitions takes about 400 times the latency, and a second one may follow. */
#define HEAL_LIMIT_US (20 * SECOND + 800 * sim.latency_us)
#define RECLAIM_LIMIT_US (20 * SECOND)

static const struct entry *find(struct node *n, unsigned tag, const char *pattern, uint64_t number)
{
	char name[64];
	struct key k;
	harness_fill_in(name, sizeof(name), pattern, sim.tag[tag].text, number);
	key_init(&k, name, strlen(name));
	return keyspace_find(&node_worker(n, k.partition)->h.sh, TRACKED_DB, &k);
}

bool node_has(struct node *n, unsigned write)
{
	char digits[NUM_I64_MAX];
	const struct entry *e = find(n, sim.write[write].tag, "@writes", 0);
	struct set_member member = set_member_of(digits, num_format_i64(digits, write));
	return e != NULL && set_holds(e, &member);
}

static struct worker *worker_for(struct node *n, const struct write *write)
{
	return node_worker(n, sim.tag[write->tag].partition);
}

/* Returns true if the saved table of n has no row for the other node's current incarnation. */
static bool is_unknown_to(const struct node *n, const struct node *other)
{
	static struct member_table table;
	if (!membership_read(n, &table))
		return false;
	for (const struct member *row = table.row; row < table.row + table.rows; row++) {
		if (row->node_id == other->id)
			return member_is_removed(row) &&
			       row->removed_ms <= other->members.incarnation;
	}
	return true;
}

/* Nobody waits for a new member once the nodes that knew of it have lost their disks. */
static bool has_unknown_holder(const struct node *n, unsigned write)
{
	EACH_NODE (holder) {
		if (!node_has(holder, write) || !is_unknown_to(n, holder))
			continue;
		EACH_NODE (witness) {
			if (witness != holder && witness->was_emptied &&
			    witness->lost_us >= sim.write[write].at_us)
				return true;
		}
	}
	return false;
}

static void check_watermarks(struct worker *w, uint64_t received_ms, uint64_t stable_ms)
{
	struct node *n = w->node;
	for (; w->received_checked < sim.writes; w->received_checked++) {
		const struct write *write = &sim.write[w->received_checked];
		if (write->stamp_ms >= received_ms)
			break;
		sim_require(worker_for(n, write) != w || write->origin_lost ||
				    n->has_partial_list ||
				    sim.node[write->origin].members.is_doomed ||
				    node_has(n, w->received_checked),
			    "received_ms of node %u passed the missing write %u", n->id,
			    w->received_checked);
	}
	for (; w->stable_checked < sim.writes; w->stable_checked++) {
		struct write *write = &sim.write[w->stable_checked];
		if (write->stamp_ms >= stable_ms)
			break;
		if (worker_for(n, write) != w || node_has(n, w->stable_checked))
			continue;
		if (!has_unknown_holder(n, w->stable_checked))
			write->settled_without |= 1u << n->index;
		if (write->origin != n->index)
			write->must_report |= 1u << n->index;
	}
}

void check_forget_watermarks(const struct node *n)
{
	for (unsigned i = 0; i < sim.writes && n->index < LISTED_MAX; i++)
		sim.write[i].must_report &= ~(1u << n->index);
}

/* In a random run, data can escape the watermarks only through a node that has lost its files. */
void check_warning(const struct node *n, const char *line)
{
	if (strstr(line, "that the cluster no longer waited for") == NULL)
		return;
	const bool has_planted_bug = getenv("BULKHEAD_BREAK") != NULL; /* another check finds it */
	sim_require(sim.disk_lost_us != 0 || sim.has_diverged || has_planted_bug,
		    "false alarm on node %u: %s", n->id, line);
	sim.unawaited_us = sim.now_us;
}

static void check_publish(const struct node *n, struct wire *in)
{
	unsigned number = 0;
	(void)wire_take(in, 2);
	(void)wire_bytes(in);
	while (in->left > 0)
		number = number * 10 + wire_u8(in) - '0';
	struct write *write = &sim.write[number];
	sim_require(write->origin != n->index && !(write->delivered >> n->index & 1),
		    "message %u reached node %u twice", number, n->id);
	write->delivered |= 1u << n->index;
}

void check_request(struct worker *w, struct slice message)
{
	struct wire in = wire_of(message);
	unsigned type = wire_u8(&in);
	if (type == WORKER_WATERMARKS && sim.factor == 0 && !sim.is_strong) {
		uint64_t received_ms = wire_u64(&in);
		check_watermarks(w, received_ms, wire_u64(&in));
	} else if (type == WORKER_PUBLISH) {
		check_publish(w->node, &in);
	}
}

static void check_ack(struct node *n, unsigned number)
{
	struct write *write = &sim.write[number];
	unsigned shard = worker_for(n, write)->h.sh.index;
	for (unsigned slot = 0; slot < sim.nodes; slot++) {
		if (mesh_acked(n->mesh, slot, shard) < write->position)
			continue;
		struct node *peer = &sim.node[mesh_slot_node(n->mesh, slot) - 1];
		if (sim.factor != 0 && moves_may_lack(n, slot, peer, number))
			continue;
		sim_require((write->acked >> peer->index & 1) || peer->lost_us >= write->at_us ||
				    node_has(peer, number),
			    "WAIT counted node %u, which lacks write %u", peer->id, number);
		sim_require(!n->fsyncs_always ||
				    n->worker[shard].h.sh.page->log.stable >= write->lsn,
			    "write %u left before it was durable", number);
		write->acked |= 1u << peer->index;
		if (mesh_durable(n->mesh, slot, shard) >= write->position && sim.factor == 0 &&
		    peer->lost_us < write->at_us)
			write->durable |= 1u << peer->index;
	}
}

void check_acks(struct node *n)
{
	if (n->acked_version == mesh_acked_version(n->mesh) || sim.nodes > LISTED_MAX)
		return;
	n->acked_version = mesh_acked_version(n->mesh);
	if (sim.is_strong) /* a position may be that of an uncommitted write */
		return;
	unsigned peers = ((1u << sim.nodes) - 1) & ~(1u << n->index);
	for (unsigned i = n->first_write; i < sim.writes; i++) {
		const struct write *write = &sim.write[i];
		if (write->origin == n->index && !write->origin_lost &&
		    (sim.factor == 0 ? write->durable : write->acked) != peers)
			check_ack(n, i);
		else
			n->first_write += i == n->first_write;
	}
}

static void note_due_writes(struct node *n)
{
	n->catch_up_us = sim.now_us;
	memset(n->is_due, 0, sizeof(n->is_due));
	for (unsigned i = 0; i < sim.writes; i++) {
		n->is_due[i] = true;
		EACH_NODE (other)
			n->is_due[i] = n->is_due[i] && (other == n || node_has(other, i));
	}
}

void check_catch_up(struct node *n)
{
	uint64_t since_us = n->catch_up_us;
	if (sim.factor != 0 || sim.nodes > LISTED_MAX || sim.is_strong)
		return;
	if (n->catch_up != MESH_CAUGHT_UP) {
		if (since_us == 0)
			note_due_writes(n);
		return;
	}
	n->catch_up_us = 0;
	if (since_us == 0 || node_status(n)->members <= 1 || n->members.is_doomed)
		return;
	EACH_NODE (other) {
		if (other->lost_us >= since_us || other->clock_wrong_until_us >= since_us)
			return;
	}
	for (unsigned i = 0; i < sim.writes; i++)
		sim_require(!n->is_due[i] || node_has(n, i) || sim.write[i].is_set_aside,
			    "node %u caught up without write %u", n->id, i);
}

void check_note_saved(struct node *n, struct slice request)
{
	static struct vector history;
	struct wire in = wire_of(request);
	(void)wire_varint(&in);
	for (struct unsent_entry e; unsent_entry_next(&in, &e);) {
		struct wire bytes = wire_of(e.history);
		partset_add(&n->saved, e.partition);
		if (e.digest == 0)
			continue;
		sim_require(wire_vector(&bytes, &history), "a malformed request");
		for (unsigned i = 0; i < sim.writes; i++) {
			struct write *write = &sim.write[i];
			if (sim.tag[write->tag].partition != e.partition || !node_has(n, i) ||
			    vector_covers(&history, write->stamp))
				continue;
			write->origin_lost = write->all_lost = write->is_set_aside = true;
			write->acked = write->durable = 0;
		}
	}
}

void check_loss(struct node *n, enum loss loss)
{
	n->lost_us = sim.now_us;
	n->was_emptied |= loss == LOSE_DISK;
	check_forget_watermarks(n);
	if (loss >= LOSE_WAL)
		sim.disk_lost_us = sim.now_us;
	if (sim.is_strong) {
		strong_note_loss(n, loss);
		return;
	}
	for (unsigned i = 0; i < sim.writes; i++) {
		struct write *write = &sim.write[i];
		if (loss >= LOSE_WAL)
			write->durable &= ~(1u << n->index);
		sim_require(!(write->durable >> n->index & 1) || node_has(n, i),
			    "WAITAOF counted node %u, which has lost write %u", n->id, i);
		if (loss == LOSE_DISK) /* with all that it knew to be stable, and its bans */
			write->settled_without &= ~(1u << n->index);
		if ((write->origin != n->index && !write->origin_lost) || node_has(n, i))
			continue;
		bool survives = false;
		EACH_NODE (other)
			survives |= node_has(other, i);
		if (!write->origin_lost) {
			sim_require(loss != LOSE_NOTHING, "recovery lost write %u", i);
			sim_require(!survives || loss != LOSE_TAIL || !n->fsyncs_always,
				    "write %u left before it was durable", i);
			sim.writes_rescued += survives;
		}
		write->origin_lost = true;
		write->all_lost |= !survives;
	}
	moves_note_loss(loss);
}

static void check_sum(struct node *n, unsigned tag, const char *line, long long expected)
{
	const char *reply = workload_command(n, tag, line, 0);
	long long found = strtoll(strchr(reply, '\n'), NULL, 10);
	sim_require(found == expected, "wrong sum on node %u: %s of %s is %lld, not %lld", n->id,
		    line, sim.tag[tag].text, found, expected);
}

static void check_queue(struct node *n, unsigned write)
{
	const struct entry *e = find(n, sim.write[write].tag, "@queue#", write);
	const struct stream_name name = { (const uint8_t *)"g", 1 };
	const struct stream_group *g = e != NULL ? stream_group_find(stream_of(e), name) : NULL;
	sim_require(g != NULL && g->last.ms == 2 && g->entries_read == 2 && g->pending.count == 1 &&
			    stream_pending_find(g, (struct stream_id){ 1, 0 }) != NULL,
		    "the group of write %u would not continue exactly on node %u", write, n->id);
}

/* A node that starts empty knows no bans. If it meets a forgotten node while it reaches no member
 * that knows of the ban, it takes that node's writes and passes them on. A member then has to
 * report them. */
static bool may_evade_ban(const struct write *write)
{
	EACH_NODE (n) {
		if (n->was_emptied && n->index != write->origin)
			return sim.node[write->origin].members.is_doomed;
	}
	return false;
}

/* A Bloom filter has no false negative, and a sketch counts each increment once. */
static void check_filters(struct node *n, const long long *sum)
{
	for (unsigned i = 0; i < sim.writes; i++) {
		if (sim.write[i].amount != 0 && node_has(n, i))
			sim_require(strcmp(workload_command(n, sim.write[i].tag,
							    "BF.EXISTS @bloom #", i),
					   ":1\r\n") == 0,
				    "the filter of node %u lacks item %u", n->id, i);
	}
	for (unsigned tag = 0; tag < sim.tags; tag++) {
		const char *reply = workload_command(n, tag, "CMS.QUERY @sketch sum", 0);
		sim_require(strtoll(strchr(reply, ':') + 1, NULL, 10) == sum[tag],
			    "wrong sketch on node %u: %s is not %lld", n->id, reply, sum[tag]);
	}
}

void check_node(struct node *n)
{
	long long sum[TAGS_MAX] = { 0 };
	EACH_WORKER (w, n) {
		if (gate_has(w->h.sh.page, GATE_MERGING))
			return; /* no client can look */
	}
	for (unsigned i = 0; i < sim.writes; i++) {
		const struct write *write = &sim.write[i];
		bool has = node_has(n, i);
		sim_require(!has || write->settled_without == 0 || n->members.is_doomed ||
				    may_evade_ban(write),
			    "write %u arrived after stable_ms", i);
		sum[write->tag] += has ? write->amount : 0;
		if (write->kind != WRITE_CREATE)
			continue;
		if (has && write->has_queue)
			check_queue(n, i);
		bool is_deleted = write->deleted_by != 0 && node_has(n, write->deleted_by);
		bool exists = find(n, write->tag, "@key#", i) != NULL;
		sim_require(!exists || !is_deleted, "deleted key %u returned on node %u", i, n->id);
		sim_require(exists == has || is_deleted, "write %u is torn on node %u", i, n->id);
	}
	for (unsigned tag = 0; tag < sim.tags; tag++) {
		check_sum(n, tag, "GET @sum", sum[tag]);
		check_sum(n, tag, "HGET @hash sum", -sum[tag]);
		check_sum(n, tag, "ZSCORE @zset sum", sum[tag]);
	}
	if (sim.has_filters)
		check_filters(n, sum);
}

static const struct vector *vector_of(struct node *n, unsigned p)
{
	return replicated_vector(&node_worker(n, p)->h.sh, p);
}

static bool is_online(struct node *n)
{
	static struct mesh_status status;
	if (n->mesh == NULL || n->cross.shards != 0)
		return false;
	EACH_WORKER (w, n) {
		if (gate_has(w->h.sh.page, GATE_MERGING))
			return false;
	}
	mesh_status(n->mesh, &status);
	for (unsigned i = 0; i < status.peer_count; i++) {
		if (status.peer[i].state != MESH_PEER_ONLINE || status.peer[i].lag_bytes != 0)
			return false;
	}
	return status.peer_count == sim.nodes - 1;
}

static void find_unordered(void *item, void *arg)
{
	struct zset_iter it;
	zset_iter_init(&it, item, 0, false);
	for (struct zset_element el; zset_iter_next(&it, &el);) {
		uint64_t range[3]; /* types/string/crdt/ranges.h */
		memcpy(range, el.bytes, sizeof(range));
		*(bool *)arg |= range[1] > INT64_MAX;
	}
}

bool check_has_unordered(struct node *n)
{
	bool is_found = false;
	for (unsigned i = 0; i < sim.tags * BH_MEMBER_DBS; i++) {
		unsigned p = sim.tag[i / BH_MEMBER_DBS].partition;
		const struct keyspace *ks =
			keyspace_at(&node_worker(n, p)->h.sh,
				    hidden_db(i % BH_MEMBER_DBS, HIDDEN_PATCHES), p);
		for (uint64_t cursor = 0; ks != NULL && ks->keys.count > 0;) {
			cursor = dict_scan(&ks->keys, cursor, find_unordered, &is_found);
			if (cursor == 0)
				break;
		}
	}
	return is_found;
}

static bool has_converged(void)
{
	if (!membership_is_whole())
		return false;
	EACH_NODE (n) {
		if (!is_online(n) || check_has_unordered(n))
			return false;
	}
	EACH_NODE (n) {
		struct node *next = &sim.node[(n->index + 1) % sim.nodes];
		for (unsigned p = 0; p < BH_PARTITIONS; p++) {
			if (!vector_includes(vector_of(n, p), vector_of(next, p)))
				return false;
		}
	}
	return true;
}

static void list_key(struct entry *e, void *arg)
{
	uint32_t len;
	const uint8_t *name = entry_key(e, &len);
	wire_put_bytes(arg, (struct slice){ name, len });
}

void check_each_key(struct worker *w, void (*visit)(struct worker *, unsigned, const struct key *))
{
	struct buf names = { 0 };
	for (unsigned db = 0; db < BH_MEMBER_DBS; db++) {
		buf_clear(&names);
		for (uint64_t cursor = 0; keyspace_count(&w->h.sh, db) > 0 &&
					  cursor >> DICT_CURSOR_BITS < BH_PARTITIONS;)
			cursor = keyspace_scan(&w->h.sh, db, cursor, BH_PARTITIONS - 1, list_key,
					       &names);
		for (struct wire in = wire_of(slice_of_buf(&names)); in.left > 0;) {
			struct slice name = wire_bytes(&in);
			struct key k;
			key_init(&k, name.ptr, name.len);
			visit(w, db, &k);
		}
	}
	buf_free(&names);
}

static void compare_with_next(struct worker *w, unsigned db, const struct key *k)
{
	struct node *next = &sim.node[(w->node->index + 1) % sim.nodes];
	sim_require(net_same_key(worker_enter(w), worker_enter(node_worker(next, k->partition)), db,
				 k),
		    "nodes %u and %u differ in %s %.*s of database %u", w->node->id, next->id,
		    value_type_name(entry_type(keyspace_find(&w->h.sh, db, k))), (int)k->len,
		    (const char *)k->ptr, db);
}

unsigned worker_library(const struct worker *w, unsigned name)
{
	const uint8_t letter = (uint8_t)('a' + name);
	const struct library *lib = libraries_find(&w->h.sh, &letter, 1);
	return lib != NULL ? *library_code(lib) : 0;
}

static bool have_same_libraries(void)
{
	EACH_NODE (n) {
		EACH_WORKER (w, n) {
			for (unsigned name = 0; name < LIBRARY_NAMES; name++) {
				if (worker_library(w, name) ==
				    worker_library(sim.node->worker, name))
					continue;
				sim_trace("shard %u of node %u has library %c = %u", w->h.sh.index,
					  n->id, 'a' + name, worker_library(w, name));
				return false;
			}
		}
	}
	return true;
}

void check_libraries(void)
{
	sim_require(sim_run_until(have_same_libraries, HEAL_LIMIT_US), "the libraries differ");
}

void check_convergence(void)
{
	const bool is_done = sim_run_until(has_converged, HEAL_LIMIT_US);
	if (!is_done)
		liveness_describe();
	sim_require(is_done, "no convergence");
	EACH_NODE (n)
		check_node(n);
	for (unsigned i = 0; i < sim.writes; i++)
		sim_require(sim.write[i].all_lost || node_has(sim.node, i), "write %u is lost", i);
	EACH_NODE (n) {
		EACH_WORKER (w, n)
			check_each_key(w, compare_with_next);
	}
}

/* Keeps the sets that record the writes; they have no metadata. */
static void delete_key(struct worker *w, unsigned db, const struct key *k)
{
	const struct arg argv[] = { { .ptr = (const uint8_t *)"DEL", .len = 3 },
				    { .ptr = k->ptr, .len = k->len } };
	worker_enter(w)->db = db;
	if (memmem(k->ptr, k->len, "}writes", strlen("}writes")) == NULL)
		BH_ASSERT(harness_run(&w->h, 2, argv));
	worker_leave(w);
}

/* Such epochs stay apart. */
static bool is_of_lost_disk(const struct node *origin, const struct span *s)
{
	static struct member_table table;
	return origin->was_emptied && membership_read(origin, &table) &&
	       s->epoch_start_ms < table.incarnation;
}

static bool is_partition_clean(struct node *n, unsigned p)
{
	const struct vector *v = vector_of(n, p);
	for (uint64_t i = 1; i < v->count; i++) {
		const unsigned id = stamp_node(v->span[i].last);
		if (id == stamp_node(v->span[i - 1].last) &&
		    !is_of_lost_disk(&sim.node[id - 1], &v->span[i - 1]))
			return false;
	}
	if (replicated_has_staged(&node_worker(n, p)->h.sh, p))
		return false;
	for (unsigned db = BH_DBS; db < ALL_DBS && v->count > 0; db++) {
		const struct keyspace *ks = keyspace_at(&node_worker(n, p)->h.sh, db, p);
		if (ks != NULL && ks->keys.count + ks->folded > 0) {
			sim_trace("node %u has metadata in partition %u, database %u, table %u",
				  n->id, p, visible_db(db), (db - BH_DBS) % HIDDEN__COUNT);
			return false;
		}
	}
	return true;
}

static bool is_clean(void)
{
	EACH_WORKER (w, sim.node)
		check_each_key(w, delete_key);
	EACH_NODE (n) {
		EACH_WORKER (w, n) {
			if (w->stable_checked < sim.writes)
				return false;
		}
		for (unsigned p = 0; p < BH_PARTITIONS; p++) {
			if (!is_partition_clean(n, p))
				return false;
		}
	}
	return true;
}

void check_reclamation(void)
{
	sim_require(sim_run_until(is_clean, RECLAIM_LIMIT_US), "metadata is not reclaimed");
	for (unsigned i = 0; i < sim.writes; i++) {
		const struct write *write = &sim.write[i];
		if (!node_has(sim.node, i))
			continue;
		sim_require(write->settled_without == 0 || may_evade_ban(write),
			    "write %u arrived after stable_ms", i);
		sim_require(write->must_report == 0 || sim.unawaited_us > write->at_us,
			    "write %u arrived after stable_ms, and no node reported it", i);
	}
}
