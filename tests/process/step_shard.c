/* The inside of a worker as far as memory that survives it is concerned: a command runs as
 * serve.c of the worker runs it, between tx_begin() and tx_commit(), with a link's position
 * committed along. */
#include "step.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/command/exec.h"
#include "bulkhead/command/script_store.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/scripts.h"
#include "bulkhead/store/tx.h"
#include "bulkhead/store/upkeep.h"

enum { ARGS_MAX = 1024, LINK_SLOT = 0, LINK_INDEX = 1, REQUEST_BYTES = 64 };

/* A command with its arguments in memory of its own. */
struct request {
	const struct command *cmd;
	uint32_t argc;
	struct arg argv[ARGS_MAX];
	unsigned db;
};

static struct buf reply;
static struct request prepared;

bool state_equal(const struct state *a, const struct state *b)
{
	return memcmp(a, b, sizeof(*a)) == 0;
}

uint64_t state_keys(const struct state *s)
{
	uint64_t n = 0;

	for (unsigned db = 0; db < BH_MEMBER_DBS; db++)
		n += s->keys[db];
	return n;
}

/* ---- attaching
 * ---------------------------------------------------------------------------------- */

static void *map_segments(struct shard *sh, const struct segments *s)
{
	void *arena;

	memset(sh, 0, sizeof(*sh));
	sh->actor = 1;
	sh->now_ms = STEP_NOW_MS;
	sh->rng_state[0] = 1;
	sh->lfu_log_factor = 10;
	sh->limits = ENCODING_LIMITS_DEFAULT;
	sh->lfu_decay_minutes = 1;
	sh->maxmemory_samples = 5;
	sh->page = region_map(s->page_fd, BH_SHARDPAGE_BASE, SHARDPAGE_BYTES, true);
	arena = region_map(s->arena_fd, BH_ARENA_BASE, STEP_ARENA_BYTES, true);
	BH_ASSERT(sh->page && arena);
	return arena;
}

void shard_format(struct shard *sh, const struct segments *s)
{
	void *arena = map_segments(sh, s);

	tx_readers_stop(sh);
	arena_format(sh, arena, STEP_ARENA_BYTES);
	tx_readers_resume(sh);
	keyspace_format(sh);
}

void shard_open(struct shard *sh, const struct segments *s)
{
	void *arena = map_segments(sh, s);

	if (!arena_attach(sh, arena, STEP_ARENA_BYTES))
		panic("the arena cannot be attached to");
}

/* ---- commands
 * ----------------------------------------------------------------------------------- */

static void execute(struct shard *sh, const struct request *r)
{
	struct exec x = { .sh = sh,
			  .cmd = r->cmd,
			  .argv = r->argv,
			  .argc = r->argc,
			  .db = r->db,
			  .resp = 2,
			  .shards = 1,
			  .client_id = 1,
			  .reply = &reply };

	buf_clear(&reply);
	command_handler(r->cmd->id)(&x);
}

static void run_request(struct shard *sh, const struct request *r)
{
	struct link_position *pos = &sh->page->link[LINK_SLOT][LINK_INDEX];

	tx_begin(sh);
	execute(sh, r);
	tx_touch_quiet(sh, pos, sizeof(*pos));
	pos->applied += REQUEST_BYTES;
	pos->reply_tail += reply.len;
	tx_touch(sh, &sh->page->done, sizeof(sh->page->done));
	atomic_fetch_add_explicit(&sh->page->done, 256, memory_order_relaxed);
	tx_commit(sh);
}

static void set_arg(struct request *r, const void *p, size_t len)
{
	BH_ASSERT(r->argc < ARGS_MAX);
	r->argv[r->argc++] =
		(struct arg){ .ptr = mem_memdup(p, len ? len : 1), .len = (uint32_t)len };
}

/* What DUMP answers for a key. Leaves no trace in the shard. */
static void set_dump_arg(struct shard *sh, struct request *r, const char *key)
{
	struct request dump = { .cmd = command_by_name("dump", 4) };
	const char *at;

	set_arg(&dump, "DUMP", 4);
	set_arg(&dump, key, strlen(key));
	tx_begin(sh);
	execute(sh, &dump);
	tx_rollback(sh);
	at = memchr(reply.data, '\n', reply.len);
	BH_ASSERT(reply.len > 0 && reply.data[0] == '$' && at);
	set_arg(r, at + 1, strtoul(reply.data + 1, NULL, 10));
}

/* N names of keys, each with a value if `has_values`, from "PREFIX:N". */
static void set_names(struct request *r, const char *word, bool has_values)
{
	const char *colon = strrchr(word, ':');
	unsigned n = (unsigned)atoi(colon + 1);

	for (unsigned i = 0; i < n; i++) {
		char name[64];

		set_arg(r, name,
			(size_t)snprintf(name, sizeof(name), "%.*s:%u", (int)(colon - word), word,
					 i));
		if (has_values)
			set_arg(r, "v", 1);
	}
}

/* The arguments of a shard_function_put: a library of this name with one function. */
static void set_library(struct request *r, const char *name)
{
	static const char code[] = "#!lua name=any\nredis.register_function('f', print)";
	const struct library_head head = { .name_len = (uint32_t)strlen(name),
					   .code_len = sizeof(code) - 1,
					   .functions = 1 };
	const struct library_function f = { .name_len = 1 };
	struct buf data = { 0 };

	buf_append_str(&data, name);
	buf_append(&data, code, sizeof(code) - 1);
	buf_append(&data, &f, sizeof(f));
	buf_append(&data, "f", 1);
	set_arg(r, &head, sizeof(head));
	set_arg(r, data.data, data.len);
	buf_free(&data);
}

/* "%N": N bytes; "%dump:KEY": a payload for RESTORE; "%names:PREFIX:N", "%pairs:PREFIX:N": keys;
 * "%library:NAME"; "db:N": the database; else the word itself. */
static void set_word(struct shard *sh, struct request *r, const char *word)
{
	if (strncmp(word, "db:", 3) == 0) {
		r->db = (unsigned)atoi(word + 3);
	} else if (strncmp(word, "%dump:", 6) == 0) {
		set_dump_arg(sh, r, word + 6);
	} else if (strncmp(word, "%library:", 9) == 0) {
		set_library(r, word + 9);
	} else if (strncmp(word, "%names:", 7) == 0) {
		set_names(r, word + 7, false);
	} else if (strncmp(word, "%pairs:", 7) == 0) {
		set_names(r, word + 7, true);
	} else if (word[0] == '%') {
		size_t len = strtoul(word + 1, NULL, 10);
		char *bytes = mem_alloc(len);

		for (size_t i = 0; i < len; i++)
			bytes[i] = (char)('a' + (i * 7 + i / 26) % 26);
		set_arg(r, bytes, len);
		mem_free(bytes);
	} else {
		set_arg(r, word, strlen(word));
	}
}

/* Also one that clients cannot name. */
static const struct command *find_command(const struct request *r)
{
	bool is_unknown = false;
	const struct command *cmd = command_find(r->argc, r->argv, &is_unknown);

	for (uint16_t id = 0; !cmd && id < COMMAND__COUNT; id++) {
		if (strlen(command_table[id].name) == r->argv[0].len &&
		    memcmp(command_table[id].name, r->argv[0].ptr, r->argv[0].len) == 0)
			cmd = &command_table[id];
	}
	return is_unknown ? NULL : cmd;
}

static void parse(struct shard *sh, char *line, struct request *r)
{
	char *save;

	*r = (struct request){ 0 };
	for (char *word = strtok_r(line, " ", &save); word; word = strtok_r(NULL, " ", &save))
		set_word(sh, r, word);
	r->cmd = find_command(r);
	if (!r->cmd || !command_handler(r->cmd->id) || !command_arity_ok(r->cmd, r->argc))
		panic("not a command of a worker: %s", line);
}

static void free_args(struct request *r)
{
	for (uint32_t i = 0; i < r->argc; i++)
		mem_free((void *)(uintptr_t)r->argv[i].ptr);
}

static void run_line(struct shard *sh, const char *line, size_t len)
{
	char *copy = mem_calloc(1, len + 1);
	struct request r;

	memcpy(copy, line, len);
	parse(sh, copy, &r);
	run_request(sh, &r);
	if (reply.len > 0 && reply.data[0] == '-')
		panic("%.*s: %.*s", (int)len, line, (int)reply.len, reply.data);
	free_args(&r);
	mem_free(copy);
}

void shard_run_all(struct shard *sh, const char *commands)
{
	while (*commands) {
		size_t len = strcspn(commands, "|");

		if (len > 0)
			run_line(sh, commands, len);
		commands += len + (commands[len] == '|');
	}
}

void shard_prepare(struct shard *sh, const struct step_case *c)
{
	sh->now_ms = STEP_NOW_MS + STEP_LATER_MS;
	if (c->command) {
		char *copy = mem_strdup(c->command);

		parse(sh, copy, &prepared);
		mem_free(copy);
	}
	/* As in a worker that has run for a while: private buffers have their size, functions
	 * are bound. */
	buf_reserve(&reply, 1 << 20);
}

void shard_run_prepared(struct shard *sh, const struct step_case *c)
{
	if (c->work)
		c->work(sh);
	else
		run_request(sh, &prepared);
}

/* ---- the successor
 * ------------------------------------------------------------------------------- */

void shard_recover(struct shard *sh)
{
	if (tx_recover(sh, true) == TX_RECOVERY_CORRUPT)
		panic("the undo area contradicts itself");
}

void shard_verify(const struct shard *sh, const char *when)
{
	const char *why = "";

	if (!keyspace_verify(sh, NULL, NULL, NULL, &why))
		panic("%s: %s", when, why);
	if ((atomic_load_explicit(&sh->page->seq, memory_order_relaxed) & 1) != 0)
		panic("%s: readers are locked out", when);
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (sh->page->partition[p].seq % 2 != 0)
			panic("%s: readers are locked out of partition %u", when, p);
	}
	if (sh->page->committed_done != sh->page->done)
		panic("%s: readers have an old `done`", when);
}

static void add_text(void *item, void *arg)
{
	const struct script_text *t = item;
	uint64_t *sum = arg;

	*sum += hash_bytes(t->bytes, t->len) + t->is_kept + 2u * t->is_called;
}

static uint64_t digest_of_scripts(const struct shard *sh)
{
	const struct scripts *s = scripts_of(sh);
	uint64_t sum = 1000 * s->flushes, cursor = 0;

	do
		cursor = dict_scan(&s->texts, cursor, add_text, &sum);
	while (cursor != 0);
	for (unsigned i = 0; i < 2; i++) {
		for (const struct script_text *t = s->lists[i].oldest; t; t = t->next)
			sum = sum * 31 + hash_bytes(t->sha, sizeof(t->sha));
	}
	for (const struct library *lib = s->libraries; lib; lib = lib->next)
		sum = sum * 31 + hash_bytes(lib->data, lib->data_len);
	return sum;
}

void shard_state(const struct shard *sh, struct state *out)
{
	const struct link_position *pos = &sh->page->link[LINK_SLOT][LINK_INDEX];

	memset(out, 0, sizeof(*out));
	keyspace_digest(sh, KEYSPACE_ALL_DBS, out->content);
	out->scripts = digest_of_scripts(sh);
	memcpy(out->keys, sh->page->keys, sizeof(out->keys));
	memcpy(out->expires, sh->page->expires, sizeof(out->expires));
	out->used_bytes = arena_used_bytes(sh);
	out->applied = pos->applied;
	out->reply_tail = pos->reply_tail;
	out->done = atomic_load_explicit(&sh->page->done, memory_order_relaxed);
	out->hlc = sh->page->hlc;
}

void shard_exercise(struct shard *sh)
{
	sh->now_ms = STEP_NOW_MS + STEP_LATER_MS;
	shard_run_all(sh, "SET probe:1 %100|SET probe:2 %9000|APPEND probe:1 %3000|"
			  "EXPIRE probe:1 100|RENAME probe:1 probe:3|DEL probe:2 probe:3|"
			  "INCR probe:4|DEL probe:4");
	shard_verify(sh, "after more commands");
	/* Every block that is left goes back: a wrong size in the allocator's books shows now. */
	shard_run_all(sh, "FLUSHALL SYNC");
	while (lazyfree_step(sh, 10000000))
		;
	shard_verify(sh, "after everything was removed");
}
