/* Flushes of definitions across a failover (ADR 187). A flush leaves a removal under a reserved
 * name, whose version is the start of its term (store/catalog.h).
 *
 * - The successor's flush also removes the definitions that the former primary had not sent.
 * - A former primary's FLUSHALL is never applied, so it must not drop the indexes either. The
 *   primary of all keys gives them the version of its own term, which is above their removals.
 */
#include "sync/late/flushes.h"

#include "bulkhead/mesh/unsent.h"
#include "bulkhead/store/catalog.h"
#include "sync/definitions.h"
#include "sync/late/terms.h"

static struct slice flush_name(bool of_search)
{
	const struct arg name = library_flush_name(of_search);
	return (struct slice){ name.ptr, name.len };
}

static bool is_of_search(const struct known_definition *e)
{
	return catalog_kind_of(e->name.data, e->name.len) != CATALOG_NONE;
}

/* A library without a version is from before its node joined. */
bool flushes_remove(struct mesh *m, struct known_definition *e, const struct definition_state *s)
{
	if (e->kind != DEFINITION_LIBRARY || !s->is_present || s->version == 0 || !terms_apply(m))
		return false;
	const struct known_definition *flush =
		definitions_lookup(m, DEFINITION_LIBRARY, flush_name(is_of_search(e)));
	if (flush == NULL || flush->state.is_present || flush->state.version <= s->version)
		return false;
	struct definition_notice removal = definitions_offer(e);
	removal.state = flush->state;
	definitions_replace(m, e, &removal);
	return true;
}

/* A flush may have arrived after a state that it removes. */
void flushes_tick(struct mesh *m)
{
	EACH_DEFINITION (e, &m->definitions[DEFINITION_LIBRARY])
		(void)flushes_remove(m, e, &e->state);
}

static void renew(struct mesh *m, struct known_definition *e, uint64_t version)
{
	struct buf body = e->body;
	struct wire in = wire_of(slice_of_buf(&body));
	struct definition_notice n;
	e->body = (struct buf){ 0 };
	(void)definition_notice_read(&in, &n);
	n.state.version = version;
	definitions_replace(m, e, &n);
	buf_free(&body);
}

void flushes_on_peer_notice(struct mesh *m, const struct known_definition *e,
			    const struct definition_state *s)
{
	const struct partset all = partset_all();
	if (e->kind != DEFINITION_LIBRARY ||
	    !slice_equals(slice_of_buf(&e->name), flush_name(true)) ||
	    definition_state_compare(s, &e->state) <= 0 ||
	    !partset_equals(&m->primary.active, &all))
		return;
	const uint64_t term_ms = mesh_term_ms(m);
	EACH_DEFINITION (other, &m->definitions[DEFINITION_LIBRARY]) {
		if (s->version < term_ms && other->state.is_present && is_of_search(other) &&
		    other->state.version < term_ms)
			renew(m, other, term_ms);
	}
}
