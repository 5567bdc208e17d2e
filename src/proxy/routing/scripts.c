/* What a proxy knows of scripts.
 *
 * All shards shall know the text of every script that was run by EVAL, because EVALSHA may go to
 * any of them. So the first EVAL of a text that this proxy sees is preceded by a request that
 * stores it everywhere; a set of hashes tells which ones were. Shards drop texts; then a number in
 * their pages changes, and the set is emptied. An unavailable shard is skipped, and later copies
 * the text from another one when it is used (scripts_borrow()).
 *
 * All sets have one place for each hash, so what they hold is bounded, and forgetting costs no
 * more than one request more.
 */
#include "routing/routing.h"

#include <string.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/command/exec.h"
#include "bulkhead/command/script_flags.h"
#include "bulkhead/store/scripts.h"
#include "budget.h"
#include "memory/memory.h"
#include "reply/reply.h"
#include "session/session.h"

enum { KNOWN_PLACES = 1024, PROOF_PLACES = 4096 };

#define BUSY_SCRIPT \
	"BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE."
#define BUSY_FUNCTION \
	"BUSY Redis is busy running a script. You can only call FUNCTION KILL or SHUTDOWN NOSAVE."

static uint64_t known[KNOWN_PLACES]; /* hashes; 0: free */
static uint64_t epoch;               /* of the shards' scripts, when `known` was begun */
static uint64_t skipped;   /* shards that have missed a text or a report, and are not back yet */
static uint64_t own_epoch; /* counts their returns, and the SCRIPT FLUSHes of this proxy */
static uint64_t unstored;  /* texts that some shard has yet to confirm */

static struct {
	uint64_t scripts, functions; /* shards that they occupy */
	uint64_t soon;               /* those of scripts that run long, slow ones included */
} busy;

static uint64_t hash_of(const void *p, size_t n)
{
	uint64_t h = hash_bytes(p, n);
	return h ? h : 1;
}

/* ---- texts ---- */

uint64_t scripts_epoch(void)
{
	uint64_t sum = own_epoch;
	for (unsigned s = 0; s < proxy.shard_count; s++) {
		const struct shardpage *page = proxy.shards[s].page;
		sum += atomic_load_explicit(&page->scripts_epoch, memory_order_acquire) +
		       atomic_load_explicit(&page->arena_epoch, memory_order_acquire);
	}
	return sum;
}

void scripts_forget_shards(void)
{
	own_epoch = scripts_epoch() + 1;
	skipped = 0;
}

static void on_stored(struct pending *p, void *arg)
{
	uint64_t h = (uint64_t)(uintptr_t)arg;
	unstored--;
	if (p->reply.len > 0 && p->reply.data[0] == '-' && known[h % KNOWN_PLACES] == h)
		known[h % KNOWN_PLACES] = 0;
}

static uint64_t shards_without(const char *(*refusal)(unsigned shard))
{
	uint64_t shards = 0;
	for (unsigned s = 0; s < proxy.shard_count; s++)
		shards |= (uint64_t)(refusal(s) == NULL) << s;
	return shards;
}

/* Nobody waits for the answers: whoever asks for the script later comes behind this in each shard's
 * order, and one of them may be busy for long. */
struct pending *scripts_tell_shards(const char *verb, const struct arg *a)
{
	const struct command *cmd = &command_table[COMMAND_shard_script_put];
	/* What lies in the slab goes away with the command that brought it. */
	void *copy = slab_unit_of(a->ptr) ? mem_memdup(a->ptr, a->len) : NULL;
	const struct arg argv[] = { arg_of_text(cmd->name),
				    arg_of_text(verb),
				    { copy ? copy : a->ptr, a->len } };
	uint64_t shards = shards_without(shards_absence);
	struct pending *p = route_to_some(cmd, shards, 3, argv);
	if (!p && shards != shards_serving()) {
		shards = shards_serving(); /* the others' rings may stay full for long */
		p = route_to_some(cmd, shards, 3, argv);
	}
	mem_free(copy);
	skipped |= route_all_shards() & ~shards;
	return p;
}

uint64_t scripts_load_shards(void)
{
	const uint64_t shards = shards_without(shards_refusal);
	skipped |= route_all_shards() & ~shards;
	return shards != 0 ? shards : route_all_shards();
}

static bool store(const struct arg *text, uint64_t h)
{
	struct pending *p = scripts_tell_shards("eval", text);
	if (!p)
		return false;
	unstored++;
	p->on_done = on_stored;
	p->on_done_arg = (void *)(uintptr_t)h;
	known[h % KNOWN_PLACES] = h;
	used_note_stored(text);
	return true;
}

static bool is_eval(const struct command *cmd)
{
	return cmd->traits & TRAIT_SCRIPT_TEXT;
}

static bool is_announced(uint64_t h)
{
	uint64_t now = scripts_epoch();
	if (now != epoch) {
		memset(known, 0, sizeof(known));
		epoch = now;
	}
	return known[h % KNOWN_PLACES] == h;
}

bool scripts_is_new(const struct command *cmd, const struct arg *argv)
{
	return is_eval(cmd) && proxy.shard_count > 1 &&
	       !is_announced(hash_of(argv[1].ptr, argv[1].len));
}

void scripts_expect_flush(void)
{
	own_epoch++;
}

bool scripts_announce(const struct command *cmd, const struct arg *text)
{
	used_note(cmd, text);
	if (!is_eval(cmd) || proxy.shard_count == 1 || text->len > SCRIPT_BYTES_MAX ||
	    !budget_allows(POOL_ARGUMENT, text->len))
		return true;
	uint64_t h = hash_of(text->ptr, text->len);
	return is_announced(h) || store(text, h) || shards_without(shards_refusal) == 0;
}

static uint64_t restoring; /* shards that were sent the request */

static void on_restored(struct pending *p, void *arg)
{
	(void)p;
	restoring &= ~(1ull << (uintptr_t)arg);
}

static void restore(unsigned shard)
{
	const struct command *cmd = &command_table[COMMAND_shard_script_fetch];
	const struct request_head head = {
		.command = cmd->id, .resp = 2, .shards = route_all_shards(), .home = shard
	};
	const struct request_source name = { .data = (const uint8_t *)cmd->name,
					     .len = (uint32_t)strlen(cmd->name) };
	const char *refusal;
	struct pending *p = pending_create(NULL, cmd, 1);
	if (!route_again(p, &head, 0, &name, 1, &refusal)) {
		pending_finish(p);
		return;
	}
	p->on_done = on_restored;
	p->on_done_arg = (void *)(uintptr_t)shard;
	restoring |= 1ull << shard;
}

void scripts_restore(void)
{
	const uint64_t back = skipped & shards_serving();
	own_epoch += back != 0;
	skipped &= ~back;
	for (unsigned s = 0; s < proxy.shard_count; s++) {
		const struct shardpage *page = proxy.shards[s].page;
		if (atomic_load_explicit(&page->scripts_lost, memory_order_acquire) != 0 &&
		    !(restoring >> s & 1) && !shards_first_refusal(route_all_shards()))
			restore(s);
	}
}

bool scripts_may_write(const struct command *cmd, uint32_t argc, const struct arg *argv)
{
	struct script_line line;
	uint32_t skip;
	if (!(cmd->flags & CMD_SCRIPT) || (cmd->flags & CMD_READONLY))
		return false;
	if (cmd->id != COMMAND_eval || argc < 2)
		return true;
	script_line_read(argv[1].ptr, argv[1].len, &line, &skip);
	return !(line.flags & SCRIPT_NO_WRITES);
}

static void on_told(struct pending *p, void *arg)
{
	struct client *c = client_find((uint64_t)(uintptr_t)arg);
	bool writes = p->reply.len < 2 || memcmp(p->reply.data, ":0", 2) != 0;
	if (writes || !c || c->wait != WAIT_PAUSED)
		return;
	pause_forget(c);
	c->flags |= CLIENT_ONLY_READS | CLIENT_BARRIER; /* the end of the turn continues it */
	client_wrote(c);
}

void scripts_ask(struct client *c, const struct command *cmd, const struct arg *argv)
{
	const struct command *ask = &command_table[COMMAND_shard_script_writes];
	const struct arg question[] = { arg_of_text(ask->name), arg_of_text(cmd->name), argv[1] };
	const struct request_head head = { .command = ask->id, .resp = 2 };
	struct pending *p = route_to_shard(shards_any(), &head, 3, question);
	if (!p)
		return; /* it waits for the end of the pause */
	p->on_done = on_told;
	p->on_done_arg = (void *)(uintptr_t)c->id;
}

/* ---- scripts that cannot leave their shard ---- */

/* By the hash of a text or a SHA-1. Neither can come to mean another script. */
static struct proof {
	uint64_t hash;
	enum script_reach reach;
} proofs[PROOF_PLACES];

void scripts_note_reach(const struct pending *p, unsigned reach)
{
	if (!p->again || p->is_confined)
		return;
	const struct arg script = again_arg(p, 1);
	uint64_t h = hash_of(script.ptr, script.len);
	proofs[h % PROOF_PLACES] = (struct proof){ h, (enum script_reach)reach };
}

/* The shard of all declared keys, or -1. */
static int declared_shard(uint32_t argc, const struct arg *argv, bool needs_tags)
{
	int64_t keys;
	if (!num_parse_i64((const char *)argv[2].ptr, argv[2].len, &keys) || keys < 0 ||
	    keys > argc - 3)
		return -1;
	unsigned shard = keys > 0 ? route_shard_of(argv[3].ptr, argv[3].len) : shards_any();
	for (int64_t i = 0; i < keys; i++) {
		const struct arg *key = &argv[3 + i];
		if ((i > 0 && route_shard_of(key->ptr, key->len) != shard) ||
		    (needs_tags && !key_has_tag(key->ptr, key->len)))
			return -1;
	}
	return (int)shard;
}

/* Returns what is proved of the script, if every shard has its text or can get it. */
static enum script_reach proved_reach(const struct command *cmd, const struct arg *script)
{
	bool is_evalsha = cmd->traits & TRAIT_SCRIPT_SHA;
	/* MONITOR shows a script when it ends, but other commands when they are sent. */
	if ((!is_evalsha && !is_eval(cmd)) || proxy.shard_count == 1 || proxy.is_monitored)
		return SCRIPT_REACH_ANY;
	uint64_t h = hash_of(script->ptr, script->len);
	const struct proof *proof = &proofs[h % PROOF_PLACES];
	/* A shard that starts cold reads the text from another, which must have it by then. */
	if (proof->hash != h || (is_evalsha ? unstored > 0 : !is_announced(h)))
		return SCRIPT_REACH_ANY;
	return proof->reach;
}

/* After a cold start the shard needs the others to get its scripts back. */
static bool has_scripts(unsigned shard)
{
	const struct shard_link *l = &proxy.shards[shard];
	return l->state == SHARD_UP &&
	       atomic_load_explicit(&l->page->scripts_lost, memory_order_acquire) == 0;
}

int scripts_confined_shard(const struct command *cmd, uint32_t argc, const struct arg *argv)
{
	const enum script_reach reach = proved_reach(cmd, &argv[1]);
	if (reach == SCRIPT_REACH_ANY)
		return -1;
	const int shard = declared_shard(argc, argv, reach != SCRIPT_REACH_KEYS);
	return shard >= 0 && has_scripts((unsigned)shard) ? shard : -1;
}

bool scripts_is_confined(const struct keyed_call *call)
{
	const enum script_reach reach = proved_reach(call->cmd, &call->argv[1]);
	for (uint32_t i = 0; i < call->key_count && reach == SCRIPT_REACH_TAGS; i++) {
		if (!key_has_tag(call->keys[i].key.ptr, call->keys[i].key.len))
			return false;
	}
	return reach != SCRIPT_REACH_ANY && has_scripts(call->keys->shard);
}

/* ---- slow scripts ---- */

void scripts_look(void)
{
	busy.scripts = busy.functions = busy.soon = 0;
	for (unsigned s = 0; s < proxy.shard_count; s++) {
		const struct script_words *w = &proxy.shards[s].page->script;
		uint64_t shards = atomic_load_explicit(&w->shards, memory_order_acquire);
		const uint64_t soon = atomic_load_explicit(&w->long_shards, memory_order_relaxed);
		/* A script ends with its worker, however long the next one takes. */
		if ((shards | soon) == 0 || fence_worker_is_dead(&proxy.shards[s].page->fence))
			continue;
		busy.soon |= soon;
		if (w->is_function)
			busy.functions |= shards;
		else
			busy.scripts |= shards;
	}
}

const char *scripts_busy(uint64_t shards)
{
	if (busy.scripts & shards)
		return BUSY_SCRIPT;
	return (busy.functions & shards) ? BUSY_FUNCTION : NULL;
}

bool scripts_may_become_busy(unsigned shard)
{
	return busy.soon >> shard & 1;
}

const struct shardpage *scripts_slow(unsigned *at)
{
	while (*at < proxy.shard_count) {
		const struct shardpage *page = proxy.shards[(*at)++].page;
		if (atomic_load_explicit(&page->script.shards, memory_order_acquire) != 0)
			return page;
	}
	return NULL;
}
