/* Passes function libraries between the workers and the peers (crdt/library.h). Gossip keeps the
 * newest state of each name in memory, and learns them from the workers again after a restart.
 *
 * Invariant: the state of a name only rises, until its removal is forgotten. Each new state is
 * offered once on every link, and to each worker until that has offered it too.
 */
#include "sync/libraries.h"

#include <inttypes.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/crdt/delta.h"
#include "membership/version.h"
#include "transport/channel.h"
#include "types/zset/store/zset.h"
#include "util/events.h"

enum { NAMES_MAX = 65536, RETRY_US = 1000 * 1000 };
_Static_assert(BH_SHARDS_MAX <= 64, "a bit for each shard");

#define EACH_LIBRARY(e, m) \
	for (struct known_library *e = (m)->libraries.entry; \
	     e != NULL && e < (m)->libraries.entry + (m)->libraries.count; e++)

/* ---- the table ---- */

/* Adds a name that is new. Returns NULL if there is no room for it. */
static struct known_library *find(struct mesh *m, struct slice name)
{
	struct known_libraries *all = &m->libraries;
	size_t low = 0;
	for (size_t high = all->count; low < high;) {
		size_t middle = (low + high) / 2;
		const struct buf *other = &all->entry[middle].name;
		int order = zset_compare_bytes(other->data, other->len, name.ptr, name.len);
		if (order == 0)
			return &all->entry[middle];
		if (order < 0)
			low = middle + 1;
		else
			high = middle;
	}
	if (all->count == NAMES_MAX) {
		events_log(m, true, "more than %d function libraries: the rest are not replicated",
			   NAMES_MAX);
		return NULL;
	}
	if (all->count == all->capacity) {
		all->capacity = 2 * all->capacity + 1;
		all->entry = mem_realloc(all->entry, all->capacity * sizeof(*all->entry));
	}
	struct known_library *e = &all->entry[low];
	memmove(e + 1, e, (all->count++ - low) * sizeof(*e));
	*e = (struct known_library){ 0 };
	buf_append(&e->name, name.ptr, name.len);
	return e;
}

static void free_entry(struct known_library *e)
{
	buf_free(&e->name);
	buf_free(&e->body);
}

void libraries_free(struct mesh *m)
{
	EACH_LIBRARY (e, m)
		free_entry(e);
	mem_free(m->libraries.entry);
}

static bool is_obsolete(const struct mesh *m, const struct library_state *state)
{
	uint64_t stable_ms = UINT64_MAX;
	for (unsigned i = 0; i < m->self.shards; i++)
		stable_ms = min_u64(stable_ms, m->channel[i].stable_ms);
	return library_state_is_obsolete(state, stable_ms);
}

/* Takes a newer state if the notice is complete. Returns true if it has to be asked for. A removal
 * that was forgotten is not taken again, or it would circle between the nodes. */
static bool learn(struct mesh *m, struct known_library *e, const struct library_notice *n)
{
	if (library_state_compare(&n->state, &e->state) <= 0 ||
	    (!e->state.is_present && is_obsolete(m, &n->state)) ||
	    (!n->state.is_present && FAULT_BREAKS("libraries.removal")))
		return false;
	if (n->state.is_present && n->kind != LIBRARY_BODY)
		return true;
	e->state = n->state;
	e->changed = ++m->libraries.changes;
	e->holders = 0;
	buf_free(&e->body);
	if (n->state.is_present)
		library_notice_put(&e->body, n);
	if (library_state_compare(&e->state, &e->awaited) >= 0)
		e->source = NULL;
	return false;
}

static struct library_notice offer_of(const struct known_library *e)
{
	return (struct library_notice){ .kind = LIBRARY_OFFER,
					.name = slice_of_buf(&e->name),
					.state = e->state };
}

/* ---- peers ---- */

static void put_to_peer(struct peer_link *l, const struct library_notice *n)
{
	size_t begin = peer_begin(link_out(l), PEER_LIBRARY);
	library_notice_put(link_out(l), n);
	wire_end_section(link_out(l), begin);
}

void libraries_send(const struct mesh *m, struct peer_link *l)
{
	bool is_end_due = m->libraries.is_collected && !l->libraries.has_sent_end;
	if ((l->libraries.offered == m->libraries.changes && !is_end_due) ||
	    !version_is_in_use(m, PEER_VERSION_3) || !link_has_room(l, OUTPUT_BYTES_MAX))
		return;
	EACH_LIBRARY (e, m) {
		const struct library_notice offer = offer_of(e);
		if (e->changed > l->libraries.offered)
			put_to_peer(l, &offer);
	}
	l->libraries.offered = m->libraries.changes;
	if (is_end_due)
		wire_end_section(link_out(l), peer_begin(link_out(l), PEER_LIBRARY));
	l->libraries.has_sent_end |= is_end_due;
}

/* The version counts before it is saved: a node and its first peer raise it as they connect. */
bool libraries_are_offered(const struct mesh *m, const struct peer_link *l)
{
	return m->members.table.protocol < PEER_VERSION_3 || l->libraries.has_received_end ||
	       FAULT_BREAKS("libraries.end");
}

/* Without room, the library is offered again later, and the peer asks again. */
static void answer_peer(struct peer_link *l, const struct known_library *e)
{
	if (e->body.len == 0)
		return;
	if (!link_has_room(l, OUTPUT_BYTES_MAX)) {
		l->libraries.offered = min_u64(l->libraries.offered, e->changed - 1);
		return;
	}
	size_t begin = peer_begin(link_out(l), PEER_LIBRARY);
	buf_append(link_out(l), e->body.data, e->body.len);
	wire_end_section(link_out(l), begin);
}

void libraries_on_peer_notice(struct mesh *m, struct peer_link *l, struct wire *in)
{
	struct library_notice n;
	if (!wire_require(in, version_is_spoken(m, l, PEER_VERSION_3)))
		return;
	if (in->left == 0) {
		l->libraries.has_received_end = true;
		return;
	}
	if (!library_notice_read(in, &n))
		return;
	struct known_library *e = find(m, n.name);
	if (e != NULL && n.kind == LIBRARY_ASK) {
		answer_peer(l, e);
	} else if (e != NULL && learn(m, e, &n)) {
		if (n.state.version > m->now.wall_ms + CLOCK_SET_BACK_MS)
			events_log(m, true,
				   "node %u has a function library whose version is %" PRIu64
				   " s ahead of this node's clock; it may have to wait until then",
				   l->peer->node_id, (n.state.version - m->now.wall_ms) / 1000);
		e->awaited = n.state;
		e->source = l;
		n.kind = LIBRARY_ASK;
		put_to_peer(l, &n);
	}
}

void libraries_close_link(struct mesh *m, const struct peer_link *l)
{
	EACH_LIBRARY (e, m) {
		if (e->source == l)
			e->source = NULL;
	}
}

/* ---- workers ---- */

static void put_to_worker(struct worker_channel *channel, const struct library_notice *n)
{
	buf_clear(&channel->chunk);
	library_notice_put(&channel->chunk, n);
	channel_put(channel, WORKER_LIBRARY, slice_of_buf(&channel->chunk));
}

void libraries_on_worker_notice(struct mesh *m, struct worker_channel *channel, struct wire *in)
{
	struct library_notice n;
	struct known_library *e = library_notice_read(in, &n) ? find(m, n.name) : NULL;
	const uint64_t bit = 1ull << channel->shard;
	if (e == NULL)
		return;
	if (n.kind == LIBRARY_ASK) {
		if (e->body.len > 0 && channel_has_room(channel, OUTPUT_BYTES_MAX))
			channel_put(channel, WORKER_LIBRARY, slice_of_buf(&e->body));
		return;
	}
	if (learn(m, e, &n)) {
		n.kind = LIBRARY_ASK;
		put_to_worker(channel, &n);
	}
	bool holds = library_state_compare(&n.state, &e->state) >= 0;
	e->holders = holds ? e->holders | bit : e->holders & ~bit;
}

/* The first poll may be older than WORKER_PROTOCOL. The answer to the second has the worker's
 * offers, and the bodies that were asked for come before the answer to the third. */
void libraries_note_poll(struct mesh *m, struct worker_channel *channel)
{
	if (!m->libraries.is_collected && channel->protocol >= PEER_VERSION_3)
		m->libraries.is_collected = ++channel->library_polls == 3;
}

void libraries_close_channel(struct mesh *m, struct worker_channel *channel)
{
	channel->library_polls = 0;
	channel->libraries_offered = 0;
	EACH_LIBRARY (e, m)
		e->holders &= ~(1ull << channel->shard);
}

/* A retry waits for the worker's answer to the last poll, so that none pile up. */
static void offer_to_worker(const struct mesh *m, struct worker_channel *channel, bool is_retry)
{
	uint64_t offered = is_retry && elapsed_us(m, channel->answered_us) < RETRY_US
				   ? 0
				   : channel->libraries_offered;
	if (offered == m->libraries.changes || !channel_has_room(channel, WINDOW_BYTES))
		return;
	EACH_LIBRARY (e, m) {
		const struct library_notice offer = offer_of(e);
		if (e->changed > offered && (e->holders >> channel->shard & 1) == 0)
			put_to_worker(channel, &offer);
	}
	channel->libraries_offered = m->libraries.changes;
}

static void review(struct mesh *m)
{
	struct known_libraries *all = &m->libraries;
	size_t kept = 0;
	all->lacking = 0;
	EACH_LIBRARY (e, m) {
		if (e->source != NULL)
			all->lacking = UINT64_MAX;
		else if (e->state.is_present)
			all->lacking |= ~e->holders;
		bool is_everywhere = (unsigned)__builtin_popcountll(e->holders) == m->self.shards;
		if (e->source == NULL &&
		    (e->changed == 0 || (is_everywhere && is_obsolete(m, &e->state))))
			free_entry(e);
		else
			all->entry[kept++] = *e;
	}
	all->count = kept;
}

void libraries_step(struct mesh *m, bool is_tick)
{
	bool is_retry = m->now.mono_us >= m->libraries.retry_us;
	if (is_retry)
		m->libraries.retry_us = m->now.mono_us + RETRY_US;
	for (unsigned i = 0; i < m->self.shards && version_is_in_use(m, PEER_VERSION_3); i++)
		offer_to_worker(m, &m->channel[i], is_retry);
	if (is_tick)
		review(m);
}
