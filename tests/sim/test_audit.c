/* The digest audit in scripted situations. All times are simulated. */
#include <stdio.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/crdt/audit.h"
#include "bulkhead/store/mutate.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/tx.h"
#include "../unit/test_base.h"
#include "causal.h"
#include "sim.h"

static struct node *const a = &sim.node[0], *const b = &sim.node[1], *const c = &sim.node[2];
enum { TAG = 0 };

static const char *run(struct node *n, const char *line)
{
	return workload_command(n, TAG, line, 0);
}

static struct mesh_audit_status audit_of(const struct node *n)
{
	static struct mesh_status status;
	mesh_status(n->mesh, &status);
	return status.audit;
}

static void start(unsigned nodes)
{
	sim_init(1, nodes);
	sim.audit_interval_ms = 1000;
	sim_start();
	sim_run(2 * SECOND);
}

/* Until a whole audit has begun and ended. */
static void await_audit(void)
{
	uint64_t goal = audit_of(a).audits + 2, limit_us = sim.now_us + 300 * SECOND;
	while (audit_of(a).audits < goal) {
		ck_assert_uint_lt(sim.now_us, limit_us);
		sim_run(100 * MS);
	}
}

static void assert_logged(const struct node *n, const char *text)
{
	ck_assert_msg(memmem(n->log.data, n->log.len, text, strlen(text)), "no '%s' in:\n%.*s",
		      text, (int)n->log.len, n->log.data);
}

/* The collections are large enough for tables, and for a digest in several pieces. */
static const struct damage {
	const char *fill, *damage, *read, *expected;
} damages[] = {
	{ "SET @k v", "DEL @k", "GET @k", "$1\r\nv\r\n" },
	{ "SET @other v", "SET @k v", "EXISTS @k", ":0\r\n" },
	{ "SET @k v", "DEBUG DIVERGE @k w", "GET @k", "$1\r\nv\r\n" },
	{ "SET @k v", "SADD @other m", "EXISTS @other", ":0\r\n" },
	{ "INCR @k", "INCR @k", "GET @k", "$3\r\n600\r\n" },
	{ "SETRANGE @k #000 x", "SETRANGE @k 400000 y", "GETRANGE @k 400000 400000",
	  "$1\r\nx\r\n" },
	{ "PFADD @k a", "PFADD @k b", "PFCOUNT @k", ":1\r\n" },
	{ "SADD @k m#", "SREM @k m500", "SCARD @k", ":600\r\n" },
	{ "SADD @k #", "EXPIRE @k 1000", "TTL @k", ":-1\r\n" },
	{ "HINCRBY @k f# 1", "HSET @k f500 2", "HGET @k f500", "$1\r\n1\r\n" },
	{ "HSET @k f# v", "HEXPIRE @k 1000 FIELDS 1 f9", "HTTL @k FIELDS 1 f9", "*1\r\n:-1\r\n" },
	{ "ZADD @k # m#", "ZADD @k 7 m500", "ZSCORE @k m500", "$3\r\n500\r\n" },
	{ "RPUSH @k #", "LSET @k 500 x", "LINDEX @k 500", "$3\r\n501\r\n" },
	{ "RPUSH @k #", "DEL @k", "LLEN @k", ":600\r\n" },
	{ "XADD @k #-1 f v", "XDEL @k 500-1", "XLEN @k", ":600\r\n" },
	{ "XGROUP CREATE @k g $ MKSTREAM", "XGROUP DESTROY @k g", "XGROUP CREATECONSUMER @k g c",
	  ":1\r\n" },
};

START_TEST(test_audit_repairs_every_type)
{
	start(3);
	for (unsigned i = 0; i < COUNT_OF(damages); i++) {
		const struct damage *d = &damages[i];
		struct node *victim = &sim.node[i % 3];
		uint64_t repairs = audit_of(victim).repairs;
		for (unsigned number = 1; number <= 600; number++)
			(void)workload_command(b, TAG, d->fill, number);
		await_audit();
		ck_assert_uint_eq(audit_of(c).divergences, i);
		divergence_plant(victim, TAG, d->damage);
		await_audit();
		ck_assert_msg(audit_of(victim).repairs == repairs + 1, "after %s", d->damage);
		ck_assert_str_eq(run(victim, d->read), d->expected);
		(void)run(victim, "DEL @k @other");
		check_convergence();
	}
	ck_assert_uint_eq(audit_of(c).unrepaired, 0);
	sim_heal_and_finish();
}
END_TEST

static uint64_t spans_of(struct node *n, const struct node *origin)
{
	const unsigned p = sim.tag[TAG].partition;
	const struct vector *v = replicated_vector(&node_worker(n, p)->h.sh, p);
	uint64_t count = 0;
	for (uint64_t i = 0; i < v->count; i++)
		count += stamp_node(v->span[i].last) == origin->id;
	return count;
}

static void restart_and_write(struct node *seed, enum loss loss)
{
	disk_fsync(seed);
	disk_power_off(seed, loss, SECOND);
	sim_run(8 * SECOND);
	(void)run(seed, "SET @other v");
	sim_run(5 * SECOND);
}

/* A node joins through the seed alone and copies a write. Then the seed loses its disk, so nobody
 * waits for that unknown member. The caller has called sim_init() for three nodes. */
static void lose_track_of(struct node *unknown, struct node *seed, unsigned earlier_disks)
{
	sim.has_diverged = true;
	EACH_NODE (n) {
		n->listed = 1u << seed->index;
		n->has_partial_list = true;
	}
	unknown->resume_us = NEVER;
	sim_start();
	sim_run(3 * SECOND);
	for (unsigned i = 0; i < earlier_disks; i++)
		restart_and_write(seed, LOSE_DISK);
	(void)run(seed, "SET @deleted v");
	(void)run(seed, "INCRBY @count 1");
	sim_run(SECOND);
	network_cut(seed, b);
	network_cut(b, unknown);
	sim_run(5 * SECOND);
	(void)run(seed, "SET @lost v");
	if (earlier_disks == 0) /* a tracked write has to survive */
		(void)workload_increment(seed, TAG);
	unknown->resume_us = 0;
	sim_run(3 * SECOND);
	ck_assert_str_eq(run(unknown, "EXISTS @lost @deleted"), ":2\r\n");

	network_cut(seed, unknown);
	disk_power_off(seed, LOSE_DISK, SECOND);
	seed->blocked_until_us[b->index] = b->blocked_until_us[seed->index] = 0;
	sim_run(2 * SECOND);
	(void)run(b, "DEL @deleted");
	(void)run(seed, "INCRBY @count 10");
	(void)run(b, "INCRBY @count 100");
	(void)run(unknown, "INCRBY @count 1000");
	sim_run(10 * SECOND);
	ck_assert_uint_eq(node_status(b)->members, 2);
}

/* The seed loses disks until it has too many epochs to keep them apart. */
static void merge_blindly(struct node *seed)
{
	for (uint64_t spans = 0; spans_of(b, seed) > spans;) {
		spans = spans_of(b, seed);
		ck_assert_uint_le(spans, 17);
		restart_and_write(seed, LOSE_DISK);
	}
}

START_TEST(test_audit_is_not_needed_however_late_an_unknown_member_returns)
{
	sim_init(1, 3);
	lose_track_of(c, a, 0);
	for (unsigned i = 0; i < 20; i++) /* these epochs are merged */
		restart_and_write(a, LOSE_NOTHING);
	for (unsigned i = 0; i < 10; i++)
		restart_and_write(a, LOSE_DISK);
	sim_run(1000 * SECOND);
	ck_assert_uint_eq(spans_of(b, a), 12);
	faults_heal();
	check_convergence();
	ck_assert_str_eq(run(b, "MGET @lost @deleted @count"),
			 "*3\r\n$1\r\nv\r\n$-1\r\n$4\r\n1111\r\n");
	ck_assert_uint_ne(node_status(b)->revived_id, 0);
	check_reclamation();
	ck_assert_uint_ne(sim.write[0].must_report, 0);
	ck_assert(partset_is_empty(&c->saved));
	sim_finish();
}
END_TEST

/* The merge of the epochs reaches it as a delta, or by a state sync. It is written meanwhile. */
START_TEST(test_audit_an_unknown_member_saves_its_keys_before_it_loses_any)
{
	for (unsigned i = 0; i < 4; i++) {
		sim_init(1, 3);
		causal_enable(i & 2);
		sim.audit_interval_ms = 1000;
		sim.piece_bytes = 64;
		lose_track_of(c, a, 10); /* the oldest epochs always stay apart */
		for (unsigned number = 0; number < 100; number++)
			(void)workload_command(c, TAG, "SET @key# v", number);
		merge_blindly(a);
		if (i & 1) {
			restart_and_write(a, LOSE_NOTHING);
			restart_and_write(b, LOSE_NOTHING);
		}
		c->cannot_save = true;
		faults_heal();
		sim_run(100 * SECOND);
		ck_assert_str_eq(run(c, "EXISTS @lost"), ":1\r\n");
		c->cannot_save = false;
		for (unsigned number = 0; number < 200; number++, sim_run(MS)) {
			if (workload_admits(c, TAG))
				(void)workload_command(c, TAG, "SET @new# v", number);
		}
		sim_run(10 * SECOND);
		await_audit();
		check_convergence();
		ck_assert_str_eq(run(a, "MGET @deleted @count"), "*2\r\n$-1\r\n$4\r\n1111\r\n");
		ck_assert(partset_has(&c->saved, sim.tag[TAG].partition));
		ck_assert(partset_is_empty(&a->saved) && partset_is_empty(&b->saved));
		assert_logged(c, "has saved its data in unsent/");
		sim_finish();
	}
}
END_TEST

/* The unknown member has the highest id or the lowest. After a restart, only the data shows how far
 * the watermarks had got. Its shards may still be loading when it connects. */
START_TEST(test_audit_begins_at_once_when_an_unknown_member_returns)
{
	for (unsigned i = 0; i < 6; i++) {
		struct node *unknown = i & 1 ? a : c, *seed = i & 1 ? c : a;
		sim_init(1, 3);
		sim.audit_interval_ms = 1000ull * 3600 * 1000;
		lose_track_of(unknown, seed, 0);
		restart_and_write(seed, LOSE_NOTHING);
		EACH_NODE (n) {
			if (i & 2)
				node_kill_gossip(n, 0);
		}
		faults_heal();
		if (i & 4) {
			disk_fsync(unknown);
			disk_power_off(unknown, LOSE_NOTHING, 0);
			EACH_WORKER (w, unknown)
				w->resume_us = unknown->loading_until_us = sim.now_us + 5 * SECOND;
			sim_run(5 * SECOND);
			ck_assert_uint_eq(node_status(b)->members, 3);
		}
		sim_run(3 * SECOND);
		assert_logged(b, "no remaining member knew of that node");
		sim_run(10 * SECOND);
		check_convergence();
		ck_assert_str_eq(run(b, "MGET @lost @count"), "*2\r\n$1\r\nv\r\n$4\r\n1111\r\n");
		ck_assert_uint_eq(audit_of(unknown).audits, 1);
		sim_finish();
	}
}
END_TEST

START_TEST(test_audit_saves_what_it_replaces)
{
	start(3);
	(void)run(a, "SET @k v");
	await_audit();
	divergence_plant(c, TAG, "DEBUG DIVERGE @k precious");
	await_audit();
	assert_logged(a, "differs between nodes 1,2 | 3; repaired from node 1");
	buf_append(&c->log, "", 1);
	char line[160], *name = strstr(c->log.data, "\"bulkhead-audit:");
	ck_assert_ptr_nonnull(name);
	snprintf(line, sizeof(line), "GET %.*s", (int)strcspn(name, "\n"), name);
	EACH_NODE (n)
		ck_assert_str_eq(run(n, line), "$8\r\nprecious\r\n");
	disk_fsync(c);
	disk_power_off(c, LOSE_NOTHING, 0);
	ck_assert_str_eq(run(c, "GET @k"), "$1\r\nv\r\n");
	sim_heal_and_finish();
}
END_TEST

START_TEST(test_audit_only_reports_a_key_that_is_too_large_to_save)
{
	start(3);
	(void)workload_command(a, TAG, "SETRANGE @large # x", AUDIT_BYTES_MAX + 1);
	(void)run(a, "BITOP OR @large @large"); /* replaces the patch, and so its metadata */
	(void)run(a, "SET @small v");
	check_convergence();
	divergence_plant(c, TAG, "SETRANGE @large 7 right");
	divergence_plant(c, TAG, "DEBUG DIVERGE @small w");
	await_audit();
	await_audit();
	assert_logged(a, "too large to keep a copy of; write the key again");
	ck_assert_str_eq(run(c, "GETRANGE @large 7 11"), "$5\r\nright\r\n");
	ck_assert_str_eq(run(c, "GET @small"), "$1\r\nv\r\n");
	ck_assert_uint_eq(audit_of(a).unrepaired, 1);
	(void)run(a, "DEL @large");
	(void)workload_command(a, TAG, "SETRANGE @large # y", AUDIT_BYTES_MAX + 1);
	await_audit();
	ck_assert_uint_eq(audit_of(a).unrepaired, 0);
	ck_assert_str_eq(run(c, "BITCOUNT @large"), ":5\r\n");
	sim_heal_and_finish();
}
END_TEST

/* These commands are sent as a SET, which makes peers drop the origin's reset counter parts. */
START_TEST(test_audit_agrees_after_a_write_in_place_creates_a_key)
{
	static const char *const lines[] = { "SETBIT @k 9 1", "SETRANGE @k 2 x", "PFADD @k a" };
	start(3);
	node_worker(c, sim.tag[TAG].partition)->maintain_us = NEVER;
	for (unsigned i = 0; i < COUNT_OF(lines); i++) {
		(void)run(c, "ZINCRBY @k 1 m");
		sim_run(100 * MS);
		ck_assert_str_eq(run(a, "DEL @k"), ":1\r\n");
		sim_run(100 * MS);
		(void)run(c, lines[i]);
		await_audit();
		ck_assert_uint_eq(audit_of(c).divergences, 0);
		(void)run(c, "DEL @k");
	}
	sim_heal_and_finish();
}
END_TEST

START_TEST(test_audit_covers_hidden_values)
{
	start(3);
	(void)run(a, "SET @k hidden");
	(void)run(b, "SADD @k visible");
	await_audit();
	struct shard *sh = &worker_enter(node_worker(c, sim.tag[TAG].partition))->sh;
	char name[32];
	struct key k;
	unsigned db = hidden_db(TRACKED_DB, HIDDEN_SHADOW + TYPE_STRING);
	key_init(&k, name, (size_t)snprintf(name, sizeof(name), "%sk", sim.tag[TAG].text));
	sim.has_diverged = true;
	tx_begin(sh);
	sh->tx.fixed_stamp = tx_stamp(sh);
	mut_key_remove(sh, db, &k, keyspace_find(sh, db, &k), REMOVE_DELETED);
	sh->tx.fixed_stamp = 0;
	tx_commit(sh);
	await_audit();
	ck_assert_uint_eq(audit_of(c).repairs, 1);
	ck_assert_ptr_nonnull(keyspace_find(sh, db, &k));
	sim_heal_and_finish();
}
END_TEST

START_TEST(test_audit_destroys_nothing_without_a_majority)
{
	start(2);
	(void)run(a, "MSET @deleted v @wrong v");
	(void)run(a, "DEL @deleted");
	await_audit();
	divergence_plant(b, TAG, "DEBUG DIVERGE @deleted v");
	divergence_plant(a, TAG, "DEBUG DIVERGE @wrong w");
	await_audit();
	await_audit();
	ck_assert_str_eq(run(a, "MGET @deleted @wrong"), "*2\r\n$-1\r\n$1\r\nw\r\n");
	ck_assert_str_eq(run(b, "MGET @deleted @wrong"), "*2\r\n$1\r\nv\r\n$1\r\nv\r\n");
	ck_assert_uint_eq(audit_of(b).unrepaired, 2);
	assert_logged(b, "not repaired: no version has a majority");
	(void)run(b, "DEL @deleted");
	(void)run(b, "SET @wrong v");
	await_audit();
	ck_assert_uint_eq(audit_of(b).unrepaired, 0);
	sim_heal_and_finish();
}
END_TEST

START_TEST(test_audit_repairs_only_with_all_members)
{
	start(3);
	(void)run(a, "SET @other v");
	await_audit();
	node_kill_gossip(c, 60 * SECOND);
	divergence_plant(b, TAG, "SET @extra v");
	await_audit();
	assert_logged(a, "not repaired: some members are not online");
	ck_assert_str_eq(run(a, "EXISTS @extra"), ":0\r\n");
	ck_assert_str_eq(run(b, "EXISTS @extra"), ":1\r\n");
	faults_heal();
	sim_run(5 * SECOND);
	await_audit();
	ck_assert_str_eq(run(b, "EXISTS @extra"), ":0\r\n");
	sim_heal_and_finish();
}
END_TEST

/* Vectors are never equal here, and the tables grow and shrink under the scans. */
START_TEST(test_audit_progresses_under_constant_writes)
{
	enum { KEYS = 3000 };
	start(3);
	sim.latency_us = 5 * MS;
	for (unsigned i = 0; i < KEYS; i++)
		(void)workload_command(a, TAG, "SET @cold# v", i);
	check_convergence();
	divergence_plant(b, TAG, "DEL @cold7");
	for (unsigned i = 0; audit_of(a).audits < 4 || audit_of(b).repairs == 0; i++) {
		ck_assert_uint_lt(i, 100000);
		EACH_NODE (n)
			(void)workload_command(n, TAG, i / 300 % 2 ? "DEL @hot#" : "RPUSH @hot# v",
					       i % 300 * 3 + n->index);
		sim_run(2 * MS);
	}
	ck_assert_str_eq(run(b, "EXISTS @cold7"), ":1\r\n");
	ck_assert_uint_eq(audit_of(a).divergences, audit_of(b).repairs);
	ck_assert_uint_eq(audit_of(b).repairs, 1);
	sim_heal_and_finish();
}
END_TEST

static enum audit_result request(struct worker *w, enum audit_op op, struct slice fields,
				 struct buf *answer)
{
	struct buf message = { 0 };
	wire_put_u8(&message, WORKER_AUDIT);
	wire_put_audit_head(&message, &(struct audit_head){ sim.tag[TAG].partition, 1, op });
	buf_append(&message, fields.ptr, fields.len);
	buf_clear(answer);
	ck_assert(replica_serve(w->replica, slice_of_buf(&message), REFUSAL_NONE, answer));
	size_t head_bytes = sizeof(uint32_t) + message.len - fields.len;
	enum audit_result result = (uint8_t)answer->data[head_bytes];
	buf_consume(answer, head_bytes + 1);
	buf_free(&message);
	return result;
}

START_TEST(test_audit_works_in_short_steps)
{
	enum { ELEMENTS = 20000 };
	static const char *const fills[] = { "SET @k# v", "SADD @k m#", "RPUSH @k #",
					     "XADD @k * f #" };
	struct buf answer = { 0 };
	for (unsigned i = 0; i < COUNT_OF(fills); i++) {
		start(1);
		unsigned steps = 1;
		for (unsigned number = 0; number < ELEMENTS; number++)
			(void)workload_command(a, TAG, fills[i], number);
		while (request(a->worker, AUDIT_SCAN, (struct slice){ 0 }, &answer) == AUDIT_AGAIN)
			steps++;
		ck_assert_uint_ge(steps, ELEMENTS / 1500);
		sim_finish();
	}
	buf_free(&answer);
}
END_TEST

START_TEST(test_audit_refuses_a_bad_replacement)
{
	struct buf fields = { 0 }, state = { 0 }, answer = { 0 };
	start(1);
	(void)run(a, "RPUSH @ x y");
	while (request(a->worker, AUDIT_SCAN, (struct slice){ 0 }, &answer) == AUDIT_AGAIN)
		continue;
	wire_put_u8(&fields, TRACKED_DB);
	wire_put_bytes(&fields, (struct slice){ (const void *)sim.tag[TAG].text,
						strlen(sim.tag[TAG].text) });
	ck_assert_int_eq(request(a->worker, AUDIT_GET, slice_of_buf(&fields), &state), AUDIT_DONE);
	/* Every truncation, and at last the whole state with a digest that it does not have. */
	for (size_t len = 0; len <= state.len; len++) {
		fields.len = 1;
		wire_put_u64(&fields, 42);
		buf_append(&fields, state.data, len);
		ck_assert_int_ne(request(a->worker, AUDIT_PUT, slice_of_buf(&fields), &answer),
				 AUDIT_DONE);
	}
	ck_assert_str_eq(run(a, "LLEN @"), ":2\r\n");
	ck_assert_uint_eq(keyspace_count(&a->worker->h.sh, TRACKED_DB), 1);
	buf_free(&fields);
	buf_free(&state);
	buf_free(&answer);
	sim_finish();
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_audit_repairs_every_type),
		TEST_SLOW(test_audit_is_not_needed_however_late_an_unknown_member_returns),
		TEST_SLOW(test_audit_an_unknown_member_saves_its_keys_before_it_loses_any),
		TEST_SLOW(test_audit_begins_at_once_when_an_unknown_member_returns),
		TEST_SLOW(test_audit_saves_what_it_replaces),
		TEST_SLOW(test_audit_only_reports_a_key_that_is_too_large_to_save),
		TEST_SLOW(test_audit_agrees_after_a_write_in_place_creates_a_key),
		TEST_SLOW(test_audit_covers_hidden_values),
		TEST_SLOW(test_audit_destroys_nothing_without_a_majority),
		TEST_SLOW(test_audit_repairs_only_with_all_members),
		TEST_SLOW(test_audit_progresses_under_constant_writes),
		TEST_SLOW(test_audit_works_in_short_steps),
		TEST_SLOW(test_audit_refuses_a_bad_replacement),
	};
	mem_keep_freed();
	return run_tests("audit", tests, COUNT_OF(tests));
}
