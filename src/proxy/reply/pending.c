/* Replies that are on their way, in the order of their requests.
 *
 * A client's pendings form a FIFO. A reply whose pending is first goes straight into the client's
 * output; a later one is kept with its pending until those before it are done. A pending outlives
 * its client: shards answer every request once, and the token in the answer must find its pending.
 */
#include <string.h>

#include "bulkhead/base/fault.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/resp/writer.h"
#include "memory/memory.h"
#include "reply/reply.h"
#include "stats/stats.h"

enum {
	POOL_CHUNK = 256,
	POOL_CHUNKS_MAX = 1 << 18,
	REPLY_KEEP_BYTES = 4096,
	REPLY_COPY_BYTES = 16 << 10, /* a longer reply becomes a chunk of its client's output */
};

static struct {
	struct pending **chunks;
	uint32_t chunk_count;
	struct pending *free;
	uint64_t in_use;
} pool;

static void grow(void)
{
	BH_ASSERT(pool.chunk_count < POOL_CHUNKS_MAX);
	pool.chunks = mem_realloc(pool.chunks, (pool.chunk_count + 1) * sizeof(*pool.chunks));
	struct pending *chunk = mem_calloc(POOL_CHUNK, sizeof(*chunk));
	for (uint32_t i = 0; i < POOL_CHUNK; i++) {
		chunk[i].index = pool.chunk_count * POOL_CHUNK + i;
		chunk[i].next = pool.free;
		pool.free = &chunk[i];
	}
	pool.chunks[pool.chunk_count++] = chunk;
}

uint64_t pending_count(void)
{
	return pool.in_use;
}

bool pending_is_crowded(const struct client *c)
{
	return c->pending_count >= CLIENT_PENDINGS_MAX || pool.in_use >= PENDINGS_MAX;
}

void pending_assert_order(const struct client *c)
{
	if (!c->first) {
		BH_ASSERT(c->pending_count == 0 && !c->last && !c->pushed_last);
		/* Only a reply ends that wait. */
		BH_ASSERT(c->wait != WAIT_DATA);
		return;
	}
	/* No finished reply stays behind once its turn has come. */
	BH_ASSERT(c->first->state == PENDING_OPEN);
	BH_ASSERT(c->first->client == c && c->last->client == c && !c->last->next);
	BH_ASSERT((c->pending_count == 1) == (c->first == c->last));
}

uint64_t pending_token(const struct pending *p)
{
	return (uint64_t)p->generation << 32 | p->index;
}

static struct pending *at_index(uint32_t index)
{
	return &pool.chunks[index / POOL_CHUNK][index % POOL_CHUNK];
}

struct pending *pending_find(uint64_t token)
{
	uint32_t index = (uint32_t)token;
	if (index / POOL_CHUNK >= pool.chunk_count)
		return NULL;
	struct pending *p = at_index(index);
	return p->generation == token >> 32 && p->parts_left > 0 ? p : NULL;
}

static struct pending *take(const struct command *cmd, unsigned parts)
{
	if (!pool.free)
		grow();
	struct pending *p = pool.free;
	pool.free = p->next;
	if (pool.free)
		__builtin_prefetch(pool.free, 1); /* long out of the cache; soon needed */
	pool.in_use++;
	p->generation++;
	p->client = NULL;
	p->next = NULL;
	p->state = PENDING_OPEN;
	p->merge = cmd ? cmd->merge : MERGE_NONE;
	p->command = cmd ? cmd->id : 0;
	p->parts_total = p->parts_left = (uint16_t)parts;
	p->shard_mask = 0;
	p->on_done = NULL;
	p->is_silent = p->takes_loans = p->is_message = p->is_confined = false;
	p->wants_again = p->wants_all = p->found_nothing = p->is_waiting = false;
	p->is_multi_write = p->accepts_stale = p->is_member = false;
	p->has_write = p->has_changed = false;
	p->bytes = 0;
	p->usec = 0;
	if (parts > 1)
		p->parts = mem_calloc(parts, sizeof(*p->parts));
	return p;
}

struct pending *pending_create(struct client *c, const struct command *cmd, unsigned parts)
{
	struct pending *p = take(cmd, parts);
	if (!c)
		return p;
	p->client = c;
	p->is_silent = (c->flags & (CLIENT_REPLY_OFF | CLIENT_REPLY_SKIP_THIS)) != 0;
	p->accepts_stale = (c->flags & CLIENT_READS_REPLICAS) != 0;
	p->resp = (uint8_t)c->resp;
	if (c->last)
		c->last->next = p;
	else
		c->first = p;
	c->last = p;
	c->pending_count++;
	return p;
}

static uint64_t slab_bytes; /* of all pendings */

void pending_keep_slab(struct pending *p, uint32_t unit)
{
	p->slab_units = mem_realloc(p->slab_units, (p->slab_count + 1) * sizeof(*p->slab_units));
	p->slab_units[p->slab_count++] = unit;
	if (command_table[p->command].flags & CMD_BLOCKING)
		return;
	p->slab_bytes += slab_bytes_at(unit);
	slab_bytes += slab_bytes_at(unit);
}

uint64_t pending_slab_bytes(void)
{
	return slab_bytes;
}

void pending_give_slab(struct pending *p, uint32_t kept)
{
	while (p->slab_count > kept)
		slab_give(p->slab_units[--p->slab_count]);
	if (p->slab_count > 0)
		return;
	slab_bytes -= p->slab_bytes;
	p->slab_bytes = 0;
	mem_free(p->slab_units);
	p->slab_units = NULL;
}

void pending_free_parts(struct part *parts, unsigned n)
{
	for (unsigned i = 0; parts && i < n; i++) {
		buf_free(&parts[i].reply);
		loan_unref(parts[i].lent);
	}
	mem_free(parts);
}

/* Who else waits for it hears once that it is over. */
static void tell_other(struct pending *p)
{
	void (*on_done)(struct pending *, void *) = p->on_done;
	p->on_done = NULL;
	if (on_done)
		on_done(p, p->on_done_arg);
}

static bool has_extras(const struct pending *p)
{
	return p->on_done || p->ops || p->slab_units || p->parts || p->big || p->key_part ||
	       p->line.cap || p->sender;
}

static void free_extras(struct pending *p)
{
	tell_other(p);
	if (p->ops && p->ops->release)
		p->ops->release(p);
	p->ops = NULL;
	pending_give_slab(p, 0);
	pending_free_parts(p->parts, p->parts_total);
	p->parts = NULL;
	chunk_free(p->big);
	p->big = NULL;
	mem_free(p->key_part);
	p->key_part = NULL;
	buf_free(&p->line);
	slow_sender_unref(p->sender);
	p->sender = NULL;
}

static void give(struct pending *p)
{
	p->next = pool.free;
	pool.free = p;
	pool.in_use--;
}

static void release(struct pending *p)
{
	BH_ASSERT(p->parts_left == 0 && !p->client);
	if (has_extras(p))
		free_extras(p);
	if (p->reply.cap > REPLY_KEEP_BYTES)
		buf_free(&p->reply);
	else
		buf_clear(&p->reply);
	give(p);
}

/* Counts what p keeps as its client's: it is owed, though it cannot be sent yet. */
static void count_bytes(struct pending *p)
{
	size_t bytes = p->reply.len + (p->big ? chunk_size(p->big) : 0);
	if (p->ops && p->ops->memory && p->state == PENDING_OPEN)
		bytes += p->ops->memory(p);
	if (!p->client)
		return;
	for (unsigned i = 0; p->parts && i < p->parts_total; i++) {
		const struct part *part = &p->parts[i];
		bytes += part->lent ? loan_len(part->lent) : part->reply.len;
	}
	p->client->pending_bytes += bytes - p->bytes;
	if (bytes > p->bytes)
		client_wrote(p->client); /* the end of the turn looks at its limits */
	p->bytes = bytes;
}

/* The reply of p, whose turn it is. */
static void send_reply(struct client *c, struct pending *p)
{
	if (p->is_silent)
		return;
	client_wrote(c);
	if (p->reply.len > 0 && p->reply.data[0] == '-')
		outage_note_error(c, &command_table[p->command], p->reply.data + 1,
				  p->reply.len - 1);
	if (c->is_muted)
		return;
	if (p->reply.len > REPLY_COPY_BYTES)
		output_add(&c->out, chunk_bytes(&p->reply));
	else
		buf_append(output_tail(&c->out), p->reply.data, p->reply.len);
	if (p->big)
		output_add(&c->out, p->big);
	p->big = NULL;
}

/* p is off its client's FIFO. */
static void uncount(struct client *c, const struct pending *p)
{
	BH_ASSERT(p->client == c && c->pending_count > 0);
	c->pending_count--;
	c->pending_bytes -= p->bytes;
	if (c->pushed_last == p)
		c->pushed_last = NULL;
	if (c->timed == p)
		stats_end_request(c);
}

/* The same, because its turn has come. */
static void leave(struct client *c, struct pending *p)
{
	uncount(c, p);
	if (p->reply.len || p->big)
		send_reply(c, p);
	/* An abandoned pending whose shard has not answered yet stays until it does. */
	p->client = NULL;
	if (p->parts_left == 0)
		release(p);
}

static struct pending *take_first(struct client *c)
{
	struct pending *p = c->first;
	c->first = p->next;
	if (!c->first)
		c->last = NULL;
	return p;
}

/* Moves finished replies from the head of the client's FIFO to its output. */
static void flush(struct client *c)
{
	while (c->first && c->first->state == PENDING_DONE)
		leave(c, take_first(c));
	if (!c->first) {
		BH_ASSERT(c->pending_count == 0);
		written_note_answered(&c->written);
		c->busy_shards = c->message_shards = c->syncing_shards = c->last_shards = 0;
		c->write_shards = 0;
		c->flags &= ~(uint32_t)(CLIENT_FENCED | CLIENT_IN_SCRIPT | CLIENT_NAMES_SCRIPT);
		if (c->wait == WAIT_DATA) {
			client_end_wait(c, WAIT_DATA);
			c->flags |= CLIENT_BARRIER;
		}
		if (c->flags & (CLIENT_BARRIER | CLIENT_CLOSE_AFTER_REPLY))
			client_wrote(c); /* the end of the turn continues or closes it */
	}
	if (c->answering || (c->wait == WAIT_PARKED && c->waits_for == WAIT_FOR_REPLIES))
		client_wrote(c);
}

static void complete(struct pending *p)
{
	tell_other(p);
	if (p->state == PENDING_DONE || !p->client) {
		/* Answered before (shard lost), or nobody waits. */
		if (!p->client)
			release(p);
		return;
	}
	if (p->is_silent)
		buf_free(&p->reply);
	pending_free_parts(p->parts, p->parts_total); /* merged */
	p->parts = NULL;
	count_bytes(p);
	p->state = PENDING_DONE;
	flush(p->client);
}

void pending_finish(struct pending *p)
{
	p->parts_left = 0;
	complete(p);
}

void pending_take_behind(struct pending *p, struct buf *out)
{
	struct client *c = p->client;
	while (p->next) {
		struct pending *q = p->next;
		BH_ASSERT(!q->big); /* only what shards answer is long */
		buf_append(out, q->reply.data, q->reply.len);
		p->next = q->next;
		uncount(c, q);
		q->client = NULL;
		if (q->parts_left == 0) /* else a shard was given up, and may still answer */
			release(q);
	}
	c->last = p;
}

struct pending *pending_block(struct client *c)
{
	client_begin_wait(c, WAIT_ANSWER);
	return pending_create(c, c->last_command, 1);
}

bool pending_gather(struct pending *p)
{
	for (const struct pending *q = p->next; q; q = q->next) {
		if (q->state != PENDING_DONE)
			return false;
	}
	pending_take_behind(p, &p->reply);
	return true;
}

/* Will the shard answer p, and only then what stands behind it? For what the proxy runs (SUBSCRIBE,
 * RANDOMKEY) shards are asked on the side, maybe after they have answered later commands. */
static bool is_awaited(const struct pending *p, unsigned shard)
{
	return p->state == PENDING_OPEN && (p->shard_mask >> shard & 1) &&
	       command_table[p->command].where != RUN_PROXY;
}

/* A shard can be thousands of replies ahead of the others, so each search for the place of its
 * message continues the last one. A mark is the token of the last pending that was passed. */
static uint64_t *mark_of(struct client *c, unsigned shard, enum push_place place)
{
	if (!c->push_marks)
		c->push_marks = mem_calloc(PUSH_LAST * proxy.shard_count, sizeof(*c->push_marks));
	return &c->push_marks[place * proxy.shard_count + shard];
}

void pending_forget_marks(struct client *c)
{
	if (c && c->push_marks)
		memset(c->push_marks, 0, PUSH_LAST * proxy.shard_count * sizeof(*c->push_marks));
}

/* Behind which of c's pendings a message stands; NULL: in front of all. */
static struct pending *before_push(struct client *c, unsigned shard, enum push_place place)
{
	if (place == PUSH_LAST)
		return c->last;
	uint64_t *mark = mark_of(c, shard, place);
	struct pending *before = at_index((uint32_t)*mark);
	if (before->client != c || pending_token(before) != *mark)
		before = place == PUSH_IN_ORDER ? c->pushed_last : NULL;
	struct pending *p = before ? before->next : c->first;
	for (; p && !is_awaited(p, shard); p = p->next)
		before = p;
	*mark = before ? pending_token(before) : 0;
	if (p && place == PUSH_BEHIND_CAUSE)
		before = p->next && p->next->is_message ? p->next : p;
	return before;
}

static struct pending *insert_behind(struct client *c, struct pending *before)
{
	struct pending *p = take(NULL, 1);
	p->client = c;
	p->next = before->next;
	before->next = p;
	if (c->last == before)
		c->last = p;
	c->pending_count++;
	return p;
}

struct pending *pending_defer_reply(struct pending *p)
{
	struct pending *later = insert_behind(p->client, p);
	later->command = p->command;
	buf_append(&later->reply, p->reply.data, p->reply.len);
	buf_clear(&p->reply);
	return later;
}

static struct pending *insert_message(struct client *c, struct pending *before)
{
	struct pending *p = insert_behind(c, before);
	p->parts_left = 0;
	p->state = PENDING_DONE;
	p->is_message = true;
	return p;
}

void pending_push(struct client *c, const struct buf *text, unsigned shard, enum push_place place)
{
	struct pending *p = before_push(c, shard, place);
	if (!p) {
		buf_append(output_tail(&c->out), text->data, text->len);
		client_wrote(c);
		return;
	}
	if (!p->is_message)
		p = insert_message(c, p);
	if (place == PUSH_LAST) {
		c->pushed_last = p;
		memset(mark_of(c, 0, PUSH_IN_ORDER), 0, proxy.shard_count * sizeof(*c->push_marks));
	}
	buf_append(&p->reply, text->data, text->len);
	count_bytes(p);
}

void pending_overtake(struct client *c)
{
	struct pending *first = c->first, *p;
	/* Only a blocked command may be overtaken. */
	BH_ASSERT(first->blocked);
	while ((p = first->next) != NULL && p->state == PENDING_DONE) {
		first->next = p->next;
		if (!p->next)
			c->last = first;
		leave(c, p);
	}
}

/* Parts were numbered by shard when they were sent. */
static struct part *part_of(struct pending *p, unsigned shard)
{
	unsigned i = 0;
	while (i + 1 < p->parts_total && p->parts[i].shard != shard)
		i++;
	return &p->parts[i];
}

/* Where a reply goes that nobody waits for any more. */
static struct buf dropped;

bool pending_wants_reply(const struct pending *p)
{
	return p->state == PENDING_OPEN && (p->client || p->on_done);
}

struct buf *pending_part_begin(struct pending *p, unsigned shard)
{
	struct client *c = p->client;
	if (p->parts_total > 1)
		return &part_of(p, shard)->reply;
	if (p->state != PENDING_OPEN || (!c && !p->on_done))
		return &dropped;
	if (!c || c->first != p || p->on_done || p->is_silent || c->is_muted)
		return &p->reply;
	client_wrote(c);
	return output_tail(&c->out);
}

void pending_part_lend(struct pending *p, unsigned shard, struct loan *loan)
{
	if (p->parts_total > 1)
		part_of(p, shard)->lent = loan;
	else
		p->big = chunk_lent(loan, 0, loan_len(loan));
}

bool pending_part_end(struct pending *p, unsigned shard, bool is_error)
{
	buf_free(&dropped);
	p->parts_left--;
	p->shard_mask &= ~(1ull << shard);
	if (p->parts_total > 1)
		part_of(p, shard)->is_error = is_error;
	if (p->parts_left > 0)
		count_bytes(p);
	return p->parts_left == 0;
}

void pending_complete(struct pending *p)
{
	if (p->parts_total > 1 && pending_wants_reply(p)) {
		unsaved_join_parts(p);
		merge_parts(p);
	}
	complete(p);
}

void pending_renew(struct pending *p, unsigned parts)
{
	pending_free_parts(p->parts, p->parts_total);
	p->parts = parts > 1 ? mem_calloc(parts, sizeof(*p->parts)) : NULL;
	p->parts_total = p->parts_left = (uint16_t)parts;
	p->wants_again = p->wants_all = p->found_nothing = p->has_changed = false;
	p->generation++;
	pending_forget_marks(p->client);
}

/* Most replies: the only part, for a client that wants it, and nothing else hangs on it. */
static bool is_plain(const struct pending *p)
{
	return p->client && p->state == PENDING_OPEN && p->parts_total == 1 && !p->is_silent &&
	       !p->wants_again && p->reply.len == 0 && !has_extras(p);
}

bool pending_pass_through(struct pending *p, const void *bytes, size_t n)
{
	struct client *c = p->client;
	if (!is_plain(p) || c->first != p || c->is_muted)
		return false;
	buf_append(output_tail(&c->out), bytes, n);
	client_wrote(c);
	uncount(c, take_first(c));
	p->client = NULL;
	p->parts_left = 0;
	give(p);
	if (!c->first || (c->first->state == PENDING_DONE && !FAULT_BREAKS("reply.flush")))
		flush(c);
	return true;
}

void pending_abandon(struct client *c)
{
	struct slow_sender *sender = NULL;
	struct pending *next;
	for (struct pending *p = c->first; p; p = next) {
		next = p->next;
		p->client = NULL;
		p->next = NULL;
		if (p->ops && p->ops->abandon)
			p->ops->abandon(p);
		if (p->parts_left == 0) {
			release(p);
			continue;
		}
		if (!sender)
			sender = slow_sender_create(c);
		p->sender = slow_sender_ref(sender);
	}
	slow_sender_unref(sender);
	c->first = c->last = c->pushed_last = c->timed = NULL;
	c->timed_ns = 0;
	c->pending_count = 0;
	c->pending_bytes = 0;
}

void pending_fail(struct pending *p, const char *text)
{
	buf_clear(&p->reply);
	resp_write_error(&p->reply, text); /* before on_done, which judges by it */
	stats_count_error(text, strlen(text));
	pending_answer_early(p);
}

void pending_answer_early(struct pending *p)
{
	tell_other(p);
	if (p->ops && p->ops->abandon)
		p->ops->abandon(p);
	count_bytes(p);
	p->state = PENDING_DONE;
	flush(p->client);
}

static bool waits_for_any(const struct pending *p, uint64_t shards)
{
	return p->parts_left > 0 && (p->shard_mask & shards) != 0;
}

bool pending_may_fail(const struct pending *p)
{
	return p->state == PENDING_OPEN && p->client &&
	       !(p->ops && p->ops->outlasts_outage && p->ops->outlasts_outage(p));
}

void pending_each_of_shard(unsigned shard, void (*visit)(struct pending *p, void *arg), void *arg)
{
	for (uint32_t i = 0; i < pool.chunk_count * POOL_CHUNK; i++) {
		struct pending *p = at_index(i);
		if (waits_for_any(p, 1ull << shard) && pending_may_fail(p))
			visit(p, arg);
	}
}

void pending_give_up(struct pending *p, const char *not_executed, const char *otherwise)
{
	bool is_read_only = (command_table[p->command].flags & CMD_READONLY) != 0;
	if (p->ops && p->ops->give_up)
		p->ops->give_up(p, not_executed);
	else
		pending_fail(p, is_read_only ? not_executed : otherwise);
}

static void give_up_with(struct pending *p, void *arg)
{
	const char **errors = arg;
	pending_give_up(p, errors[0], errors[1]);
}

void pending_fail_shard(unsigned shard, const char *if_read_only, const char *otherwise)
{
	const char *errors[] = { if_read_only, otherwise };
	pending_each_of_shard(shard, give_up_with, errors);
}

uint64_t pending_count_awaited(uint64_t absent_shards)
{
	uint64_t n = pool.in_use;
	for (uint32_t i = 0; absent_shards != 0 && i < pool.chunk_count * POOL_CHUNK; i++)
		n -= !at_index(i)->client && waits_for_any(at_index(i), absent_shards);
	return n;
}
