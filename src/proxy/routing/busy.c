/* Answers the requests that wait in the ring of a shard that a slow script occupies (ADR 65).
 *
 * A request that is answered BUSY must never run, and the script may end at any moment:
 *
 *	proxy                                  worker
 *	set REQUEST_WITHDRAWN in the ring      show that the script has ended
 *	full fence                             full fence
 *	if the script still runs: BUSY         before each request: look at REQUEST_WITHDRAWN
 *
 * So a proxy that still sees the script knows that the worker will see the flags. Otherwise it
 * answers nothing, and the worker's reply says whether the request ran. A participant of a script
 * on several shards shows the end by leaving the two-phase commit.
 */
#include "routing/routing.h"

#include <stdio.h>

#include "bulkhead/ipc/fence.h"
#include "reply/reply.h"
#include "session/session.h"

/* How long a write that cannot be withdrawn waits for the script after the threshold. */
enum { PATIENCE_MS = 1000 };
enum { ERROR_BYTES_MAX = 256 };

#define BUSY_IN_FLIGHT "WORKERLOST shard is busy running a script, command may still take effect"

/* One shard that waits for a slow script. */
struct stall {
	unsigned shard, home;
	uint64_t number;  /* of the script, on its home */
	uint64_t key;     /* of its two-phase commit; for a participant only */
	uint64_t applied; /* the requests before this position have run */
	const char *error;
	bool is_overdue;            /* PATIENCE_MS have passed */
	const struct client *owner; /* who has sent the script, if it is a client of this proxy */
	struct buf tokens;          /* of the withdrawn requests */
};

const char *busy_error(const struct pending *p, const char *busy)
{
	static char text[ERROR_BYTES_MAX];

	if (p->command != COMMAND_shard_exec)
		return busy;
	snprintf(text, sizeof(text), "EXECABORT Transaction discarded because of: %s", busy);
	return text;
}

static bool lasts(const struct stall *s)
{
	const struct script_words *script = &proxy.shards[s->home].page->script;
	enum fence_state state = fence_state_in(&proxy.shards[s->shard].page->fence, s->key);

	return (atomic_load_explicit(&script->shards, memory_order_acquire) >> s->shard & 1) &&
	       atomic_load_explicit(&script->number, memory_order_relaxed) == s->number &&
	       (s->shard == s->home || state == FENCE_READY || state == FENCE_PREPARED);
}

static bool is_the_script(const struct stall *s, const struct request_head *head, uint64_t position)
{
	const struct shardpage *page = proxy.shards[s->shard].page;
	const struct link_position *link = &page->link[proxy.slot][proxy_ring_index()];

	if (s->shard != s->home)
		return head->kind == REQUEST_MULTI && head->order == s->key;
	return __atomic_load_n(&page->open_link, __ATOMIC_RELAXED) ==
		       ((uint64_t)proxy.slot << 8 | proxy_ring_index()) &&
	       __atomic_load_n(&page->open_position, __ATOMIC_RELAXED) == position &&
	       __atomic_load_n(&link->generation, __ATOMIC_RELAXED) == proxy.link_generation;
}

/* As in Redis, a master's commands wait for the script, and so do those behind a client's own. */
static bool outwaits(const struct pending *p, const struct stall *s)
{
	return p->client == s->owner || (p->client && p->client->user == &loader_user);
}

/* The owner's commands are behind its script in the ring too, so the owner is known in time. */
static bool choose(const struct request_head *head, uint64_t position, void *arg)
{
	struct stall *s = arg;
	const struct pending *p = pending_find(head->token);

	if (!p)
		return false;
	if (is_the_script(s, head, position))
		s->owner = p->client;
	if (position < s->applied || !pending_may_fail(p) || outwaits(p, s) ||
	    (head->kind == REQUEST_MULTI && !(head->flags & REQUEST_FENCED)))
		return false;
	buf_append(&s->tokens, &head->token, sizeof(head->token));
	return true;
}

/* What is left are the parts of split commands, the replies that wait for the disk, and commands
 * of the proxy that have asked the shard something. */
static void give_up(struct pending *p, void *arg)
{
	const struct stall *s = arg;
	const bool is_harmless = (command_table[p->command].flags & CMD_READONLY) ||
				 p->command == COMMAND_shard_watch;

	if (outwaits(p, s) || p->is_waiting)
		return;
	if (is_harmless)
		pending_give_up(p, s->error, s->error);
	else if (s->is_overdue)
		pending_give_up(p, s->error, BUSY_IN_FLIGHT);
}

static void refuse_queued(struct stall *s)
{
	struct shard_link *l = &proxy.shards[s->shard];

	if (l->state != SHARD_UP || !s->error || !lasts(s))
		return;
	s->applied = shards_applied(l);
	request_writer_withdraw(&l->writer, choose, s);
	atomic_thread_fence(memory_order_seq_cst);
	if (!lasts(s))
		return;
	for (size_t i = 0; i < s->tokens.len / sizeof(uint64_t); i++) {
		struct pending *p = pending_find(((const uint64_t *)(void *)s->tokens.data)[i]);

		if (p && pending_may_fail(p))
			pending_fail(p, busy_error(p, s->error));
	}
	pending_each_of_shard(s->shard, give_up, s);
}

static void refuse_behind(unsigned home)
{
	const struct shardpage *page = proxy.shards[home].page;
	const uint64_t number = atomic_load_explicit(&page->script.number, memory_order_acquire);
	const uint64_t shards = atomic_load_explicit(&page->script.shards, memory_order_acquire);
	static struct {
		uint64_t number, since_ms;
	} seen[BH_SHARDS_MAX];

	if (seen[home].number != number) {
		seen[home].number = number;
		seen[home].since_ms = proxy.mono_ms;
	}
	for (unsigned shard = 0; shard < proxy.shard_count; shard++) {
		struct stall s = { .shard = shard,
				   .home = home,
				   .number = number,
				   .key = fence_key_of(fence_ready(&page->fence)),
				   .error = scripts_busy(1ull << shard),
				   .is_overdue =
					   proxy.mono_ms - seen[home].since_ms >= PATIENCE_MS };

		if (shards >> shard & 1)
			refuse_queued(&s);
		buf_free(&s.tokens);
	}
}

void busy_cron(void)
{
	scripts_look();
	for (unsigned behind = 0; scripts_slow(&behind) != NULL;)
		refuse_behind(behind - 1);
}
