/* The clients: tracked writes, whose outcome checks.c predicts, and random commands of all types,
 * which only have to converge. */
#include <stdio.h>

#include "../model/commands.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/scripts.h"
#include "bulkhead/store/tx.h"
#include "causal.h"
#include "moves.h"
#include "primary.h"
#include "strong.h"

enum { LINE_BYTES = 128, RANDOM_TAGS = 2 };

static struct commands generator;

/* Tag i lies in the i-th of sim.tags equal ranges of partitions. */
void workload_init(void)
{
	for (unsigned i = 0; i < sim.tags;) {
		struct key k;
		snprintf(sim.tag[i].text, sizeof(sim.tag[i].text), "{%u}", below(10000));
		key_init(&k, sim.tag[i].text, strlen(sim.tag[i].text));
		if (partition_shard(k.partition, sim.tags) == i)
			sim.tag[i++].partition = k.partition;
	}
	rng_seed(&generator.rng, sim.seed);
	buf_free(&generator.payload);
}

static struct worker *worker_of(struct node *n, unsigned tag)
{
	return node_worker(n, sim.tag[tag].partition);
}

const char *workload_command(struct node *n, unsigned tag, const char *line, uint64_t number)
{
	char text[LINE_BYTES];
	struct worker *w = worker_of(n, tag);
	harness_fill_in(text, sizeof(text), line, sim.tag[tag].text, number);
	const char *reply = harness_reply(worker_enter(w), text);
	if (w->replica != NULL)
		worker_leave(w);
	return reply;
}

void workload_value(struct node *n, unsigned tag, const char *command, const char *key,
		    uint64_t number, uint64_t bytes)
{
	char name[LINE_BYTES];
	struct key k;
	harness_fill_in(name, sizeof(name), key, sim.tag[tag].text, number);
	key_init(&k, name, strlen(name));
	sim_trace("node %u> %s %s with %llu bytes", n->id, command, name,
		  (unsigned long long)bytes);
	uint8_t *value = memset(mem_alloc(bytes), 'a' + (int)below(26), bytes);
	const struct arg argv[] = { { (const uint8_t *)command, (uint32_t)strlen(command) },
				    { k.ptr, k.len },
				    { value, (uint32_t)bytes } };
	struct worker *w = node_worker(n, k.partition);
	BH_ASSERT(harness_run(worker_enter(w), COUNT_OF(argv), argv));
	sim_require(w->h.reply.data[0] != '-', "%s %s is refused", command, name);
	worker_leave(w);
	mem_free(value);
}

static void run_in_tx(struct node *n, unsigned tag, const char *line, uint64_t number)
{
	char text[LINE_BYTES], *rest = text;
	struct arg argv[WORDS_MAX];
	uint32_t argc = 0;
	bool is_unknown;
	harness_fill_in(text, sizeof(text), line, sim.tag[tag].text, number);
	sim_trace("node %u> %s", n->id, text);
	for (const char *word; (word = strsep(&rest, " ")) != NULL;)
		argv[argc++] =
			(struct arg){ .ptr = (const uint8_t *)word, .len = (uint32_t)strlen(word) };
	struct harness *h = &worker_of(n, tag)->h;
	BH_ASSERT(harness_in_tx(h, command_find(argc, argv, &is_unknown), argc, argv));
	sim_require(h->reply.data[0] != '-', "%s: %.*s", line, (int)h->reply.len, h->reply.data);
}

void workload_transaction(struct node *n, unsigned tag, const char *const *lines, uint64_t number)
{
	struct worker *w = worker_of(n, tag);
	tx_begin(&worker_enter(w)->sh);
	for (; *lines != NULL; lines++)
		run_in_tx(n, tag, *lines, number);
	tx_commit(&w->h.sh);
	worker_leave(w);
}

static struct write *begin_write(struct node *n, unsigned tag, enum write_kind kind)
{
	BH_ASSERT(sim.writes < WRITES_MAX && worker_is_running(worker_of(n, tag)));
	if (!sim.is_strong && primary_accepts(n, tag))
		primary_check_write(n, tag);
	tx_begin(&worker_enter(worker_of(n, tag))->sh);
	run_in_tx(n, tag, "SADD @writes #", sim.writes);
	sim.write[sim.writes] =
		(struct write){ .kind = kind, .origin = n->index, .tag = tag, .at_us = sim.now_us };
	causal_note_write(n, sim.writes);
	return &sim.write[sim.writes];
}

static unsigned commit(struct write *write)
{
	struct worker *w = worker_of(&sim.node[write->origin], write->tag);
	tx_commit(&w->h.sh);
	worker_leave(w);
	write->stamp = w->h.sh.page->hlc;
	write->stamp_ms = tx_stamp_ms(write->stamp);
	write->position = w->h.sh.page->replica.committed_own;
	write->lsn = w->h.sh.page->log.end;
	sim.writes++;
	if (sim.is_strong)
		strong_note_write(w->node, sim.writes - 1);
	return sim.writes - 1;
}

static void create_if_absent(struct node *n, unsigned tag, const char *key, const char *line)
{
	char name[LINE_BYTES];
	struct key k;
	harness_fill_in(name, sizeof(name), key, sim.tag[tag].text, 0);
	key_init(&k, name, strlen(name));
	const struct harness *h = &worker_of(n, tag)->h;
	if (keyspace_find(&h->sh, h->db, &k) == NULL)
		run_in_tx(n, tag, line, 0);
}

static void write_filters(struct node *n, unsigned tag, uint64_t amount)
{
	create_if_absent(n, tag, "@sketch", "CMS.INITBYDIM @sketch 9 2");
	create_if_absent(n, tag, "@top", "TOPK.RESERVE @top 2 2 2 1");
	run_in_tx(n, tag, "CMS.INCRBY @sketch sum #", amount);
	run_in_tx(n, tag, "BF.INSERT @bloom CAPACITY 2 ITEMS #", sim.writes);
	run_in_tx(n, tag, "CF.INSERT @cuckoo CAPACITY 16 ITEMS #", sim.writes);
	run_in_tx(n, tag, "TOPK.ADD @top #", amount % 5);
}

static struct write *begin_increment(struct node *n, unsigned tag)
{
	struct write *write = begin_write(n, tag, WRITE_INCREMENT);
	write->amount = 1 + below(1000);
	run_in_tx(n, tag, "INCRBY @sum #", write->amount);
	run_in_tx(n, tag, "HINCRBY @hash sum -#", write->amount);
	run_in_tx(n, tag, "ZINCRBY @zset # sum", write->amount);
	if (sim.has_filters)
		write_filters(n, tag, write->amount);
	return write;
}

unsigned workload_increment(struct node *n, unsigned tag)
{
	return commit(begin_increment(n, tag));
}

void workload_abort(struct node *n, unsigned tag)
{
	(void)begin_increment(n, tag);
	tx_prepare(&worker_of(n, tag)->h.sh);
	tx_rollback(&worker_of(n, tag)->h.sh);
}

unsigned workload_publish(struct node *n, unsigned tag)
{
	struct write *write = begin_write(n, tag, WRITE_PUBLISH);
	run_in_tx(n, tag, "PUBLISH @channel #", sim.writes);
	return commit(write);
}

static unsigned commit_part(struct node *n, unsigned tag)
{
	struct shard *sh = &worker_of(n, tag)->h.sh;
	causal_admit_part(worker_of(n, tag));
	struct write *write = begin_increment(n, tag);
	write->is_part = true;
	causal_note_part(n, sim.writes);
	sh->journal.key = n->cross.key;
	sh->journal.shards = n->cross.shards;
	tx_touch(sh, &sh->page->done, sizeof(sh->page->done));
	sh->page->done = n->cross.key;
	return commit(write);
}

/* Under `writers = primary` a cross-shard write is a two-phase commit: it needs both workers, and
 * both parts run under one check of the lease. */
static bool has_coordinator(void)
{
	return primaries.is_checked && !sim.is_strong;
}

unsigned workload_begin_cross_shard(struct node *n, unsigned tag, unsigned other, uint64_t gap_us)
{
	if (has_coordinator() && !worker_is_running(worker_of(n, other)))
		return workload_increment(n, tag); /* the client gives up, and writes one key */
	n->cross.key++;
	n->cross.shards =
		1u << worker_of(n, tag)->h.sh.index | 1u << worker_of(n, other)->h.sh.index;
	n->cross.tag = other;
	n->cross.due_us = sim.now_us + gap_us;
	const unsigned first = commit_part(n, tag);
	if (has_coordinator())
		workload_end_cross_shard(n);
	return first;
}

void workload_end_cross_shard(struct node *n)
{
	if (!worker_is_running(worker_of(n, n->cross.tag)))
		return;
	(void)commit_part(n, n->cross.tag);
	n->cross.shards = 0;
}

unsigned workload_increment_reading(struct node *n, unsigned tag, const struct worker *other)
{
	n->cross.key++;
	n->cross.shards = 1u << worker_of(n, tag)->h.sh.index | 1u << other->h.sh.index;
	const unsigned write = commit_part(n, tag);
	n->cross.shards = 0;
	return write;
}

static void create_queue(struct node *n, struct write *write)
{
	static const char *const lines[] = {
		"XGROUP CREATE @queue# g 0 MKSTREAM",
		"XADD @queue# 1 f v",
		"XADD @queue# 2 f v",
		"XADD @queue# 3 f v",
		"XREADGROUP GROUP g c COUNT 2 STREAMS @queue# >",
		"XACK @queue# g 2",
	};
	for (size_t i = 0; i < COUNT_OF(lines); i++)
		run_in_tx(n, write->tag, lines[i], sim.writes);
	write->has_queue = replicated_uses_version_3(&worker_of(n, write->tag)->h.sh);
}

static void create_key(struct node *n, unsigned tag)
{
	static const char *const lines[] = {
		"SET @key# v",    "INCR @key#",        "HSET @key# f v",   "SADD @key# m",
		"ZADD @key# 1 m", "RPUSH @key# a b",   "XADD @key# * f v", "SETBIT @key# 9 1",
		"PFADD @key# a",  "HINCRBY @key# f 1",
	};
	struct write *write = begin_write(n, tag, WRITE_CREATE);
	run_in_tx(n, tag, lines[below(COUNT_OF(lines))], sim.writes);
	if (sim.writes % 4 == 0)
		create_queue(n, write);
	if (one_in(16)) /* too large for the smallest backlog */
		run_in_tx(n, tag, "BITOP NOT @large @padding", 0);
	else if (one_in(8))
		run_in_tx(n, tag, "SETRANGE @padding 3000 x", 0);
	(void)commit(write);
}

static void delete_key(struct node *n, unsigned tag)
{
	for (unsigned i = 0; i < sim.writes; i++) {
		struct write *created = &sim.write[i];
		if (created->kind != WRITE_CREATE || created->tag != tag ||
		    created->deleted_by != 0 || !node_has(n, i))
			continue;
		struct write *write = begin_write(n, tag, WRITE_DELETE);
		run_in_tx(n, tag, "DEL @key#", i);
		created->deleted_by = commit(write);
		return;
	}
}

void workload_library(struct node *n, unsigned name, unsigned code)
{
	const struct library_function function = { .name_len = 1 };
	const uint8_t text[] = { (uint8_t)('a' + name), (uint8_t)code };
	const uint32_t head[] = { 1, 1, 1 }; /* lengths of name and code; functions */
	struct buf data = { 0 };
	buf_append(&data, text, sizeof(text));
	buf_append(&data, &function, sizeof(function));
	buf_append(&data, text, 1);
	const struct arg put[] = { { (const uint8_t *)"put", 3 },
				   { (const uint8_t *)head, sizeof(head) },
				   { (const uint8_t *)data.data, (uint32_t)data.len } };
	const struct arg del[] = { { (const uint8_t *)"function", 8 },
				   { (const uint8_t *)"delete", 6 },
				   { text, 1 } };
	sim_trace("node %u> library %c = %u", n->id, text[0], code);
	EACH_WORKER (w, n) {
		if (!worker_is_running(w))
			continue;
		if (sim.is_strong) /* recovery keeps it on all shards or on none */
			lower(&w->disk.cross_shard_lsn, w->h.sh.page->log.end);
		(void)harness_row(worker_enter(w),
				  &command_table[code != 0 ? COMMAND_shard_function_put
							   : COMMAND_function_delete],
				  3, code != 0 ? put : del);
		worker_leave(w);
	}
	buf_free(&data);
}

static bool is_usable(const struct command *cmd)
{
	if (cmd->id == COMMAND_flushdb)
		return sim.flushes;
	return cmd->id == COMMAND_dump || cmd->id == COMMAND_pfcount ||
	       ((cmd->flags & CMD_WRITE) && (cmd->first_key != 0 || cmd->find_keys != NULL));
}

static void trace_command(const struct node *n)
{
	struct buf line = { 0 };
	for (uint32_t i = 0; i < generator.argc; i++)
		buf_printf(&line, " %.*s",
			   (int)(generator.argv[i].len < 40 ? generator.argv[i].len : 40),
			   (const char *)generator.argv[i].ptr);
	sim_trace("node %u>%.*s", n->id, (int)line.len, line.data);
	buf_free(&line);
}

static void random_command(struct node *n, unsigned tag)
{
	const struct shapes *shapes;
	generator.on = worker_enter(worker_of(n, tag));
	generator.on->db = 0;
	generator.has_modules = sim.has_filters;
	generator.tag = sim.tag[tag].text;
	do
		shapes = commands_row_for(&generator, sim.favorite);
	while (!is_usable(&command_table[shapes->row]));
	commands_row_line(&generator, shapes);
	if (sim.is_verbose)
		trace_command(n);
	(void)harness_row(generator.on, &command_table[shapes->row], generator.argc,
			  generator.argv);
	if (shapes->row == COMMAND_dump)
		commands_keep_payload(&generator);
	worker_leave(worker_of(n, tag));
}

bool workload_admits(struct node *n, unsigned tag)
{
	if (!node_takes_writes(n) || !worker_is_running(worker_of(n, tag)) ||
	    !moves_accepts(n, tag) || !primary_accepts(n, tag) || causal_is_gated(n))
		return false;
	causal_admit(worker_of(n, tag));
	return true;
}

void workload_churn(struct node *n)
{
	static const char *const lines[] = {
		"SETBIT @bits # 1",    "SETBIT @bits # 0",   "BITFIELD @bits INCRBY u7 # 5",
		"SETRANGE @text # #",  "SETRANGE @text 3 #", "APPEND @log #",
		"INCRBY @quota #",     "INCRBY @quota #",    "DEL @quota",
		"HINCRBY @quotas f #", "DEL @quotas",        "ZINCRBY @scores # m",
		"ZREM @scores m",      "SET @brief # PX 50", "PEXPIRE @quota 9#0",
	};
	unsigned tag = below(RANDOM_TAGS), line = below(COUNT_OF(lines)), number = below(24);
	if (!workload_admits(n, tag))
		return;
	sim_trace("node %u> %s with %s and %u", n->id, lines[line], sim.tag[tag].text, number);
	(void)workload_command(n, tag, lines[line], number);
}

void workload_random(struct node *n)
{
	unsigned choice = below(20);
	unsigned tag = below(choice >= 9 ? RANDOM_TAGS : sim.tags), other = below(sim.tags);
	if (!workload_admits(n, tag))
		return;
	if (choice == 19 && other % 2 == 0 && (!sim.is_strong || strong_accepts_all(n)))
		workload_library(n, sim.writes % LIBRARY_NAMES, sim.writes % 2 * (1 + n->index));
	if (choice >= 9)
		random_command(n, tag);
	else if (choice >= 7)
		create_key(n, tag);
	else if (choice >= 5)
		delete_key(n, tag);
	else if (choice == 4)
		(void)workload_publish(n, tag);
	else if (choice == 3 && n->cross.shards == 0 && primary_accepts(n, other) &&
		 worker_of(n, tag) != worker_of(n, other))
		(void)workload_begin_cross_shard(n, tag, other, below(20) * MS);
	else
		(void)workload_increment(n, tag);
}
