/* Where a command of a transaction runs: see the header. */
#include "bulkhead/command/run.h"

#include <stdio.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/command/observer.h"
#include "bulkhead/command/overtaken.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/tx.h"
#include "exec/exec.h"
#include "exec/exec-local.h"
#include "generic/generic.h"

enum { KEYS_ON_STACK = 16, DIGEST_BYTES = 20 };

static const struct exec_observer *observer;
static uint64_t observed_tx = UINT64_MAX; /* its tx.begun_id */

static bool is_observed(const struct exec *x)
{
	return observed_tx == x->sh->tx.begun_id;
}

/* ---- one command here ---- */

static void run_here(struct exec *y)
{
	struct tx_savepoint before = tx_save(y->sh);
	uint64_t shipped = y->home ? y->home->shipped : 0;
	command_handler(y->cmd->id)(y);
	if (!y->is_aborted)
		return;
	/* What other shards have done for it cannot be undone alone. */
	if (!y->home || y->home->shipped == shipped) {
		tx_rollback_to(y->sh, &before);
		y->is_aborted = false;
	}
}

/* ---- one command on other shards ---- */

bool command_ship(struct exec *y, unsigned shard, bool as_home)
{
	if (shard >= BH_SHARDS_MAX || !(y->home->shards >> shard & 1)) {
		y->is_foreign = true; /* of a proxy that breaks the rules */
		return true;
	}
	if (!y->home->is_optimistic)
		exec_catch_up(y);
	if (y->is_aborted)
		return false;
	switch (y->home->ship(y, shard, y->cmd, y->argc, y->argv, y->reply, as_home)) {
	case EXEC_SHIPPED:
		return true;
	case EXEC_SHIP_ERROR:
		y->is_error = true;
		return true;
	case EXEC_SHIP_NO_ROOM:
		exec_error(y, ERR_OOM_NODE);
		return true;
	case EXEC_SHIP_LOST:
		break;
	}
	y->is_aborted = true;
	return false;
}

bool command_run_on_others(struct exec *x)
{
	const size_t reply_at = x->reply->len;
	uint64_t others = x->home ? x->home->shards & ~(1ull << x->sh->index) : 0;
	for (; others != 0; others &= others - 1) {
		if (!command_ship(x, (unsigned)__builtin_ctzll(others), false) || x->is_error)
			return false;
		x->reply->len = reply_at;
	}
	return true;
}

static void add_digest(uint8_t sum[DIGEST_BYTES], const struct buf *part)
{
	uint8_t digest[DIGEST_BYTES];
	if (part->len <= 2 * sizeof(digest) || !num_parse_hex(part->data + 1, DIGEST_BYTES, digest))
		return;
	for (unsigned i = 0; i < DIGEST_BYTES; i++)
		sum[i] ^= digest[i];
}

/* The parts of all shards as one reply. */
struct parts {
	struct buf elements;
	int64_t sum;
	uint64_t count;
	uint8_t digest[DIGEST_BYTES];
};

/* The names are the same in all parts, and so as long; the counts behind them add up. */
static void add_counts(struct buf *sums, const char *part, size_t len)
{
	struct buf out = { 0 };
	struct resp_head mine, other;
	size_t at = 0, from = 0, name;
	while (from < len && resp_skip(part + from, len - from, &name) == RESP_READ_DONE &&
	       resp_read_head(part + from + name, len - from - name, &other) == RESP_READ_DONE &&
	       resp_read_head(sums->data + at + name, sums->len - at - name, &mine) ==
		       RESP_READ_DONE) {
		buf_append(&out, part + from, name);
		resp_write_int(&out, mine.value + other.value);
		at += name + mine.bytes;
		from += name + other.bytes;
	}
	buf_free(sums);
	*sums = out;
}

static void add_part(struct parts *p, const struct command *cmd, const struct buf *part)
{
	struct resp_head head;
	if (resp_read_head(part->data, part->len, &head) != RESP_READ_DONE)
		return;
	if (cmd->merge == MERGE_DIGEST)
		add_digest(p->digest, part);
	else if (head.type == ':')
		p->sum += head.value;
	else if (cmd->merge == MERGE_COUNTS && p->count > 0)
		add_counts(&p->elements, part->data + head.bytes, part->len - head.bytes);
	else if (head.type == '*') {
		p->count += (uint64_t)head.value;
		buf_append(&p->elements, part->data + head.bytes, part->len - head.bytes);
	}
}

static void reply_parts(struct exec *y, const struct parts *p, const struct buf *last)
{
	char text[2 * DIGEST_BYTES + 1];
	switch ((enum merge_how)y->cmd->merge) {
	case MERGE_SUM:
		resp_write_int(y->reply, p->sum);
		break;
	case MERGE_CONCAT:
	case MERGE_COUNTS:
		resp_write_array_head(y->reply, p->count);
		buf_append(y->reply, p->elements.data, p->elements.len);
		break;
	case MERGE_DIGEST:
		num_format_hex(text, p->digest, DIGEST_BYTES);
		resp_write_simple(y->reply, text);
		break;
	default:
		buf_append(y->reply, last->data, last->len);
		break;
	}
}

/* Shards whose keys x may name. */
static uint64_t participants(const struct exec *x)
{
	return x->home ? x->home->shards : 1ull << x->sh->index;
}

static void run_everywhere(struct exec *x, struct exec *y)
{
	struct buf *reply = y->reply, part = { 0 };
	struct parts parts = { .sum = 0 };
	y->reply = &part;
	for (unsigned shard = 0; shard < x->shards && !y->is_error && !y->is_aborted; shard++) {
		if (y->cmd->id == COMMAND_shard_script_put && !(participants(x) >> shard & 1))
			continue; /* it is unavailable, and copies the text when it needs it */
		buf_clear(&part);
		if (shard == x->sh->index)
			run_here(y);
		else
			(void)command_ship(y, shard, false);
		add_part(&parts, y->cmd, &part);
	}
	y->reply = reply;
	if (y->is_error)
		buf_append(reply, part.data, part.len);
	else if (!y->is_aborted)
		reply_parts(y, &parts, &part);
	buf_free(&part);
	buf_free(&parts.elements);
}

/* ---- which of them ---- */

static uint64_t all_shards(const struct exec *x)
{
	return x->shards == BH_SHARDS_MAX ? UINT64_MAX : (1ull << x->shards) - 1;
}

/* Where the keys of a command lie. */
struct places {
	uint64_t shards;
	unsigned home; /* the one that it writes, if it writes one */
	int key_count;
};

/* `few` gets the first KEYS_ON_STACK keys. */
static struct places places_of(const struct exec *x, const struct exec *y, struct key_ref *few)
{
	struct key_ref *keys = few;
	struct places p = { .home = x->sh->index };
	int n = command_keys(y->cmd, y->argc, y->argv, few, KEYS_ON_STACK);
	if (n > KEYS_ON_STACK) {
		keys = mem_alloc((size_t)n * sizeof(*keys));
		n = command_keys(y->cmd, y->argc, y->argv, keys, (uint32_t)n);
	}
	p.shards = command_unnamed_shards(y->cmd, y->argc, y->argv, x->shards);
	for (int i = 0; i < n; i++)
		p.shards |= 1ull << exec_owner(x, y->argv[keys[i].index].ptr,
					       y->argv[keys[i].index].len);
	if (n > 0 && command_writes_a_key(keys, n))
		p.home = command_home(y->argv, keys, n, x->shards);
	if (keys != few)
		mem_free(keys);
	p.key_count = n;
	return p;
}

static void run_by_keys(struct exec *x, struct exec *y)
{
	struct key_ref keys[KEYS_ON_STACK];
	struct places p = places_of(x, y, keys);
	bool is_of_one = p.shards != 0 && (p.shards & (p.shards - 1)) == 0;
	if (y->in_script && (p.shards & ~participants(x))) {
		y->needs_all = true;
		return;
	}
	if (is_of_one)
		p.home = (unsigned)__builtin_ctzll(p.shards);
	else if (y->cmd->where == RUN_SPLIT)
		p.home = x->sh->index;
	if (!is_of_one && p.key_count <= KEYS_ON_STACK && !is_observed(x) &&
	    delegation_try(x, y, keys, p.key_count, p.home))
		return;
	if (is_of_one && y->in_script && delegation_try_tail_call(y, p.home))
		return;
	if (!x->home || p.home == x->sh->index || remote_is_read_directly(y))
		run_here(y);
	else if (is_of_one)
		remote_run(y, p.home);
	else
		(void)command_ship(y, p.home, true);
}

static void run_on(struct exec *x, struct exec *y, unsigned shard)
{
	if (shard == x->sh->index)
		run_here(y);
	else if (y->in_script && !(participants(x) >> shard & 1))
		y->needs_all = true;
	else
		(void)command_ship(y, shard, false);
}

/* A shard for RANDOMKEY, as likely as it has many keys; -1: those not in `except` have none. */
static int random_shard(const struct exec *x, const struct exec *y, uint64_t except)
{
	uint64_t keys[BH_SHARDS_MAX] = { 0 }, total = 0;
	for (unsigned s = 0; s < x->shards; s++) {
		const struct shard *sh = s == x->sh->index ? x->sh : &x->home->peers[s];
		keys[s] = except >> s & 1 ? 0 : sh->page->keys[y->db];
		total += keys[s];
	}
	if (total == 0)
		return -1;
	uint64_t n = (clock_mono_ns() * 0x9e3779b97f4a7c15ull >> 16) % total;
	unsigned s = 0;
	while (n >= keys[s])
		n -= keys[s++];
	return (int)s;
}

/* Answers a random key from a participant's arena. False: the one that it found has expired. */
static bool read_random_key(struct exec *y, unsigned shard)
{
	static struct shard peer; /* needs a generator, and is too large to copy */
	const struct shard *view = &y->home->peers[shard];
	struct key k;
	uint32_t len;
	peer.index = view->index;
	peer.arena = view->arena;
	peer.page = view->page;
	for (size_t i = 0; i < sizeof(peer.rng_state) / sizeof(peer.rng_state[0]); i++)
		peer.rng_state[i] = shard_random(y->sh);
	const struct entry *e = scope_random(scope_current(), &peer, y->db);
	if (!e)
		return false;
	const uint8_t *name = entry_key(e, &len);
	key_init(&k, name, len);
	if (!exec_lookup_write(y, &k))
		return false;
	resp_write_bulk(y->reply, name, len);
	return true;
}

/* Before the participants' keys are counted. Deferred checks of watched keys change none. */
static void catch_up_on_keys(struct exec *y)
{
	if (y->home && y->home->is_behind && y->home->is_pending(NULL))
		exec_catch_up(y);
}

/* All keys of a shard may have expired: then another one is asked. */
static void run_randomkey(struct exec *x, struct exec *y)
{
	struct resp_head head = { .is_nil = true };
	uint64_t asked = 0;
	size_t at = y->reply->len;
	int s;
	catch_up_on_keys(y);
	resp_write_nil(y->reply, y->resp);
	while (head.is_nil && !y->is_aborted && (s = random_shard(x, y, asked)) >= 0) {
		asked |= 1ull << s;
		y->reply->len = at;
		if ((unsigned)s == x->sh->index || !(participants(x) >> s & 1) ||
		    !read_random_key(y, (unsigned)s))
			run_on(x, y, (unsigned)s);
		if (resp_read_head(y->reply->data + at, y->reply->len - at, &head) !=
		    RESP_READ_DONE)
			return;
	}
}

/* The participants are paused, so their counts can be read. */
static void run_dbsize(struct exec *x, struct exec *y)
{
	const struct key_scope *scope = scope_current();
	uint64_t keys = 0;
	catch_up_on_keys(y);
	if (y->is_aborted)
		return;
	for (unsigned s = 0; s < x->shards; s++)
		keys += scope_count(scope, s == x->sh->index ? x->sh : &x->home->peers[s], y->db);
	resp_write_int(y->reply, (int64_t)keys);
}

void command_run_unobserved(struct exec *x, struct exec *y, unsigned shard)
{
	if (x->shards == 1 || (!x->home && !y->in_script)) {
		run_here(y);
		return;
	}
	/* A request that consists of commands makes way for each of them. */
	if (x != y || (x->cmd->where != RUN_SCRIPT && x->cmd->id != COMMAND_shard_exec))
		delegation_make_way(y);
	if (y->is_aborted)
		return;
	if (shard != RUN_BY_KEYS) {
		if (shard >= x->shards || shard == x->sh->index || !x->home)
			run_on(x, y, shard);
		else if (remote_is_read_directly(y))
			run_here(y);
		else
			remote_run(y, shard);
		return;
	}
	switch ((enum run_where)y->cmd->where) {
	case RUN_ALL:
		if (y->in_script && participants(x) != all_shards(x))
			y->needs_all = true;
		else if (y->cmd->id == COMMAND_shard_randomkey)
			run_randomkey(x, y);
		else if (y->cmd->id == COMMAND_shard_dbsize && participants(x) == all_shards(x))
			run_dbsize(x, y);
		else
			run_everywhere(x, y);
		break;
	case RUN_CHANNEL:
		run_on(x, y, exec_owner(x, y->argv[1].ptr, y->argv[1].len));
		break;
	case RUN_SCRIPT: /* is the home of what it does */
	case RUN_HOME_ALL:
	case RUN_SCAN:
		run_here(y);
		break;
	default:
		if (x != y || !x->home || !remote_run_mget(x))
			run_by_keys(x, y);
		/* Its deferred parts have their events before the transaction's next command. */
		if (x != y && x->home && !y->is_aborted && remote_may_have_events(y))
			exec_catch_up(y);
		break;
	}
}

void command_set_observer(const struct exec_observer *o)
{
	observer = o;
}

const struct exec_observer *command_begin_observing(struct exec *x)
{
	const bool observes = observer && observer->begin(x);
	observed_tx = observes ? x->sh->tx.begun_id : UINT64_MAX;
	return observes ? observer : NULL;
}

void command_open_snapshot(uint64_t id, bool keeps_large)
{
	if (observer)
		observer->open_snapshot(id, keeps_large);
}

void command_run(struct exec *x, struct exec *y, unsigned shard)
{
	if (__builtin_expect(overtaken_is_watching, 0))
		overtaken_note_command(y);
	if (__builtin_expect(is_observed(x), 0))
		observer->run(x, y, shard);
	else
		command_run_unobserved(x, y, shard);
}

bool command_run_or_abort(struct exec *x, uint16_t command, uint32_t argc, const struct arg *argv)
{
	char text[512];
	struct buf reply = { 0 };
	struct exec y = *x;
	y.cmd = &command_table[command];
	y.argc = argc;
	y.argv = argv;
	y.reply = &reply;
	command_run(x, &y, RUN_BY_KEYS);
	bool is_done = !y.is_error && !y.is_aborted && !y.is_foreign;
	size_t n = reply.len > 3 ? reply.len - 3 : 0; /* without '-' and CR LF */
	snprintf(text, sizeof(text), "%.*s", (int)n, n > 0 ? reply.data + 1 : "");
	buf_free(&reply);
	if (!is_done)
		exec_abort(x, n > 0 ? text : "ERR another shard was lost");
	return is_done;
}

void command_count(struct exec *y, uint64_t begin_ns)
{
	struct command_counter *c = &y->sh->page->stats.commands[y->cmd->id];
	uint64_t usec = (clock_mono_ns() - begin_ns) / 1000;
	if (y->needs_all)
		return; /* it is undone, and comes again */
	c->calls++;
	c->usec += usec;
	c->failed += y->is_error;
	y->sh->page->stats.error_replies += y->is_error;
	if (y->host)
		y->host->ran(y->host->arg, y, usec);
}
