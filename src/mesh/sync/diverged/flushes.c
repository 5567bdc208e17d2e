/* Flushes of definitions across a failover (ADR 187). A flush leaves a removal under a reserved
 * name, whose version is the start of its term (store/catalog.h).
 *
 * - The successor's flush also removes the definitions that the former primary had not sent.
 * - A former primary's FLUSHALL is never applied, so it must not drop the indexes either. A
 *   primary gives them a version above their removals. In cluster mode it does so after any flush
 *   from before its latest new link or change of primaries, since its own keys remain.
 */
#include "sync/diverged/diverged.h"

#include "bulkhead/mesh/unsent.h"
#include "bulkhead/store/catalog.h"
#include "sync/sync.h"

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
	uint64_t newest = 0;
	for (int of_search = 0; of_search <= 1; of_search++) {
		const struct known_definition *flush =
			definitions_lookup(m, DEFINITION_LIBRARY, flush_name(of_search));
		newest = num_max(newest, flush != NULL ? flush->state.version : 0);
	}
	EACH_DEFINITION (e, &m->definitions[DEFINITION_LIBRARY]) {
		if (e->state.version < newest)
			(void)flushes_remove(m, e, &e->state);
	}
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

/* The records may be newer than `active`. A peer's first offers precede its records, so a former
 * primary that was cut off knows only that it has no lease. */
static bool leads_any(const struct mesh *m)
{
	if (m->primary.lease_us <= m->now.mono_us)
		return false;
	PARTSET_EACH (p, &m->primary.active) {
		if (m->members.table.primary[p].node_id == m->self.node_id)
			return true;
	}
	return false;
}

/* Returns the wall-clock time since which this node has had its present links and primaries. */
static uint64_t in_contact_since_ms(const struct mesh *m)
{
	uint64_t since_ms = mesh_term_ms(m);
	for (unsigned i = 0; i < m->links; i++) {
		const uint64_t age_ms = elapsed_us(m, m->link[i]->stream->identified_us) / 1000;
		since_ms = num_max(since_ms, m->now.wall_ms - age_ms);
	}
	return since_ms;
}

/* Returns the version at which an index outlasts the flush, or 0 if the flush counts. In cluster
 * mode a drop takes the time, or counts on by two. */
static uint64_t surviving_version(const struct mesh *m, const struct definition_state *flush)
{
	const uint64_t term_ms = mesh_term_ms(m);
	if (!leads_any(m))
		return 0;
	if (has_sole_primary(m))
		return flush->version < term_ms ? term_ms : 0;
	return terms_apply(m) && flush->tie < in_contact_since_ms(m) ? flush->tie + 2 : 0;
}

void flushes_on_peer_notice(struct mesh *m, const struct known_definition *e,
			    const struct definition_state *s)
{
	if (e->kind != DEFINITION_LIBRARY || s->is_present ||
	    !slice_equals(slice_of_buf(&e->name), flush_name(true)))
		return;
	const uint64_t version = surviving_version(m, s);
	EACH_DEFINITION (other, &m->definitions[DEFINITION_LIBRARY]) {
		if (other->state.is_present && is_of_search(other) &&
		    other->state.version < version)
			renew(m, other, version);
	}
}
