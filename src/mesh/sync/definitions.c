/* Passes definitions between peers (crdt/definition.h). Gossip keeps the newest state of each name
 * in memory, and learns them from their holders again after a restart: libraries.c talks to the
 * workers, and management.c to the supervisor.
 *
 * Invariant: the state of a name only rises, until its removal is forgotten. Each new state is
 * offered once on every link.
 */
#include "sync/sync.h"

#include <inttypes.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/crdt/library.h"
#include "sync/diverged/diverged.h"
#include "util/util.h"

static bool is_library(struct wire notice)
{
	struct library_notice n;
	return library_notice_read(&notice, &n);
}

/* The supervisor validates the body. */
static bool fits_batch(struct wire notice)
{
	return notice.left <= DEFINITION_NOTICE_BYTES_MAX;
}

static const struct kind {
	const char *plural;
	bool is_in_shards; /* otherwise the supervisor is its only holder */
	bool (*is_valid)(struct wire notice);
} kinds[DEFINITION_KINDS] = {
	[DEFINITION_LIBRARY] = { "function libraries", true, is_library },
	[DEFINITION_USER] = { "users", false, fits_batch },
	[DEFINITION_PROFILE] = { "member profiles", false, fits_batch },
	[DEFINITION_IMPORT] = { "import leases", false, fits_batch },
};

/* ---- the table ---- */

/* Returns the entry or NULL, and sets the place at which a new one belongs. */
static struct known_definition *search(const struct known_definitions *all, struct slice name,
				       size_t *ret_place)
{
	size_t low = 0;
	for (size_t high = all->count; low < high;) {
		size_t middle = (low + high) / 2;
		int order = definition_name_compare(slice_of_buf(&all->entry[middle].name), name);
		if (order == 0)
			return &all->entry[middle];
		if (order < 0)
			low = middle + 1;
		else
			high = middle;
	}
	*ret_place = low;
	return NULL;
}

const struct known_definition *definitions_lookup(const struct mesh *m, enum definition_kind kind,
						  struct slice name)
{
	size_t place;
	return search(&m->definitions[kind], name, &place);
}

struct known_definition *definitions_find(struct mesh *m, enum definition_kind kind,
					  struct slice name)
{
	struct known_definitions *all = &m->definitions[kind];
	size_t low = 0;
	struct known_definition *e = search(all, name, &low);
	if (e != NULL)
		return e;
	if (all->count == DEFINITION_NAMES_MAX) {
		events_log(m, true, "more than %d %s: the rest are not replicated",
			   DEFINITION_NAMES_MAX, kinds[kind].plural);
		return NULL;
	}
	if (all->count == all->capacity) {
		all->capacity = 2 * all->capacity + 1;
		all->entry = mem_realloc(all->entry, all->capacity * sizeof(*all->entry));
	}
	e = &all->entry[low];
	memmove(e + 1, e, (all->count++ - low) * sizeof(*e));
	*e = (struct known_definition){ .kind = kind };
	buf_append(&e->name, name.ptr, name.len);
	return e;
}

static void free_entry(struct known_definition *e)
{
	buf_free(&e->name);
	buf_free(&e->body);
}

static bool is_obsolete(const struct mesh *m, const struct definition_state *state)
{
	uint64_t stable_ms = UINT64_MAX;
	for (unsigned i = 0; i < m->self.shards && !state->is_present; i++)
		stable_ms = num_min(stable_ms, m->channel[i].stable_ms);
	return definition_is_obsolete(state, stable_ms);
}

void definitions_replace(struct mesh *m, struct known_definition *e,
			 const struct definition_notice *n)
{
	e->state = n->state;
	e->changed = ++m->definitions[e->kind].changes;
	e->holders = e->passes = 0;
	buf_free(&e->body);
	if (n->state.is_present)
		definition_notice_put(&e->body, n);
	if (definition_state_compare(&e->state, &e->awaited) >= 0)
		e->source = NULL;
}

/* A removal that was forgotten is not taken again, or it would circle between the nodes. */
static bool is_news(const struct mesh *m, const struct known_definition *e,
		    const struct definition_state *s)
{
	return definition_state_compare(s, &e->state) > 0 &&
	       (e->state.is_present || !is_obsolete(m, s)) &&
	       (s->is_present || !FAULT_BREAKS("libraries.removal"));
}

/* Takes a newer state if the notice is complete. Returns true if it has to be asked for. */
static bool learn(struct mesh *m, struct known_definition *e, const struct definition_notice *n)
{
	if (n->state.is_present && n->type != NOTICE_BODY)
		return true;
	definitions_replace(m, e, n);
	return false;
}

bool definitions_learn_from_holder(struct mesh *m, struct known_definition *e, unsigned holder,
				   const struct definition_notice *n)
{
	const bool must_ask = is_news(m, e, &n->state) && learn(m, e, n);
	const bool holds = definition_state_compare(&n->state, &e->state) >= 0;
	e->holders = holds ? e->holders | 1ull << holder : e->holders & ~(1ull << holder);
	return must_ask;
}

bool definitions_read_notice(enum definition_kind kind, struct wire *in,
			     struct definition_notice *ret)
{
	return wire_require(in, kinds[kind].is_valid(*in)) && definition_notice_read(in, ret);
}

static bool is_everywhere(const struct mesh *m, const struct known_definition *e)
{
	const unsigned holders = kinds[e->kind].is_in_shards ? m->self.shards : 1;
	return (unsigned)__builtin_popcountll(e->holders) == holders;
}

static bool has_arrived(const struct mesh *m, enum definition_kind kind)
{
	EACH_DEFINITION (e, &m->definitions[kind]) {
		if (e->source != NULL || (e->changed != 0 && !is_everywhere(m, e)))
			return false;
	}
	return true;
}

bool definitions_have_arrived(const struct mesh *m)
{
	return has_arrived(m, DEFINITION_LIBRARY) && has_arrived(m, DEFINITION_USER);
}

static void review(struct mesh *m, enum definition_kind kind)
{
	struct known_definitions *all = &m->definitions[kind];
	size_t kept = 0;
	all->lacking = 0;
	EACH_DEFINITION (e, all) {
		if (e->source != NULL)
			all->lacking = UINT64_MAX;
		else if (e->state.is_present)
			all->lacking |= ~e->holders;
		if (e->source == NULL &&
		    (e->changed == 0 || (is_everywhere(m, e) && is_obsolete(m, &e->state))))
			free_entry(e);
		else
			all->entry[kept++] = *e;
	}
	all->count = kept;
}

void definitions_tick(struct mesh *m)
{
	for (unsigned kind = 0; kind < DEFINITION_KINDS; kind++)
		review(m, kind);
	flushes_tick(m);
}

/* ---- peers ---- */

static size_t begin_message(struct peer_link *l, enum definition_kind kind)
{
	if (kind == DEFINITION_LIBRARY)
		return peer_begin(link_out(l), PEER_LIBRARY);
	size_t begin = peer_begin(link_out(l), PEER_DEFINITION);
	wire_put_u8(link_out(l), kind);
	return begin;
}

static void put_to_peer(struct peer_link *l, enum definition_kind kind,
			const struct definition_notice *n)
{
	size_t begin = begin_message(l, kind);
	definition_notice_put(link_out(l), n);
	wire_end_section(link_out(l), begin);
}

static void send_offers(const struct mesh *m, struct peer_link *l, enum definition_kind kind)
{
	const struct known_definitions *all = &m->definitions[kind];
	struct link_definitions *sent = &l->definitions[kind];
	bool is_end_due = all->is_collected && !sent->has_sent_end;
	if ((sent->offered == all->changes && !is_end_due) || !link_has_room(l, OUTPUT_BYTES_MAX))
		return;
	EACH_DEFINITION (e, all) {
		const struct definition_notice offer = definitions_offer(e);
		if (e->changed > sent->offered)
			put_to_peer(l, kind, &offer);
	}
	sent->offered = all->changes;
	if (is_end_due)
		wire_end_section(link_out(l), begin_message(l, kind));
	sent->has_sent_end |= is_end_due;
}

void definitions_send(struct mesh *m, struct peer_link *l)
{
	for (unsigned kind = 0; kind < DEFINITION_KINDS; kind++)
		send_offers(m, l, kind);
}

bool definitions_are_offered(const struct peer_link *l, enum definition_kind kind)
{
	return l->definitions[kind].has_received_end || FAULT_BREAKS("libraries.end");
}

/* Without room, the definition is offered again later, and the peer asks again. */
static void answer_peer(struct peer_link *l, const struct known_definition *e)
{
	struct link_definitions *sent = &l->definitions[e->kind];
	if (e->body.len == 0)
		return;
	if (!link_has_room(l, OUTPUT_BYTES_MAX)) {
		sent->offered = num_min(sent->offered, e->changed - 1);
		return;
	}
	size_t begin = begin_message(l, e->kind);
	buf_append(link_out(l), e->body.data, e->body.len);
	wire_end_section(link_out(l), begin);
}

static void await_state(struct known_definition *e, const struct peer_link *l,
			const struct definition_state *s)
{
	if (e->source == NULL || definition_state_compare(s, &e->awaited) > 0) {
		e->awaited = *s;
		e->source = l;
	}
}

static void on_news(struct mesh *m, struct peer_link *l, struct known_definition *e,
		    struct definition_notice n)
{
	const bool is_of_library = e->kind == DEFINITION_LIBRARY;
	flushes_on_peer_notice(m, e, &n.state);
	if (flushes_remove(m, e, &n.state) || !learn(m, e, &n))
		return;
	if (is_of_library && n.state.version > m->now.wall_ms + CLOCK_SET_BACK_MS)
		events_log(m, true,
			   "node %u has a function library whose version is %" PRIu64
			   " s ahead of this node's clock; it may have to wait until then",
			   l->peer->node_id, (n.state.version - m->now.wall_ms) / 1000);
	await_state(e, l, &n.state);
	n.type = NOTICE_ASK;
	put_to_peer(l, e->kind, &n);
}

void definitions_on_peer_notice(struct mesh *m, struct peer_link *l, unsigned kind, struct wire *in)
{
	struct definition_notice n;
	if (!wire_require(in, kind < DEFINITION_KINDS))
		return;
	if (in->left == 0) {
		l->definitions[kind].has_received_end = true;
		return;
	}
	if (!definitions_read_notice(kind, in, &n) ||
	    !(kinds[kind].is_in_shards || m->definitions[kind].is_in_supervisor))
		return;
	struct known_definition *e = definitions_find(m, kind, n.name);
	if (e == NULL)
		return;
	if (n.type == NOTICE_ASK) {
		answer_peer(l, e);
		return;
	}
	if (is_news(m, e, &n.state))
		on_news(m, l, e, n);
}

/* Another peer may have offered the same state, and asked whether it has arrived. That peer asks
 * again, after its body. */
void definitions_close_link(struct mesh *m, const struct peer_link *l)
{
	bool was_source = false;
	for (unsigned kind = 0; kind < DEFINITION_KINDS; kind++) {
		EACH_DEFINITION (e, &m->definitions[kind]) {
			was_source |= e->source == l;
			if (e->source == l)
				e->source = NULL;
		}
	}
	for (unsigned i = 0; i < m->links && was_source; i++)
		m->link[i]->definition_acks.requested = 0;
}
