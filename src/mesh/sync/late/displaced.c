/* Saves the libraries, indexes and aliases that lose against a change made apart from them
 * (ADR 193; tests/model/displaced.pml).
 *
 * Nodes *meet* when a link opens or a primary changes. All states that a node has then are *in
 * doubt*. It shows such a state to the peer that offers a newer one. That peer saves it as
 * commands, unless it has had it itself. Once the file is durable, it offers that state too, and
 * then its own.
 *
 * Gossip must first have collected what its workers had at the meeting. It ignores the offers that
 * come earlier, and has them repeated. That also repeats a question that got no answer.
 *
 * Invariant: a node gives up a state in doubt only for that of a peer that has offered it too.
 * Nothing here decides which state wins.
 */
#include "sync/late/displaced.h"

#include "bulkhead/crdt/library.h"
#include "bulkhead/mesh/unsent.h"
#include "bulkhead/store/catalog.h"
#include "membership/reach.h"
#include "sync/definitions.h"
#include "sync/late/terms.h"
#include "util/events.h"

#define TEXT_NUMBER_BIT (1ull << 62)

enum {
	JUDGED_MAX = 64, /* states of one name; an older one is saved again */
	DUE_BYTES_MAX =
		256 << 20, /* while the files cannot be written; more stay with their nodes */
	REPEAT_US = 1000 * 1000,
};

static bool read_library(const struct buf *notice, struct library_notice *ret)
{
	struct wire in = wire_of(slice_of_buf(notice));
	return in.left > 0 && library_notice_read(&in, ret);
}

static bool read_entry(const struct library_notice *n, struct catalog_entry *ret)
{
	const struct arg name = { n->name.ptr, (uint32_t)n->name.len };
	return n->state.is_present &&
	       catalog_decode(name, (struct arg){ n->data.ptr + name.len, n->code_len }, ret);
}

static bool applies(const struct mesh *m)
{
	return terms_apply(m) && m->late.has_files;
}

static unsigned slot_of(const struct mesh *m, const struct peer_link *l)
{
	return (unsigned)(l->peer - m->peer);
}

static bool has_offered(const struct mesh *m, const struct peer_link *l,
			const struct known_definition *e)
{
	return e->offerers[slot_of(m, l) / 64] >> slot_of(m, l) % 64 & 1;
}

void displaced_note_offer(const struct mesh *m, const struct peer_link *l,
			  struct known_definition *e, const struct definition_state *s)
{
	if (definition_state_compare(s, &e->state) == 0)
		e->offerers[slot_of(m, l) / 64] |= 1ull << slot_of(m, l) % 64;
}

/* ---- the side that gives a state up ---- */

static bool has_met(struct mesh *m)
{
	uint64_t ranks = 0;
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		ranks += leadership_rank(&m->members.table.primary[p]);
	bool is_new = ranks != m->displaced.ranks;
	m->displaced.ranks = ranks;
	for (unsigned i = 0; i < m->links; i++) {
		is_new |= !m->link[i]->displaced.has_met;
		m->link[i]->displaced.has_met = true;
	}
	return is_new;
}

/* Returns true if the table has what the workers had at the latest meeting. */
static bool is_collected(struct mesh *m)
{
	struct displaced_definitions *d = &m->displaced;
	const struct known_definitions *all = &m->definitions[DEFINITION_LIBRARY];
	const uint64_t stamp = load_acquire(&m->channel[0].page->replica.libraries_stamp);
	if (has_met(m)) {
		d->met_ms = m->now.wall_ms;
		d->met_stamp = stamp;
		d->is_collected = false;
	}
	if (!d->is_collected && all->is_collected &&
	    m->definition_acks.collected.libraries >= min_u64(d->met_stamp, stamp)) {
		d->is_collected = true;
		d->doubted = all->changes;
	}
	return d->is_collected;
}

bool displaced_is_in_doubt(const struct mesh *m, const struct known_definition *e)
{
	return applies(m) && e->state.version != 0 &&
	       (!m->displaced.is_collected || e->changed <= m->displaced.doubted);
}

/* The peer's first offers precede its records. A flush must stay ahead of its removals, so the
 * offers after an ignored one are ignored too. */
bool displaced_postpones(struct mesh *m, struct peer_link *l)
{
	l->displaced.has_ignored |= applies(m) && (!l->primary.has_arrived || !is_collected(m));
	return l->displaced.has_ignored;
}

static void put_question(struct peer_link *l, const struct known_definition *e)
{
	const size_t begin = peer_begin(link_out(l), PEER_DEFINITION);
	wire_put_u8(link_out(l), DEFINITION_DISPLACED);
	if (e != NULL && e->state.is_present) {
		buf_append(link_out(l), e->body.data, e->body.len);
	} else if (e != NULL) {
		const struct definition_notice removal = definitions_offer(e);
		definition_notice_put(link_out(l), &removal);
	}
	wire_end_section(link_out(l), begin);
}

bool displaced_keeps(struct mesh *m, struct peer_link *l, const struct known_definition *e)
{
	if (!applies(m) || !displaced_is_in_doubt(m, e) || has_offered(m, l, e))
		return false;
	if (link_has_room(l, OUTPUT_BYTES_MAX))
		put_question(l, e);
	l->displaced.repeat_us = m->now.mono_us + REPEAT_US;
	return true;
}

/* The peer may have forgotten the removal that an entry waits for. */
void displaced_send(struct mesh *m, struct peer_link *l)
{
	struct link_displaced *d = &l->displaced;
	const bool is_due = d->has_ignored || (d->repeat_us != 0 && m->now.mono_us >= d->repeat_us);
	if (!is_due || d->awaits_end || !l->definitions[DEFINITION_LIBRARY].has_received_end ||
	    !l->primary.has_arrived || !is_collected(m) || !link_has_room(l, OUTPUT_BYTES_MAX))
		return;
	EACH_DEFINITION (e, &m->definitions[DEFINITION_LIBRARY]) {
		if (e->source == l)
			e->source = NULL;
	}
	put_question(l, NULL);
	*d = (struct link_displaced){ .has_met = true, .awaits_end = true };
}

void displaced_tick(struct mesh *m)
{
	struct displaced_definitions *d = &m->displaced;
	if (m->links > 0 && applies(m))
		(void)is_collected(m);
	if (d->text.len == 0 && d->due.len > 0) {
		d->text = d->due;
		d->due = (struct buf){ 0 };
		d->texts++;
	}
}

void displaced_queue_text(struct mesh *m, struct slice text)
{
	if (text.len == 0)
		return;
	buf_append(&m->displaced.due, text.ptr, text.len);
	displaced_tick(m);
}

/* ---- the commands ---- */

static void put_bulk(struct buf *out, const void *bytes, size_t len)
{
	buf_printf(out, "$%zu\r\n", len);
	buf_append(out, bytes, len);
	buf_append_str(out, "\r\n");
}

/* Begins a command with these words, and `more` after them. */
static void put_head(struct buf *out, const char *words, size_t more)
{
	size_t count = 1;
	for (const char *at = words; *at != '\0'; at++)
		count += *at == ' ';
	buf_printf(out, "*%zu\r\n", count + more);
	for (size_t len; count-- > 0; words += len + 1)
		put_bulk(out, words, len = strcspn(words, " "));
}

/* Skips a line such as "*3", and returns its number. */
static size_t take_head(struct wire *in)
{
	size_t number = 0;
	(void)wire_u8(in);
	for (unsigned c; (c = wire_u8(in)) != '\r' && !in->is_bad;)
		number = number * 10 + (c - '0');
	(void)wire_u8(in);
	return number;
}

/* The stored form is an array of FT.CREATE's arguments, which begin with the name. */
static void put_index(struct buf *out, const struct catalog_entry *index)
{
	struct wire in = wire_of((struct slice){ index->text.ptr, index->text.len });
	const size_t count = take_head(&in);
	(void)wire_take(&in, take_head(&in) + 2);
	put_head(out, "FT.CREATE", count + 1);
	put_bulk(out, index->name.ptr, index->name.len);
	put_bulk(out, "_REPLACE", strlen("_REPLACE"));
	buf_append(out, in.at, in.left);
}

static void put_removal(struct buf *out, struct slice name)
{
	static const char *const commands[] = { [CATALOG_NONE] = "FUNCTION DELETE",
						[CATALOG_INDEX] = "FT.DROPINDEX",
						[CATALOG_ALIAS] = "FT.ALIASDEL" };
	const enum catalog_kind kind = catalog_kind_of(name.ptr, name.len);
	const uint8_t *own = name.ptr;
	if (kind != CATALOG_NONE)
		own = (const uint8_t *)memchr(name.ptr, ':', name.len) + 1;
	put_head(out, commands[kind], 1);
	put_bulk(out, own, (size_t)(name.ptr + name.len - own));
}

static void put_change(struct buf *out, const struct library_notice *n)
{
	struct catalog_entry entry;
	if (!n->state.is_present) {
		put_removal(out, n->name);
	} else if (!read_entry(n, &entry)) {
		put_head(out, "FUNCTION LOAD REPLACE", 1);
		put_bulk(out, n->data.ptr + n->name.len, n->code_len);
	} else if (entry.kind == CATALOG_INDEX) {
		put_index(out, &entry);
	} else {
		put_head(out, "FT.ALIASUPDATE", 2);
		put_bulk(out, entry.name.ptr, entry.name.len);
		put_bulk(out, entry.text.ptr, entry.text.len);
	}
}

/* ---- the side that saves it ---- */

/* Nothing is lost if the winner has the same content, or is the same index, which gets all fields
 * (ADR 165). */
static bool is_lost(const struct known_definition *e, const struct library_notice *n)
{
	struct library_notice winner;
	struct catalog_entry ours, theirs;
	if (!n->state.is_present || !e->state.is_present)
		return n->state.is_present != e->state.is_present;
	if (!read_library(&e->body, &winner) || !read_entry(&winner, &ours) ||
	    !read_entry(n, &theirs))
		return n->state.tie != e->state.tie;
	return !catalog_is_same_index(&ours, &theirs) &&
	       !slice_equals((struct slice){ ours.text.ptr, ours.text.len },
			     (struct slice){ theirs.text.ptr, theirs.text.len });
}

/* Returns true if the peer writes, under a record that this node has too. */
static bool is_leading(const struct mesh *m, const struct peer_link *l)
{
	PARTSET_EACH (p, &l->primary.stance.writing) {
		const struct leadership_record *record = &m->members.table.primary[p];
		if (record->node_id == l->peer->node_id &&
		    l->primary.rank[p] == leadership_rank(record))
			return true;
	}
	return false;
}

/* The files belong on a primary. One that has the winner offers it, and is asked too. */
static bool is_left_to_primary(const struct mesh *m, const struct known_definition *e)
{
	for (unsigned i = 0; i < m->links && partset_is_empty(&m->primary.active); i++) {
		const struct peer_link *l = m->link[i];
		if (reach_hears(m, l) && applies(m) && is_leading(m, l) && has_offered(m, l, e))
			return true;
	}
	return false;
}

static void note_judged(struct known_definition *e, const struct definition_state *s)
{
	if (e->judged.len == JUDGED_MAX * sizeof(*s))
		memmove(e->judged.data, e->judged.data + sizeof(*s), e->judged.len -= sizeof(*s));
	buf_append(&e->judged, s, sizeof(*s));
}

static bool is_judged(const struct known_definition *e, const struct definition_state *s)
{
	const struct definition_state *judged = (const void *)e->judged.data;
	for (size_t i = 0; i < e->judged.len / sizeof(*s); i++) {
		if (definition_state_compare(&judged[i], s) == 0)
			return true;
	}
	return definition_state_compare(&e->state, s) == 0;
}

void displaced_note_held(const struct mesh *m, struct known_definition *e)
{
	if (e->kind == DEFINITION_LIBRARY && e->state.version != 0 && applies(m))
		note_judged(e, &e->state);
}

static void save(struct mesh *m, const struct peer_link *l, struct known_definition *e,
		 const struct library_notice *n)
{
	struct buf *due = &m->displaced.due;
	note_judged(e, &n->state);
	events_log(
		m, true,
		"an unsent change of a library or index on node %u may conflict with a later one, "
		"and is saved",
		l->peer->node_id);
	if (due->len == 0)
		put_head(due, "SELECT 0", 0);
	put_head(due, "MULTI", 0);
	put_change(due, n);
	put_head(due, "EXEC", 0);
}

void displaced_on_peer_notice(struct mesh *m, struct peer_link *l, struct wire *in)
{
	const struct displaced_definitions *d = &m->displaced;
	struct library_notice n;
	if (in->left == 0) {
		l->definitions[DEFINITION_LIBRARY].offered = 0;
		l->definitions[DEFINITION_LIBRARY].has_sent_end = false;
		return;
	}
	if (!library_notice_read(in, &n) ||
	    !wire_require(in, n.kind == (n.state.is_present ? NOTICE_BODY : NOTICE_OFFER)))
		return;
	struct known_definition *e = definitions_find(m, DEFINITION_LIBRARY, n.name);
	if (e == NULL || e->changed == 0)
		return;
	if (m->late.has_files && !is_judged(e, &n.state) && is_lost(e, &n)) {
		if (!is_left_to_primary(m, e) && d->due.len < DUE_BYTES_MAX)
			save(m, l, e, &n);
	} else if (d->due.len == 0 && d->text.len == 0 && link_has_room(l, OUTPUT_BYTES_MAX)) {
		definitions_put_offer(l, e, &n.state);
		definitions_put_offer(l, e, &e->state);
	}
}

uint64_t displaced_text(const struct mesh *m, struct slice *ret)
{
	*ret = slice_of_buf(&m->displaced.text);
	return ret->len > 0 ? m->displaced.texts | TEXT_NUMBER_BIT : 0;
}

/* The offers make the peers ask again. */
void displaced_note_saved(struct mesh *m, uint64_t number)
{
	if (number != (m->displaced.texts | TEXT_NUMBER_BIT))
		return;
	buf_free(&m->displaced.text);
	for (unsigned i = 0; i < m->links; i++)
		m->link[i]->definitions[DEFINITION_LIBRARY].offered = 0;
}

void displaced_free(struct mesh *m)
{
	buf_free(&m->displaced.due);
	buf_free(&m->displaced.text);
}
