/* Saves a former primary's unsent definitions that have lost against its successor's (ADR 187).
 *
 * Only the former primary has such a state, and only the primary knows whether it was sent. So
 * shard 0 reports each state that it gives up. A node that has led passes those of earlier terms on
 * to a primary. That one saves them as commands, unless it has had them itself.
 *
 * Nothing here decides which state wins, so the nodes converge whatever is saved.
 */
#include "sync/late/displaced.h"

#include "bulkhead/crdt/library.h"
#include "bulkhead/mesh/unsent.h"
#include "bulkhead/store/catalog.h"
#include "sync/definitions.h"
#include "sync/late/terms.h"
#include "util/events.h"

#define TEXT_NUMBER_BIT (1ull << 62)

enum {
	JUDGED_MAX = 64,           /* states of one name; an older one is saved again */
	DUE_BYTES_MAX = 256 << 20, /* while the files cannot be written */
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

/* ---- a former primary's side ---- */

void displaced_on_worker_notice(struct mesh *m, struct known_definition *e,
				const struct definition_notice *n)
{
	if (!m->displaced.has_led || !terms_apply(m) || n->state.version == 0 ||
	    (n->state.is_present && n->type != NOTICE_BODY) ||
	    definition_state_compare(&n->state, &e->state) >= 0)
		return;
	buf_free(&e->displaced);
	definition_notice_put(&e->displaced, n);
	m->displaced.has_unreported = true;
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

/* Nothing is lost if the winner has the same content, or is the same index, which gets all fields
 * (ADR 165). */
static bool is_lost(const struct known_definition *e, const struct library_notice *n)
{
	struct library_notice winner;
	struct catalog_entry ours, theirs;
	if (!n->state.is_present || !e->state.is_present)
		return n->state.is_present != e->state.is_present;
	return n->state.tie != e->state.tie &&
	       !(read_library(&e->body, &winner) && read_entry(&winner, &theirs) &&
		 read_entry(n, &ours) && catalog_is_same_index(&ours, &theirs));
}

void displaced_send(struct mesh *m, struct peer_link *l)
{
	struct library_notice n;
	if (!m->displaced.has_unreported || !is_leading(m, l))
		return;
	const bool can_save = l->stream->remote.recoveries & PEER_HELLO_UNSENT;
	const uint64_t term_ms = mesh_term_ms(m);
	EACH_DEFINITION (e, &m->definitions[DEFINITION_LIBRARY]) {
		if (can_save && read_library(&e->displaced, &n) && n.state.version < term_ms &&
		    is_lost(e, &n)) {
			if (!link_has_room(l, OUTPUT_BYTES_MAX))
				return;
			const size_t begin = peer_begin(link_out(l), PEER_DEFINITION);
			wire_put_u8(link_out(l), DEFINITION_DISPLACED);
			buf_append(link_out(l), e->displaced.data, e->displaced.len);
			wire_end_section(link_out(l), begin);
		}
		buf_free(&e->displaced);
	}
	m->displaced.has_unreported = false;
}

/* The first tick sees the records from before the start. */
void displaced_tick(struct mesh *m)
{
	struct displaced_definitions *d = &m->displaced;
	for (unsigned p = 0; p < BH_PARTITIONS && !d->has_led; p++)
		d->has_led = m->members.table.primary[p].node_id == m->self.node_id;
	if (d->text.len == 0 && d->due.len > 0) {
		d->text = d->due;
		d->due = (struct buf){ 0 };
		d->texts++;
	}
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

/* ---- the primary's side ---- */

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
	if (e->kind == DEFINITION_LIBRARY && e->state.version != 0 &&
	    e->state.version < mesh_term_ms(m))
		note_judged(e, &e->state);
}

void displaced_on_peer_notice(struct mesh *m, const struct peer_link *l, struct wire *in)
{
	struct buf *due = &m->displaced.due;
	struct library_notice n;
	if (!library_notice_read(in, &n) ||
	    !wire_require(in, n.kind == (n.state.is_present ? NOTICE_BODY : NOTICE_OFFER)))
		return;
	struct known_definition *e = definitions_find(m, DEFINITION_LIBRARY, n.name);
	if (e == NULL || is_judged(e, &n.state) || !m->late.has_files)
		return;
	note_judged(e, &n.state);
	const bool fits = due->len < DUE_BYTES_MAX;
	events_log(m, true,
		   "an unsent change of a library or index on node %u conflicts with a later one, "
		   "and is %s",
		   l->peer->node_id, fits ? "saved" : "dropped, because too many wait to be saved");
	if (!fits)
		return;
	if (due->len == 0)
		put_head(due, "SELECT 0", 0);
	put_head(due, "MULTI", 0);
	put_change(due, &n);
	put_head(due, "EXEC", 0);
}

uint64_t displaced_text(const struct mesh *m, struct slice *ret)
{
	*ret = slice_of_buf(&m->displaced.text);
	return ret->len > 0 ? m->displaced.texts | TEXT_NUMBER_BIT : 0;
}

void displaced_note_saved(struct mesh *m, uint64_t number)
{
	if (number == (m->displaced.texts | TEXT_NUMBER_BIT))
		buf_free(&m->displaced.text);
}

void displaced_free(struct mesh *m)
{
	buf_free(&m->displaced.due);
	buf_free(&m->displaced.text);
}
