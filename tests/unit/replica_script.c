#include "replica_script.h"

#include <inttypes.h>
#include <stdio.h>

#include "bulkhead/crdt/backlog.h"
#include "bulkhead/store/keyspace.h"
#include "types/stream/store/stream.h"

enum { LINE_BYTES = 256, STEPS = 80 };

static struct net net;

const char *script_words(const char *reply)
{
	static struct buf words;
	buf_clear(&words);
	for (const char *end; (end = strchr(reply, '\r')) != NULL; reply = end + 2) {
		bool is_head = *reply == '*' || *reply == '$';
		const char *blank = words.len > 0 ? " " : "";
		reply += *reply == ':' || *reply == '+';
		if (!is_head)
			buf_printf(&words, "%s%.*s", blank, (int)(end - reply), reply);
		else if (reply[1] == '-')
			buf_printf(&words, "%snil", blank);
	}
	buf_append(&words, "", 1);
	return words.data;
}

uint64_t script_seed(void)
{
	const char *given = getenv("SEED");
	return given != NULL ? strtoull(given, NULL, 10) : 1;
}

/* ---- scripts ---- */

static void send_all(struct net *n, unsigned from, unsigned to, bool by_state)
{
	if (by_state)
		net_send_state(n, from, to);
	else
		(void)net_send_deltas(n, from, to, UINT64_MAX);
}

static const char *try_command(struct net *n, unsigned node, const char *step)
{
	static char failure[4 * LINE_BYTES];
	size_t len = strcspn(step, "=~");
	const char *got = script_words(net_run(n, node, "%.*s", (int)len, step));
	bool is_right = got[0] != '-';
	if (step[len] == '=')
		is_right = strcmp(got, step + len + 2) == 0;
	else if (step[len] == '~')
		is_right = strstr(got, step + len + 2) != NULL;
	snprintf(failure, sizeof(failure), "node %u, %.255s: got %.500s", node, step, got);
	return is_right ? NULL : failure;
}

/* Returns NULL, or what went wrong. */
static const char *try_script(struct net *n, const char *steps, bool by_state)
{
	const char *failure = NULL;
	while (*steps != '\0' && failure == NULL) {
		char step[LINE_BYTES];
		size_t len = strcspn(steps, ";");
		snprintf(step, sizeof(step), "%.*s", (int)len, steps);
		steps += len + strspn(steps + len, "; ");
		unsigned node = (unsigned)(step[0] - '0');
		if (strcmp(step, "sync") == 0) {
			net_sync(n, by_state);
		} else if (step[1] == '>') {
			send_all(n, node, (unsigned)(step[2] - '0'), by_state);
		} else if (step[0] != '*') {
			failure = try_command(n, node, step + 2);
		} else {
			for (node = 0; node < n->count && failure == NULL; node++)
				failure = try_command(n, node, step + 2);
		}
	}
	return failure;
}

void script_run(struct net *n, const char *steps, bool by_state)
{
	const char *failure = try_script(n, steps, by_state);
	ck_assert_msg(failure == NULL, "%s, by %s, in: %s", failure, by_state ? "states" : "deltas",
		      steps);
}

static void check_nothing_is_left(void)
{
	script_run(&net, "sync; 0 DEL k {k}2; sync", false);
	for (unsigned i = 0; i < net.count; i++)
		ck_assert_uint_eq(net_metadata(&net, i), 0);
}

#ifdef BH_FAULT
static void check_planted_bug(const struct script *script)
{
	unsigned failures = 0;
	setenv("BULKHEAD_BREAK", script->planted_bug, 1);
	for (unsigned by_state = 0; by_state < 2; by_state++) {
		net_open(&net, SCRIPT_WRITERS);
		failures += try_script(&net, script->steps, by_state) != NULL;
		net_close(&net);
	}
	unsetenv("BULKHEAD_BREAK");
	ck_assert_msg(failures > 0, "%s was not caught", script->planted_bug);
}
#endif

void script_check_all(const struct script *scripts, size_t count)
{
	net_open(&net, SCRIPT_WRITERS);
	for (size_t i = 0; i < 2 * count; i++) {
		script_run(&net, scripts[i / 2].steps, i % 2 != 0);
		check_nothing_is_left();
	}
	net_close(&net);
#ifdef BH_FAULT
	for (size_t i = 0; i < count; i++) {
		if (scripts[i].planted_bug != NULL)
			check_planted_bug(&scripts[i]);
	}
#endif
}

/* ---- random histories ---- */

struct history {
	const struct workload *w;
	uint64_t seed;
	struct rng rng;
	unsigned commands;
	struct buf line, a, b;
};

/* Small and unequal nodes, so that short values already have several. */
static void shrink_nodes(struct shard *sh, unsigned node)
{
	sh->limits.list_listpack_size = 2 + (int)node;
	sh->limits.stream_node_entries = 2 + node;
}

static void begin_history(struct history *h, const struct workload *w, uint64_t round,
			  unsigned nodes)
{
	*h = (struct history){ .w = w, .seed = script_seed() + round };
	rng_seed(&h->rng, h->seed);
	net_open(&net, nodes);
	for (unsigned i = 0; i < nodes; i++)
		shrink_nodes(&net.node[i].h.sh, i);
}

static void end_history(struct history *h)
{
	net_close(&net);
	buf_free(&h->line);
	buf_free(&h->a);
	buf_free(&h->b);
}

static const char *run_random(struct history *h, unsigned node)
{
	buf_clear(&h->line);
	h->commands++;
	for (const char *c = h->w->commands[rng_below(&h->rng, h->w->commands_count)]; *c; c++) {
		if (*c == '#' || *c == '^')
			buf_printf(&h->line, "%" PRIu64,
				   rng_below(&h->rng, 8) + (*c == '^' ? h->commands / 4 : 0));
		else if (*c == '@')
			buf_printf(&h->line, "v%u.%zu", h->commands, h->line.len);
		else
			buf_append(&h->line, c, 1);
	}
	buf_append(&h->line, "", 1);
	return net_run(&net, node, "%s", h->line.data);
}

void script_gossip(struct net *n, struct rng *rng)
{
	unsigned from = (unsigned)rng_below(rng, SCRIPT_WRITERS);
	unsigned to = (from + 1 + (unsigned)rng_below(rng, SCRIPT_WRITERS - 1)) % SCRIPT_WRITERS;
	if (rng_below(rng, 4) == 0)
		net_send_state(n, from, to);
	else
		(void)net_send_deltas(n, from, to, 1 + rng_below(rng, 12));
}

static struct slice state_of(unsigned node, struct buf *out)
{
	buf_clear(out);
	ck_assert(replica_dump_state(net.node[node].replica, key_slot("k", 1) >> 6, out) ==
		  REFUSAL_NONE);
	return slice_of_buf(out);
}

static void check_reply(const struct history *h, const char *line, const char *a, const char *b)
{
	ck_assert_msg(strcmp(a, b) == 0, "SEED=%" PRIu64 ", %s: %.900s, but %.900s", h->seed, line,
		      a, b);
}

/* No command shows a stream's counters without its layout. */
static bool have_same_counters(unsigned a, unsigned b)
{
	struct key k;
	key_init(&k, "k", 1);
	const struct entry *e = keyspace_find(&net.node[a].h.sh, 0, &k);
	if (e == NULL || entry_type(e) != TYPE_STREAM)
		return true;
	const struct stream *x = stream_of(e),
			    *y = stream_of(keyspace_find(&net.node[b].h.sh, 0, &k));
	return x->added == y->added && x->added >= x->length &&
	       stream_id_compare(x->last, y->last) == 0 &&
	       stream_id_compare(x->max_deleted, y->max_deleted) == 0;
}

static void check_views(struct history *h, unsigned a, unsigned b)
{
	for (size_t i = 0; i < COUNT_OF(h->w->views); i++) {
		const char *view = h->w->views[i];
		check_reply(h, view, net_run(&net, a, "%s", view), net_run(&net, b, "%s", view));
	}
}

static void check_equal(struct history *h, unsigned a, unsigned b)
{
	check_views(h, a, b);
	ck_assert_msg(net_difference(&net, a, b) == NULL && have_same_counters(a, b),
		      "SEED=%" PRIu64, h->seed);
	/* A state has its keys in no particular order. */
	const struct slice x = state_of(a, &h->a), y = state_of(b, &h->b);
	bool has_one_key = keyspace_count(&net.node[a].h.sh, 0) <= 1;
	ck_assert_msg(has_one_key ? slice_equals(x, y) : x.len == y.len,
		      "SEED=%" PRIu64 ": the states of %u and %u differ", h->seed, a, b);
}

static void check_all_equal(struct history *h)
{
	for (unsigned i = 0; h->w->quiesce != NULL && i < net.count; i++)
		(void)net_run(&net, i, "%s", h->w->quiesce);
	net_sync(&net, rng_below(&h->rng, 4) == 0);
	for (unsigned i = 1; i < net.count; i++)
		check_equal(h, 0, i);
}

static void run_concurrently(struct history *h, bool loses_writes)
{
	size_t durable = net.node[0].wal.len;
	uint64_t gossip_percent = rng_below(&h->rng, 100);
	for (unsigned step = 0; step < STEPS; step++) {
		(void)run_random(h, (unsigned)rng_below(&h->rng, SCRIPT_WRITERS));
		if (rng_below(&h->rng, 100) < gossip_percent)
			script_gossip(&net, &h->rng);
		if (step == STEPS / 2)
			durable = net.node[0].wal.len;
		if (step == 3 * STEPS / 4 && loses_writes)
			net_recover(&net, 0, durable);
	}
}

/* Merges lay a value out in ways that commands do not. */
static void check_restore(struct history *h)
{
	char *end;
	long len = strtol(net_run(&net, 0, "DUMP k") + 1, &end, 10);
	if (len < 0)
		return;
	const struct arg argv[] = {
		{ (const uint8_t *)"RESTORE", 7 }, { (const uint8_t *)"k", 1 },
		{ (const uint8_t *)"0", 1 },       { (const uint8_t *)end + 2, (uint32_t)len },
		{ (const uint8_t *)"REPLACE", 7 },
	};
	ck_assert_msg(harness_run(&net.node[1].h, COUNT_OF(argv), argv), "SEED=%" PRIu64, h->seed);
	check_views(h, 0, 1); /* a payload does not say when a consumer was last active */
	check_all_equal(h);
}

void script_check_convergence(const struct workload *w)
{
	for (uint64_t round = 0; round < SCRIPT_ROUNDS(60); round++) {
		struct history h;
		begin_history(&h, w, round, SCRIPT_WRITERS + 3);
		for (unsigned phase = 0; phase < 3; phase++) {
			run_concurrently(&h, phase == 2);
			/* Commutative and associative: (0 + 1) + 2 = (2 + 1) + 0 = 0 + (2 + 1). */
			script_run(&net, "0>3; 1>3; 2>3; 2>4; 1>4; 0>5; 4>5; 0>4", true);
			check_equal(&h, 3, 4);
			check_equal(&h, 3, 5);
			/* Idempotent. The write makes the core merge the state once more. */
			script_run(&net, "3 SET {k}3 x; 3 DEL {k}3; 3>4", true);
			check_equal(&h, 3, 4);
			check_all_equal(&h);
		}
		net_recover(&net, 1, net.node[1].wal.len);
		check_equal(&h, 0, 1);
		check_restore(&h);
		check_nothing_is_left();
		end_history(&h);
	}
}

void script_check_lone_writer(const struct workload *w)
{
	for (uint64_t round = 0; round < SCRIPT_ROUNDS(40); round++) {
		struct history h;
		struct harness alone;
		begin_history(&h, w, round, SCRIPT_WRITERS);
		harness_open_bytes(&alone, NET_NODES_MAX - 1, NET_NODES_MAX,
				   net.node[0].h.arena_bytes);
		alone.shards = 1;
		alone.sh.index = 0;
		shrink_nodes(&alone.sh, 0);
		for (unsigned step = 0; step < 2 * STEPS; step++) {
			const char *reply = run_random(&h, 0), *view = w->views[step % 2];
			alone.now_ms = net.now_ms;
			check_reply(&h, h.line.data, reply, harness_reply(&alone, h.line.data));
			check_reply(&h, view, net_run(&net, 0, "%s", view),
				    harness_reply(&alone, view));
			script_gossip(&net, &h.rng);
		}
		check_all_equal(&h);
		harness_close(&alone);
		end_history(&h);
	}
}

/* ---- damage ---- */

/* Copies the sender's first delta that node 1 was not sent. */
static void copy_next_delta(struct buf *out)
{
	struct shard *sh = &net.node[0].h.sh;
	struct backlog_record record;
	struct buf records = { 0 };
	backlog_publish(sh);
	ck_assert(backlog_read(sh->page, net.node[0].sent[1], 1, &records));
	struct wire in = wire_of(slice_of_buf(&records));
	buf_clear(out);
	if (backlog_next(&in, &record))
		buf_append(out, record.payload.ptr, record.payload.len);
	buf_free(&records);
}

/* Offers node 1 the message with one wrong byte after the key. Returns true if it is refused. */
static bool offer_damaged(struct history *h, struct buf *message, bool is_state)
{
	char *key = message->len > 0 ? memmem(message->data, message->len, "\1k", 2) : NULL;
	if (key == NULL)
		return false;
	uint8_t *byte = (uint8_t *)key;
	byte += rng_below(&h->rng, message->len - (size_t)(key - message->data));
	*byte ^= (uint8_t)(1u << rng_below(&h->rng, 8));
	const struct slice before = state_of(1, &h->a), bytes = slice_of_buf(message);
	struct replica *r = net.node[1].replica;
	if ((is_state ? replica_merge_state(r, bytes) : replica_merge_delta(r, bytes)) ==
	    REFUSAL_NONE)
		return false;
	ck_assert_msg(slice_equals(before, state_of(1, &h->b)), "SEED=%" PRIu64, h->seed);
	return true;
}

void script_check_damage(const struct workload *w)
{
	struct buf message = { 0 };
	unsigned refused[2] = { 0 };
	for (uint64_t round = 0; round < SCRIPT_ROUNDS(40); round++) {
		struct history h;
		begin_history(&h, w, round, 2);
		for (unsigned step = 0; step < 2 * STEPS; step++) {
			bool is_state = step % 2 == 0;
			(void)run_random(&h, 0);
			(void)run_random(&h, 1);
			if (is_state)
				(void)state_of(0, &message);
			else
				copy_next_delta(&message);
			refused[is_state] += offer_damaged(&h, &message, is_state);
			net_send_state(&net, 0, 1);
			(void)net_send_deltas(&net, 0, 1, UINT64_MAX);
		}
		net_recover(&net, 1, net.node[1].wal.len);
		end_history(&h);
	}
	ck_assert(refused[0] > 0 && refused[1] > 0);
	buf_free(&message);
}
