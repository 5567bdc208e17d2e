/* State sync by difference, of values that change on every node meanwhile, and with faults while a
 * diff is merged in place. All times are simulated. SEED and ROUNDS work as in test_sim.c. */
#include "bulkhead/base/mem.h"
#include "bulkhead/base/pools.h"
#include "bulkhead/store/gate.h"
#include "causal.h"
#include "file.h"
#include "primary.h"
#include "seeds.h"
#include "suite.h"

enum { SEEDS = 4, LONG_SEEDS = 1000, LONG_LIMIT_S = 3600 };
enum { TAG = 0, ELEMENTS = 100, JOBS = 400, JOB_BYTES = 1000, PIECE = 1024 };
enum { HUGE_BYTES = 60000, TEXT_BYTES = 80 }; /* of a value that fits in no answer; of its parts */

static struct node *const a = &sim.node[0], *const b = &sim.node[1];

static struct worker *worker_of(struct node *n)
{
	return node_worker(n, sim.tag[TAG].partition);
}

static void run(struct node *n, const char *line, uint64_t number)
{
	(void)workload_command(n, TAG, line, number);
}

static void push_jobs(struct node *n, const char *command, unsigned count)
{
	for (unsigned i = 0; i < count; i++) {
		workload_value(n, TAG, command, "@jobs", 0, JOB_BYTES);
		run(n, command[0] == 'L' ? "LTRIM @jobs 0 #" : "LTRIM @jobs -# -1", JOBS);
	}
}

static void change(struct node *n)
{
	static const char *const lines[] = {
		"SETRANGE @string #0 x",
		"SETBIT @huge #00 1",
		"SETRANGE @huge #0 written-in-place-#",
		"APPEND @huge #",
		"PEXPIRE @huge 999999#",
		"SETRANGE @huge 50# x",
		"JSON.SET @document $.o.m# [#]",
		"JSON.DEL @document $.o.m#",
		"JSON.ARRAPPEND @document $.o.m# {\"n\":#}",
		"JSON.NUMINCRBY @document $..n 1",
		"JSON.ARRINSERT @document $.l 1 [#]",
		"JSON.ARRPOP @document $.l #",
		"JSON.ARRAPPEND @document $.l[#] #",
		"JSON.STRAPPEND @document $.s \t\"#\"",
		"LPUSH @list a-rather-long-element-#",
		"RPUSH @list #",
		"LPOP @list",
		"LSET @list # x",
		"LREM @list 0 a-rather-long-element-#",
		"LINSERT @list AFTER a-rather-long-element-# x",
		"SADD @set n#",
		"SREM @set member#",
		"HINCRBY @hash m# 1",
		"HDEL @hash m#",
		"ZINCRBY @zset 1 m#",
		"ZREM @zset m#",
		"XADD @stream * f #",
		"XDEL @stream #-1",
		"XTRIM @stream MAXLEN 1#",
		"XACK @stream g #-1",
		"XREADGROUP GROUP g d COUNT 1 STREAMS @stream >",
		"DEL @item#",
		"SET @item# w",
		"HSET @item# f v",
		"PEXPIRE @set 999999#",
	};
	static const char *const rare[] = { "DEL @list",   "DEL @hash",
					    "DEL @stream", "SUNIONSTORE @set @set",
					    "SET @huge #", "DEL @huge" };
	if (workload_admits(n, TAG))
		run(n, one_in(400) ? rare[below(COUNT_OF(rare))] : lines[below(COUNT_OF(lines))],
		    1 + below(ELEMENTS));
}

enum mode { EVENTUAL, CAUSAL, PRIMARY };

static void start(uint64_t seed, unsigned nodes, enum mode mode)
{
	sim_init(seed, nodes);
	sim.piece_bytes = PIECE;
	sim.may_grow_backlog = true;
	if (mode == CAUSAL)
		causal_enable(true);
	if (mode == PRIMARY)
		primary_enable(false);
	EACH_NODE (n)
		n->backlog_bytes = 64 << 10;
	sim_start();
	sim_run((mode == PRIMARY ? 4 : 2) * SECOND);
	ck_assert(mode != PRIMARY || primary_of(TAG) == a);
	run(a, "SETRANGE @string # x", 2000);
	run(a, "XGROUP CREATE @stream g # MKSTREAM", 0);
	for (unsigned i = 1; i <= ELEMENTS; i++) {
		run(a, "RPUSH @list a-rather-long-element-#", i);
		run(a, "SADD @set member# other#", i);
		run(a, "HINCRBY @hash m# 1", i);
		run(a, "ZADD @zset 1 m# 2 n#", i);
		run(a, "XADD @stream #-1 f v", i);
		run(a, "SET @item# v", i);
	}
	run(a, "XREADGROUP GROUP g c COUNT # STREAMS @stream >", ELEMENTS / 4);
	push_jobs(a, "RPUSH", JOBS);
	check_convergence();
	EACH_NODE (n) {
		n->memory_bytes = node_data_bytes(n) * 3 / 2;
		node_configure(n);
		disk_fsync(n);
	}
	sim.pieces = 0;
}

static void add_texts(struct node *n, unsigned first, unsigned count)
{
	char line[TEXT_BYTES + 64];
	snprintf(line, sizeof(line), "JSON.SET @document $.t# [\"%0*d\"]", TEXT_BYTES, 0);
	for (unsigned i = first; i < first + count; i++)
		run(n, line, i);
}

static void add_huge_values(void)
{
	EACH_NODE (n) {
		n->memory_bytes += HUGE_BYTES * 3;
		node_configure(n);
	}
	run(a, "SETRANGE @huge # x", HUGE_BYTES);
	run(a, "JSON.SET @document $ {\"n\":#,\"s\":\"\",\"l\":[[],[],[]],\"o\":{\"m1\":[]}}", 0);
	add_texts(a, 0, 300);
	check_convergence();
	EACH_NODE (n)
		disk_fsync(n);
	sim.pieces = 0;
}

static void finish(void)
{
	faults_heal();
	check_convergence();
	ck_assert_uint_eq(sim.pieces, 0);
	sim_run(2 * SECOND);
	EACH_NODE (n)
		ck_assert(!causal_is_gated(n) && file_bytes(n)->len == 0);
	sim_finish();
}

static bool is_merging(struct node *n)
{
	return gate_has(worker_of(n)->h.sh.page, GATE_MERGING);
}

static void restart(struct node *n, unsigned how)
{
	if (how == 0)
		node_kill_gossip(n, 10 * MS);
	else if (how == 1)
		worker_kill(worker_of(n), 10 * MS);
	else if (how == 2)
		disk_checkpoint(n);
	if (how >= 2)
		disk_power_off(n, LOSE_TAIL, 10 * MS);
}

/* ---- random runs ---- */

static void run_seed(uint64_t seed)
{
	start(seed, 3, seed % 4 == 0 ? CAUSAL : EVENTUAL);
	add_huge_values();
	EACH_NODE (n) {
		node_kill_gossip(n, 100 * MS);
		add_texts(n, below(600), below(150));
		for (unsigned left = below(300); left > 0; left--)
			change(n);
		if (n == a)
			push_jobs(a, seed % 2 ? "LPUSH" : "RPUSH", 100 + below(JOBS));
		disk_fsync(n);
		if (one_in(2))
			disk_power_off(n, LOSE_NOTHING, below(1000) * MS);
	}
	for (unsigned step = 0; step < 400; step++) {
		struct node *n = &sim.node[below(sim.nodes)];
		change(n);
		if (is_merging(n) && one_in(4))
			restart(n, below(4));
		sim_run(below(10) * MS);
	}
	faults_heal();
	check_convergence();
	ck_assert_uint_gt(sim.spool_steps, 0);
	sim_finish();
}

START_TEST(test_diff_converges_under_writes_and_faults)
{
	const struct seeds seeds = seeds_begin(SEEDS, LONG_SEEDS);
	for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++)
		run_seed(seed);
}
END_TEST

/* ---- keys that vanish and return ---- */

enum { CHURN_KEYS = 120, CHURN_ELEMENTS = 3, LARGE_ELEMENTS = 40, HUGE_KEYS = 2 };

/* In these lines, "$" is an element's number, and "#" the key's. */
static const struct churn_type {
	const char *add[2], *remove[2];
} churn_types[] = {
	{ { "SADD @k# a-rather-long-member-$" }, { "SREM @k# a-rather-long-member-$" } },
	{ { "HSET @k# $ a-rather-long-value", "HINCRBY @k# $ 1" },
	  { "HDEL @k# $", "HPEXPIRE @k# 2 FIELDS 1 $" } },
	{ { "ZADD @k# 1 m$", "ZINCRBY @k# 1 m$" }, { "ZREM @k# m$", "ZPOPMIN @k#" } },
	{ { "RPUSH @k# a-rather-long-element-$", "LPUSH @k# $" }, { "LPOP @k#", "RPOP @k# 2" } },
	{ { "XADD @k# * f $", "XGROUP CREATE @k# g$ 0 MKSTREAM" },
	  { "XTRIM @k# MAXLEN $", "XGROUP DESTROY @k# g$" } },
	{ { "XADD @k# * f $", "XREADGROUP GROUP g$ c COUNT 2 STREAMS @k# >" },
	  { "XGROUP CREATE @k# g$ 0 MKSTREAM", "XGROUP DELCONSUMER @k# g$ c" } },
	{ { "INCRBY @k# $" }, { "GETDEL @k#", "SET @k# $" } },
	{ { "APPEND @k# a-rather-long-text-$", "SETRANGE @k# $ x" }, { "SET @k# $" } },
	{ { "JSON.MERGE @k# . {\"m$\":[1]}" }, { "JSON.DEL @k# .m$", "JSON.DEL @k#" } },
	{ { "BF.ADD @k# $" }, { "UNLINK @k#" } },
	{ { "CF.ADD @k# $" }, { "CF.DEL @k# $" } },
};

static const struct churn_type *type_of_key[CHURN_KEYS];

static void run_on_elements(struct node *n, const char *const lines[2], unsigned key,
			    unsigned first, unsigned count)
{
	const char *line = lines[lines[1] != NULL && one_in(2)], *element = strchr(line, '$');
	for (unsigned i = first; i < first + count; i++) {
		char text[128];
		if (element != NULL)
			snprintf(text, sizeof(text), "%.*s%u%s", (int)(element - line), line, i,
				 element + 1);
		run(n, element != NULL ? text : line, key);
	}
}

/* Gives the key a string or a filter that fits in no answer, or one that does. */
static void replace_huge(struct node *n, unsigned key, bool fits)
{
	const unsigned bytes = fits ? HUGE_BYTES / 8 : HUGE_BYTES * 3 / 4;
	char line[64];
	if (key % 2 == 0) {
		workload_value(n, TAG, "SET", "@huge#", key, bytes);
		return;
	}
	snprintf(line, sizeof(line), "CMS.INITBYDIM @huge# %u 3", bytes / 12);
	run(n, "DEL @huge#", key);
	run(n, line, key);
	run(n, "CMS.INCRBY @huge# first 1", key);
}

static void churn_huge(struct node *n)
{
	const unsigned key = below(HUGE_KEYS);
	char line[64];
	snprintf(line, sizeof(line),
		 key % 2 == 0 ? "SETRANGE @huge# %u x" : "CMS.INCRBY @huge# %u 1",
		 (unsigned)below(HUGE_BYTES / 8));
	if (one_in(3))
		replace_huge(n, key, one_in(3));
	else
		run(n, one_in(10) ? "DEL @huge#" : line, key);
}

static void churn(struct node *n)
{
	static const char *const removals[] = { "DEL @k#", "PEXPIRE @k# 3" };
	static const char *const moves[] = { "RENAME @k$ @k#", "COPY @k$ @k# REPLACE" };
	const unsigned key = below(CHURN_KEYS), other = below(CHURN_KEYS), choice = below(40);
	const unsigned first = below(CHURN_ELEMENTS);
	const unsigned count = one_in(30) ? LARGE_ELEMENTS : 1 + below(CHURN_ELEMENTS - first);
	if (!workload_admits(n, TAG))
		return;
	if (choice < 14) {
		run_on_elements(n, type_of_key[key]->add, key, first, count);
	} else if (choice < 32) {
		run_on_elements(n, type_of_key[key]->remove, key, first, count);
	} else if (choice < 35) {
		run_on_elements(n, removals, key, 0, 1);
	} else if (choice < 37) {
		run_on_elements(n, moves, key, other, 1);
		type_of_key[key] = type_of_key[other];
	} else if (choice < 39) {
		run(n, "DEL @k#", key);
		type_of_key[key] = &churn_types[below(COUNT_OF(churn_types))];
		run_on_elements(n, type_of_key[key]->add, key, first, count);
	} else {
		churn_huge(n);
	}
}

static struct node *churning_node(enum mode mode)
{
	return mode == PRIMARY ? primary_of(TAG) : &sim.node[below(sim.nodes)];
}

/* The nodes have too little memory for the partition twice, so they spool a large diff. */
static void start_with_room_for_huge(uint64_t seed, unsigned nodes, enum mode mode)
{
	start(seed, nodes, mode);
	EACH_NODE (n) {
		n->memory_bytes += 5 * HUGE_BYTES;
		node_configure(n);
	}
}

static void overflow_backlog(void)
{
	for (unsigned i = 0; i < 8 * a->backlog_bytes / JOB_BYTES; i++) /* it may have grown */
		workload_value(a, TAG, "SET", "@burst", 0, JOB_BYTES);
	sim.answers = 0;
}

/* The last node misses more than the backlog holds. The writes go on until it has nearly caught up,
 * and no longer, since later ones could overwrite a wrong value. */
static void catch_up_under_churn(enum mode mode)
{
	struct node *lagging = &sim.node[sim.nodes - 1];
	const unsigned writes_per_answer = 1 + below(8), answers = 10 + below(200);
	node_kill_gossip(lagging, 10 * MS);
	for (unsigned left = 50 + below(200); left > 0; left--)
		churn(churning_node(mode));
	for (unsigned left = below(2 * HUGE_KEYS); left > 0; left--)
		replace_huge(a, below(HUGE_KEYS), one_in(3));
	overflow_backlog();
	for (const uint64_t end_us = sim.now_us + SECOND;
	     sim.answers < answers && sim.now_us < end_us;) {
		const uint64_t before = sim.answers;
		sim_run(MS / 2);
		for (unsigned i = 0; i < writes_per_answer && sim.answers > before; i++)
			churn(churning_node(mode));
	}
	sim_run(SECOND); /* for the TTLs */
	check_convergence();
}

static void run_churn(uint64_t seed)
{
	const enum mode mode = seed % 2 == 0 ? PRIMARY : seed % 8 == 7 ? CAUSAL : EVENTUAL;
	start_with_room_for_huge(seed, mode == PRIMARY || seed % 4 == 1 ? 3 : 2, mode);
	for (unsigned key = 0; key < CHURN_KEYS; key++) {
		type_of_key[key] = &churn_types[below(COUNT_OF(churn_types))];
		run_on_elements(a, type_of_key[key]->add, key, 0,
				one_in(10) ? LARGE_ELEMENTS : CHURN_ELEMENTS);
	}
	check_convergence();
	for (unsigned round = 0; round < 4; round++)
		catch_up_under_churn(mode);
	sim_finish();
}

START_TEST(test_diff_converges_while_keys_vanish_and_return)
{
	const struct seeds seeds = seeds_begin(2 * SEEDS, LONG_SEEDS);
	for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++)
		run_churn(seed);
}
END_TEST

/* Returns false if the comparison ends before that many answers. */
static bool await_answers(unsigned count)
{
	for (const uint64_t end_us = sim.now_us + SECOND / 2;
	     sim.answers < count && sim.now_us < end_us;)
		sim_run(MS / 10);
	return sim.answers >= count;
}

/* The rest of the old value's windows meets a new value, which is later sent whole. */
START_TEST(test_diff_takes_a_huge_value_that_is_replaced_by_a_smaller_one)
{
	for (unsigned key = 0; key < HUGE_KEYS; key++) {
		bool is_comparing = true;
		for (unsigned answers = 1; is_comparing; answers += 16) {
			start_with_room_for_huge(1, 2, EVENTUAL);
			replace_huge(a, key, false);
			overflow_backlog();
			is_comparing = await_answers(answers);
			replace_huge(a, key, true);
			check_convergence();
			sim_finish();
		}
	}
}
END_TEST

/* The receiver's new entry keeps the stream alive, but not the entries that the source has seen. */
START_TEST(test_diff_removes_the_entries_of_a_deleted_stream_that_the_receiver_writes)
{
	for (unsigned answers = 4; answers <= 16; answers += 4) {
		start(1, 2, EVENTUAL);
		run(a, "XTRIM @stream MAXLEN #", 10);
		check_convergence();
		run(a, "DEL @stream", 0);
		overflow_backlog();
		ck_assert(await_answers(answers));
		run(b, "XADD @stream * f #", 0);
		finish();
	}
}
END_TEST

/* The source's entry arrives below the position of the receiver's group, and before its head. */
START_TEST(test_diff_lets_a_group_deliver_an_entry_that_is_added_meanwhile)
{
	start(1, 2, EVENTUAL);
	overflow_backlog();
	ck_assert(await_answers(40));
	run(a, "XADD @stream #-1 f late", ELEMENTS + 1);
	run(b, "XADD @stream #-1 f v", ELEMENTS + 2);
	run(b, "XREADGROUP GROUP g c COUNT # STREAMS @stream >", ELEMENTS);
	check_convergence();
	ck_assert_ptr_nonnull(
		strstr(workload_command(b, TAG, "XREADGROUP GROUP g c STREAMS @stream >", 0),
		       "late"));
	finish();
}
END_TEST

/* ---- scripted cases ---- */

START_TEST(test_diff_of_one_unsent_job_does_not_resend_the_queue)
{
	start(1, 2, EVENTUAL);
	const uint64_t before = node_status(b)->peer[0].bytes_received;
	run(a, "RPUSH @jobs #", 0);
	disk_fsync(a);
	disk_power_off(a, LOSE_NOTHING, 10 * MS);
	push_jobs(b, "RPUSH", JOBS / 2);
	check_convergence();
	ck_assert_uint_lt(node_status(b)->peer[0].bytes_received - before, JOBS * JOB_BYTES / 2);
	ck_assert_uint_gt(sim.answers, 0);
	finish();
}
END_TEST

/* The increment fails, but lengthens the string. */
START_TEST(test_diff_of_a_huge_string_has_only_its_changes)
{
	static const char *const lines[][2] = {
		{ "SETRANGE @huge # unsent", "SETRANGE @huge # of-the-other-node" },
		{ "BITFIELD @huge OVERFLOW FAIL INCRBY u2 #00000 9", "GETBIT @huge #" },
	};
	for (size_t i = 0; i < COUNT_OF(lines); i++) {
		start(1, 2, EVENTUAL);
		add_huge_values();
		node_kill_gossip(a, 100 * MS);
		run(a, lines[i][0], 5);
		disk_fsync(a);
		disk_power_off(a, LOSE_NOTHING, 10 * MS);
		run(b, lines[i][1], 8);
		push_jobs(b, "RPUSH", JOBS / 2);
		finish();
	}
}
END_TEST

static void rewrite_string(struct node *n, unsigned first, unsigned end)
{
	for (unsigned i = first; i < end; i += 50)
		run(n,
		    n == a ? "SETRANGE @huge # aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
			   : "SETRANGE @huge # bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb",
		    i);
}

/* Each side changes more than an answer takes. A string that is new on both keeps both values.
 * Nodes that stay apart drop the stamps of their ranges. */
START_TEST(test_diff_merges_huge_values_that_both_sides_have_changed)
{
	for (unsigned how = 0; how < 6; how++) {
		const unsigned replacing = how % 3;
		const uint64_t apart_us = how / 3 * 20 * SECOND;
		start(1, 2, EVENTUAL);
		add_huge_values();
		EACH_NODE (n) {
			node_kill_gossip(n, 100 * MS + apart_us);
			if ((unsigned)(n - a) < replacing)
				run(n, "SET @huge #", 0);
			rewrite_string(n, n == a ? 0 : HUGE_BYTES / 3,
				       n == a ? HUGE_BYTES * 2 / 3 : HUGE_BYTES);
			add_texts(n, n == a ? 0 : 200, 250);
		}
		sim_run(apart_us);
		EACH_NODE (n) {
			disk_fsync(n);
			disk_power_off(n, LOSE_NOTHING, 10 * MS);
		}
		finish();
	}
}
END_TEST

/* ---- single values that exceed an answer ---- */

static void run_with(struct node *n, const char *command, const char *path, struct buf *text)
{
	char key[64];
	snprintf(key, sizeof(key), "%sdocument", sim.tag[TAG].text);
	const struct arg argv[] = { { (const uint8_t *)command, (uint32_t)strlen(command) },
				    { (const uint8_t *)key, (uint32_t)strlen(key) },
				    { (const uint8_t *)path, (uint32_t)strlen(path) },
				    { (const uint8_t *)text->data, (uint32_t)text->len } };
	ck_assert(harness_run(worker_enter(worker_of(n)), COUNT_OF(argv), argv));
	ck_assert_int_ne(worker_of(n)->h.reply.data[0], '-');
	worker_leave(worker_of(n));
	buf_free(text);
}

static void put_long_string(struct buf *text, unsigned bytes)
{
	buf_append_str(text, "\"");
	for (const size_t end = text->len + bytes; text->len < end;)
		buf_printf(text, "%u\u00e9\\n", (unsigned)below(1000));
	buf_append_str(text, "\"");
}

static void set_document(struct node *n, const char *path)
{
	struct buf text = { 0 };
	buf_append_str(&text, "{\"n\":0,\"l\":[[]");
	for (unsigned i = 0; i < 1000; i++)
		buf_printf(&text, ",[%u,\"an element\"]", i);
	buf_append_str(&text, "],\"o\":{\"m0\":[]");
	for (unsigned i = 1; i < 400; i++)
		buf_printf(&text, ",\"m%u\":[{\"n\":%u}]", i, i);
	buf_append_str(&text, "},\"s\":");
	put_long_string(&text, HUGE_BYTES / 2);
	buf_append_str(&text, "}");
	run_with(n, "JSON.SET", path, &text);
}

static void extend_document(struct node *n)
{
	struct buf text = { 0 };
	put_long_string(&text, HUGE_BYTES);
	if (n == a)
		run_with(n, "JSON.STRAPPEND", "$.s", &text);
	else
		set_document(n, "$.o.m7");
	buf_free(&text);
}

struct huge_kind {
	const char *create; /* NULL: a document */
	const char *changes[8];
};

static const struct huge_kind huge_kinds[] = {
	{ "BF.RESERVE @filter 0.00000000000000000001 4500", { "BF.ADD @filter #" } },
	{ "CF.RESERVE @filter 60000", { "CF.ADD @filter #", "CF.DEL @filter #" } },
	{ "CMS.INITBYDIM @filter 5000 3", { "CMS.INCRBY @filter # 1 all 1" } },
	{ "TOPK.RESERVE @filter 9 2500 3 0.9", { "TOPK.ADD @filter # #0" } },
	{ NULL,
	  { "JSON.SET @document $.o.m# [#]", "JSON.DEL @document $.o.m#",
	    "JSON.ARRAPPEND @document $.o.m# {\"n\":#}", "JSON.NUMINCRBY @document $.o.m#[0].n 1",
	    "JSON.ARRINSERT @document $.l # [#]", "JSON.ARRPOP @document $.l #",
	    "JSON.ARRAPPEND @document $.l[#] #", "JSON.STRAPPEND @document $.s \t\"#\"" } },
};

static void create_huge(struct node *n, const struct huge_kind *kind)
{
	run(n, "DEL @filter", 0);
	if (kind->create != NULL)
		ck_assert_int_ne(workload_command(n, TAG, kind->create, 0)[0], '-');
	else
		set_document(n, "$");
}

/* Returns how many changes it made. */
static unsigned change_huge(struct node *n, const struct huge_kind *kind, unsigned count)
{
	unsigned done = 0, lines = 0;
	while (lines < COUNT_OF(kind->changes) && kind->changes[lines] != NULL)
		lines++;
	for (; done < count && workload_admits(n, TAG); done++)
		run(n, kind->changes[below(lines)], below(400));
	return done;
}

static uint64_t count_of_all(void)
{
	const char *reply = workload_command(b, TAG, "CMS.QUERY @filter all", 0);
	return strtoul(strchr(reply, ':') + 1, NULL, 10);
}

/* While they are apart, no node, one or both replace the value. Both change it, also during the
 * comparison, and restart during the merge. */
static void merge_huge(uint64_t seed, const struct huge_kind *kind, unsigned replacing)
{
	start(seed, 2, EVENTUAL);
	EACH_NODE (n) {
		n->memory_bytes += HUGE_BYTES * 7 + JOBS / 2 * JOB_BYTES;
		node_configure(n);
	}
	for (unsigned i = 0; i < JOBS / 2; i++) /* so that the partition does not fit twice */
		workload_value(a, TAG, "RPUSH", "@more", 0, JOB_BYTES);
	create_huge(a, kind);
	unsigned changes = change_huge(a, kind, 50), restarts = 0;
	check_convergence();
	sim.pieces = 0;
	EACH_NODE (n) {
		node_kill_gossip(n, 100 * MS);
		if ((unsigned)(n - a) < replacing)
			create_huge(n, kind);
		else if (kind->create == NULL)
			extend_document(n);
		changes += change_huge(n, kind, 60);
		disk_fsync(n);
		disk_power_off(n, LOSE_NOTHING, 10 * MS);
	}
	for (unsigned step = 0; step < 300; step++) {
		struct node *n = &sim.node[below(sim.nodes)];
		changes += change_huge(n, kind, one_in(kind->create != NULL ? 8 : 2));
		if (is_merging(n) && one_in(3) && restarts++ < 2)
			restart(n, below(2));
		sim_run(below(4) * MS);
	}
	faults_heal();
	check_convergence();
	if (kind == &huge_kinds[2] && replacing == 0)
		ck_assert_uint_eq(count_of_all(), changes);
	finish();
}

START_TEST(test_diff_merges_filters_and_writes_that_exceed_an_answer)
{
	const struct seeds seeds = seeds_begin(1, LONG_SEEDS / 20);
	for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
		for (unsigned how = 0; how < 3 * COUNT_OF(huge_kinds); how++)
			merge_huge(seed, &huge_kinds[how / 3], how % 3);
	}
}
END_TEST

/* ---- a document whose edits exceed an answer ---- */

static void edit_document(struct node *n, unsigned count)
{
	static const char *const lines[] = {
		"JSON.SET @document $.o.m# [{\"n\":#},\"\"]",
		"JSON.SET @document $.o.new# #",
		"JSON.DEL @document $.o.m#",
		"JSON.DEL @document $.o.new#",
		"JSON.NUMINCRBY @document $.o.m#[0].n 1",
		"JSON.STRAPPEND @document $.o.m#[1] \t\"#\"",
		"JSON.CLEAR @document $.o.m#[0]",
		"JSON.SET @document $.l[#] [#,[]]",
		"JSON.ARRINSERT @document $.l # [#] []",
		"JSON.ARRPOP @document $.l #",
		"JSON.ARRPOP @document $.l[#]",
		"JSON.ARRAPPEND @document $.l[#] # # #",
		"JSON.ARRTRIM @document $.l[#] 2 3",
		"JSON.ARRTRIM @document $.l 2 -3",
		"JSON.STRAPPEND @document $.s \t\"#\"",
	};
	for (; count > 0 && workload_admits(n, TAG); count--)
		run(n, lines[below(COUNT_OF(lines))], below(400));
}

/* Bits 0 and 1 of `how` make a node replace the document, and bit 2 a large member. */
static void merge_edits(uint64_t seed, unsigned how)
{
	start(seed, 2, EVENTUAL);
	EACH_NODE (n) {
		n->memory_bytes += 3 * JOBS * JOB_BYTES;
		node_configure(n);
	}
	for (unsigned i = 0; i < 3 * JOBS / 2; i++) /* so that the partition does not fit twice */
		workload_value(a, TAG, "RPUSH", "@more", 0, JOB_BYTES);
	set_document(a, "$");
	run(a, "JSON.NUMINCRBY @document $.l[*][0] #", 1);
	run(a, "PEXPIRE @document #", 99999999);
	check_convergence();
	sim.pieces = 0;
	EACH_NODE (n) {
		node_kill_gossip(n, 100 * MS);
		if (how >> (n - a) & 1)
			set_document(n, "$");
		if (how & 4)
			set_document(n, "$.o.m401");
		run(n, "JSON.NUMINCRBY @document $.o..n #", 1);
		edit_document(n, 500);
		disk_fsync(n);
		disk_power_off(n, LOSE_NOTHING, 10 * MS);
	}
	for (unsigned step = 0, restarts = 0; step < 400; step++) {
		struct node *n = &sim.node[below(sim.nodes)];
		edit_document(n, 1);
		if (is_merging(n) && one_in(3) && restarts++ < 2)
			restart(n, below(2));
		sim_run(below(4) * MS);
	}
	faults_heal();
	check_convergence();
	EACH_NODE (n)
		ck_assert_int_ne(workload_command(n, TAG, "PTTL @document", 0)[1], '-');
	finish();
}

START_TEST(test_diff_merges_a_document_whose_edits_exceed_an_answer)
{
	const struct seeds seeds = seeds_begin(5, LONG_SEEDS / 5);
	for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++)
		merge_edits(seed, (seed - 1) % 8);
}
END_TEST

/* Returns the last write that b misses. */
static unsigned leave_behind(void)
{
	start(1, 2, EVENTUAL);
	push_jobs(a, "LPUSH", JOBS);
	return workload_increment(a, TAG);
}

static unsigned begin_merge(void)
{
	const unsigned last = leave_behind();
	while (!is_merging(b)) {
		ck_assert_uint_lt(sim.now_us, 60 * SECOND);
		sim_run(MS / 10);
	}
	return last;
}

static void lose_the_source(unsigned how, bool is_after_merge)
{
	const unsigned last = begin_merge();
	node_kill_gossip(a, 60 * SECOND);
	disk_fsync(b);
	while (is_after_merge && is_merging(b))
		sim_run(100 * MS);
	restart(b, how);
	sim_run(2 * SECOND);
	sim_require(!is_merging(b) && node_has(b, last), "the merge needs its source");
	finish();
}

START_TEST(test_diff_is_merged_to_its_end_without_the_source)
{
	for (unsigned how = 0; how < 4; how++)
		lose_the_source(how, how == 3);
}
END_TEST

START_TEST(test_diff_is_not_begun_from_an_incomplete_file)
{
	(void)leave_behind();
	const uint64_t before = node_status(b)->peer[0].states_received;
	while (node_status(b)->peer[0].states_received == before)
		sim_run(MS / 10);
	node_kill_gossip(a, 60 * SECOND);
	node_kill_gossip(b, 10 * MS);
	sim_run(SECOND);
	ck_assert(sim.spool_steps > 0 && !causal_is_gated(b));
	finish();
}
END_TEST

START_TEST(test_diff_with_a_corrupt_file_comes_again)
{
	(void)begin_merge();
	node_kill_gossip(a, 60 * SECOND);
	node_kill_gossip(b, 10 * MS);
	file_bytes(b)->data[file_bytes(b)->len - 100] ^= 1;
	sim_run(3 * SECOND);
	ck_assert(is_merging(b));
	ck_assert_ptr_nonnull(memmem(b->log.data, b->log.len, "corrupt", strlen("corrupt")));
	finish();
}
END_TEST

START_TEST(test_diff_that_nobody_has_is_given_up)
{
	(void)begin_merge();
	node_kill_gossip(b, 10 * MS);
	file_power_off(b, LOSE_DISK);
	disk_power_off(a, LOSE_WAL, 3 * SECOND);
	sim_run(2 * SECOND);
	ck_assert(is_merging(b));
	check_convergence();
	ck_assert(!is_merging(b));
	sim_finish();
}
END_TEST

START_TEST(test_diff_changes_nothing_without_room_on_disk_or_for_the_result)
{
	for (unsigned is_disk_full = 0; is_disk_full < 2; is_disk_full++) {
		const unsigned last = leave_behind();
		file_limit_size(b, is_disk_full);
		for (unsigned i = 0; i < JOBS && !is_disk_full; i++)
			workload_value(a, TAG, "RPUSH", "@more", 0, JOB_BYTES);
		for (unsigned ms = 0; ms < 1500; ms++) {
			sim_run(MS);
			ck_assert(!causal_is_gated(b));
		}
		ck_assert(!node_has(b, last) && node_status(b)->paused_partitions == 1);
		file_limit_size(b, 0);
		EACH_NODE (n) {
			n->memory_bytes += is_disk_full ? 0 : JOBS * JOB_BYTES;
			node_configure(n);
		}
		finish();
	}
}
END_TEST

/* One write can take the source above the limit of the data. */
START_TEST(test_diff_may_take_the_memory_that_deltas_may)
{
	(void)leave_behind();
	for (unsigned i = 0; i < JOBS / 10; i++)
		workload_value(a, TAG, "RPUSH", "@jobs", 0, JOB_BYTES);
	const unsigned last = workload_increment(a, TAG);
	b->memory_bytes = (node_data_bytes(b) + JOBS / 10 * JOB_BYTES) * 100 / 95;
	node_configure(b);
	sim_run(5 * SECOND);
	ck_assert(node_has(b, last));
	ck_assert_uint_lt(node_data_bytes(b), b->memory_bytes * NODE_FULL_PERCENT / 100);
	finish();
}
END_TEST

START_TEST(test_diff_is_merged_to_its_end_if_memory_runs_short)
{
	const unsigned last = begin_merge();
	const uint64_t memory_bytes = b->memory_bytes;
	b->memory_bytes /= 2;
	node_configure(b);
	sim_run(2 * SECOND);
	ck_assert(!is_merging(b) && node_has(b, last));
	b->memory_bytes = memory_bytes;
	node_configure(b);
	finish();
}
END_TEST

/* Makes b compare a large set or the queue, and returns once a part of that is in the diff. */
static void begin_spooling(bool is_set)
{
	start(1, 2, EVENTUAL);
	a->memory_bytes *= is_set ? 2 : 8; /* room to copy the value, but not to send it whole */
	node_configure(a);
	for (unsigned i = 0; is_set && i < 1500; i++)
		run(a, "SADD @big a-member-with-a-rather-long-name-#", i);
	push_jobs(a, "LPUSH", is_set ? 0 : JOBS);
	for (sim.answers = 0; sim.answers < (is_set ? 130 : 90);) {
		ck_assert_uint_lt(sim.now_us, 60 * SECOND);
		sim_run(MS / 10);
	}
	sim.comparisons = 0;
}

/* The large values travel in large deltas. */
static void replace_value(bool is_set, unsigned how)
{
	static const char *const lines[][4] = {
		{ "COPY @jobs @next", "LTRIM @next # -1", "RENAME @next @jobs" },
		{ "COPY @big @next", "SPOP @next #", "RENAME @next @big" },
	};
	begin_spooling(is_set);
	workload_transaction(a, TAG, lines[is_set], 50);
	while (how < 4 && !is_merging(b)) {
		ck_assert_uint_lt(sim.now_us, 60 * SECOND);
		sim_run(MS / 10);
	}
	if (how < 4) {
		disk_fsync(b);
		restart(b, how);
	}
	check_convergence();
	ck_assert(how < 4 || sim.comparisons == 0);
	finish();
}

START_TEST(test_diff_goes_on_when_a_large_value_is_replaced)
{
	replace_value(false, 4);
	for (unsigned how = 0; how < 2; how++)
		replace_value(true, how);
}
END_TEST

START_TEST(test_diff_has_a_limit_on_disk)
{
	enum { HOT_KEYS = 60, HOT_BYTES = 300 }; /* more than one answer takes */
	begin_spooling(false);
	for (uint64_t written = 0; written < 5 * b->memory_bytes; written += HOT_KEYS * HOT_BYTES) {
		for (unsigned i = 0; i < HOT_KEYS; i++)
			workload_value(a, TAG, "SET", "@hot#", i, HOT_BYTES);
		for (const uint64_t answers = sim.answers, until_us = sim.now_us + 20 * MS;
		     sim.answers == answers && sim.now_us < until_us;)
			sim_run(MS / 10);
		ck_assert_uint_lt(file_bytes(b)->len, 3 * b->memory_bytes);
	}
	faults_heal();
	check_convergence();
	sim_finish();
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		{ "test_diff_converges_while_keys_vanish_and_return",
		  test_diff_converges_while_keys_vanish_and_return,
		  test_is_long() || getenv("ROUNDS") != NULL ? LONG_LIMIT_S : TEST_SLOW_LIMIT_S },
		{ "test_diff_converges_under_writes_and_faults",
		  test_diff_converges_under_writes_and_faults,
		  test_is_long() || getenv("ROUNDS") != NULL ? LONG_LIMIT_S : TEST_SLOW_LIMIT_S },
		{ "test_diff_merges_filters_and_writes_that_exceed_an_answer",
		  test_diff_merges_filters_and_writes_that_exceed_an_answer,
		  test_is_long() || getenv("ROUNDS") != NULL ? LONG_LIMIT_S : TEST_SLOW_LIMIT_S },
		{ "test_diff_merges_a_document_whose_edits_exceed_an_answer",
		  test_diff_merges_a_document_whose_edits_exceed_an_answer,
		  test_is_long() || getenv("ROUNDS") != NULL ? LONG_LIMIT_S : TEST_SLOW_LIMIT_S },
		TEST_SLOW(test_diff_takes_a_huge_value_that_is_replaced_by_a_smaller_one),
		TEST_SLOW(
			test_diff_removes_the_entries_of_a_deleted_stream_that_the_receiver_writes),
		TEST_SLOW(test_diff_lets_a_group_deliver_an_entry_that_is_added_meanwhile),
		TEST_SLOW(test_diff_of_one_unsent_job_does_not_resend_the_queue),
		TEST_SLOW(test_diff_of_a_huge_string_has_only_its_changes),
		TEST_SLOW(test_diff_merges_huge_values_that_both_sides_have_changed),
		TEST_SLOW(test_diff_is_merged_to_its_end_without_the_source),
		TEST_SLOW(test_diff_is_not_begun_from_an_incomplete_file),
		TEST_SLOW(test_diff_with_a_corrupt_file_comes_again),
		TEST_SLOW(test_diff_that_nobody_has_is_given_up),
		TEST_SLOW(test_diff_changes_nothing_without_room_on_disk_or_for_the_result),
		TEST_SLOW(test_diff_may_take_the_memory_that_deltas_may),
		TEST_SLOW(test_diff_is_merged_to_its_end_if_memory_runs_short),
		TEST_SLOW(test_diff_goes_on_when_a_large_value_is_replaced),
		TEST_SLOW(test_diff_has_a_limit_on_disk),
	};
	mem_keep_freed();
	return run_tests("diff", tests, getenv("SEED") != NULL ? 4 : COUNT_OF(tests));
}
