/* A worker's side of the replication of function libraries (crdt/library.h).
 *
 * Invariant: a merge only raises the state of a name. A refused one is not reported: gossip offers
 * a state again until the worker has offered it too.
 *
 * A newer state of the same index may lack fields, because it comes from a concurrent FT.ALTER. The
 * shard then adds them and takes the next version, which replicates in turn. That ends, because the
 * fields of an index only grow (ADR 165).
 */
#include "crdt-local.h"

#include <sys/param.h>

#include "bulkhead/crdt/library.h"
#include "bulkhead/store/catalog.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/scripts.h"
#include "merge/merge.h"
#include "object/stamps.h"

enum { CHANGES_MAX = 1000 }; /* of one name, that a shard may have missed */

/* Returns what the shard has under the name, as an offer with the fields of a body. */
static struct library_notice describe(struct slice name, const struct library *lib,
				      const struct library_version *v)
{
	struct library_notice n = { .kind = NOTICE_OFFER, .name = name };
	if (v != NULL)
		n.state = (struct definition_state){ v->version, false, v->removed_ms };
	if (lib == NULL)
		return n;
	n.state.is_present = true;
	memcpy(&n.state.tie, lib->sha, sizeof(n.state.tie));
	n.code_len = lib->code_len;
	n.functions = lib->functions;
	n.data = (struct slice){ lib->data, lib->data_len };
	return n;
}

static void put(struct buf *out, enum notice_type kind, struct library_notice n)
{
	size_t begin = worker_message_begin(out, WORKER_LIBRARY);
	n.kind = kind;
	library_notice_put(out, &n);
	wire_end_section(out, begin);
}

static struct library_notice describe_stored(const struct replica *r, struct slice name)
{
	return describe(name, libraries_find(r->sh, name.ptr, name.len),
			library_version_find(r->sh, name.ptr, name.len));
}

/* Offers each name that has changed since the last call. Both lists begin with those. */
void libraries_offer(struct replica *r, struct buf *out)
{
	const struct scripts *s = scripts_of(r->sh);
	const uint64_t offered = r->libraries_offered;
	if (!replicated_merges_libraries(r->sh))
		return;
	r->libraries_offered = s->library_changes;
	for (const struct library_version *v = s->versions; v && v->serial > offered; v = v->next)
		put(out, NOTICE_OFFER, describe_stored(r, (struct slice){ v->name, v->name_len }));
	for (const struct library *l = s->libraries; l && l->serial > offered; l = l->next) {
		const struct slice name = { library_name(l), l->name_len };
		const struct library_version *v = library_version_find(r->sh, name.ptr, name.len);
		if (v == NULL || v->serial <= offered)
			put(out, NOTICE_OFFER, describe(name, l, v));
	}
}

static bool decode_index(const struct library_notice *n, struct catalog_entry *ret)
{
	return n->state.is_present &&
	       catalog_decode((struct arg){ n->data.ptr, (uint32_t)n->name.len },
			      (struct arg){ n->data.ptr + n->name.len, n->code_len }, ret);
}

/* Returns 0 unless the notice has the body of an index with SKIPINITIALSCAN. */
static uint64_t skip_stamp(const struct library_notice *n)
{
	struct catalog_entry index;
	return n->kind == NOTICE_BODY && decode_index(n, &index) ? catalog_skip_stamp(&index) : 0;
}

/* For flushes of all primaries, none of which has seen all others. Every node does this, so the
 * removals count on instead of taking the time: they must not undo a later FT.CREATE. They skip the
 * version of a concurrent FT.ALTER. */
static void drop_flushed_indexes(struct shard *sh, uint64_t flushed_ms)
{
	for (const struct library *lib = scripts_of(sh)->libraries, *next; lib; lib = next) {
		next = lib->next;
		if (!library_is_of_search(lib))
			continue;
		const struct library_version *v =
			library_version_find(sh, lib->data, lib->name_len);
		const uint64_t version = MIN((v != NULL ? v->version : 0) + 2, INT64_MAX);
		library_version_set(sh, lib->data, lib->name_len, version, flushed_ms);
		libraries_remove(sh, lib);
	}
}

static enum refusal merge(struct replica *r, void *arg)
{
	const struct library_notice *n = arg;
	const struct library *old = libraries_find(r->sh, n->name.ptr, n->name.len);
	replicated_begin_version_3(r->sh);
	/* Later writes must follow SKIPINITIALSCAN, even if this node's clock is behind. */
	tx_stamp_seen(r->sh, skip_stamp(n));
	r->sh->tx.fixed_stamp = tx_stamp(r->sh); /* it is no change of this node */
	if (n->state.is_present)
		libraries_put(r->sh, (uint32_t)n->name.len, n->code_len, n->functions, n->data.ptr,
			      n->data.len);
	else if (old != NULL)
		libraries_remove(r->sh, old);
	library_version_set(r->sh, n->name.ptr, (uint32_t)n->name.len, n->state.version,
			    n->state.is_present ? 0 : n->state.tie);
	const struct library_version *v = library_version_find(r->sh, n->name.ptr, n->name.len);
	if (v != NULL)
		library_version_set_arrival(r->sh, v, r->sh->now_ms);
	if (catalog_is_mark(n->name.ptr, n->name.len) && catalog_is_flushed(r->sh))
		drop_flushed_indexes(r->sh, n->state.tie);
	return REFUSAL_NONE;
}

/* Changes n to a state that has own's fields too, with its body in `data`. */
static void keep_own_fields(const struct replica *r, struct library_notice *n,
			    const struct library_notice *own, struct buf *data)
{
	struct catalog_entry theirs, ours;
	struct buf text = { 0 };
	if (r->config.unite_schemas == NULL || n->state.version == INT64_MAX ||
	    !decode_index(n, &theirs) || !decode_index(own, &ours) ||
	    !catalog_is_same_index(&theirs, &ours) ||
	    !r->config.unite_schemas(theirs.text, ours.text, &text))
		return;
	theirs.text = (struct arg){ (const uint8_t *)text.data, (uint32_t)text.len };
	theirs.head.first_stamp = theirs.head.stamp_count = 0; /* as after a plain FT.ALTER */
	const uint32_t name_len = catalog_encode(&theirs, data);
	buf_free(&text);
	n->data = slice_of_buf(data);
	n->code_len = (uint32_t)data->len - name_len;
	n->state.version++;
}

static bool fits_notice(const struct library_notice *n)
{
	return n->name.len + n->data.len <= LIBRARY_REPLICATED_BYTES_MAX;
}

static void take(struct replica *r, struct library_notice n, const struct library_notice *own,
		 struct buf *out)
{
	struct buf data = { 0 };
	keep_own_fields(r, &n, own, &data);
	if (replica_transact(r, merge, &n) == REFUSAL_NONE)
		put(out, NOTICE_OFFER, describe_stored(r, n.name));
	buf_free(&data);
}

/* As with a write's stamp. A version that merely counts on from this shard's is never early, so
 * changes replicate after all clocks have been set back. */
static bool is_early(const struct replica *r, const struct definition_state *s,
		     const struct definition_state *own)
{
	return (s->version - own->version > CHANGES_MAX && replica_is_time_early(r, s->version)) ||
	       (!s->is_present && replica_is_time_early(r, s->tie));
}

void libraries_serve(struct replica *r, struct wire *in, enum refusal pressure, struct buf *out)
{
	struct library_notice n;
	if (!library_notice_read(in, &n) || r->config.is_strong)
		return;
	const struct library_notice own = describe_stored(r, n.name);
	if (n.kind == NOTICE_ASK) {
		if (own.state.is_present && fits_notice(&own))
			put(out, NOTICE_BODY, own);
	} else if (definition_state_compare(&n.state, &own.state) <= 0) {
		put(out, NOTICE_OFFER, own);
	} else if (pressure != REFUSAL_NONE || is_early(r, &n.state, &own.state) ||
		   replica_is_stamp_early(r, skip_stamp(&n))) {
		return;
	} else if (n.kind == NOTICE_OFFER && n.state.is_present) {
		put(out, NOTICE_ASK, n);
	} else {
		take(r, n, &own, out);
	}
}

static bool is_obsolete(const struct replica *r, const struct library_version *v)
{
	const struct definition_state s = { v->version, v->removed_ms == 0, v->removed_ms };
	return definition_is_obsolete(&s, r->stable_ms);
}

static enum refusal forget_removals(struct replica *r, void *arg)
{
	(void)arg;
	for (const struct library_version *v = scripts_of(r->sh)->versions, *next; v; v = next) {
		next = v->next;
		if (is_obsolete(r, v))
			library_version_set(r->sh, v->name, v->name_len, 0, 0);
	}
	return REFUSAL_NONE;
}

void libraries_forget_removals(struct replica *r)
{
	if (scripts_of(r->sh)->versions != NULL)
		(void)replica_transact(r, forget_removals, NULL);
}
