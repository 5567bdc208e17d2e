/* Prints why a node has not caught up, for the failure of a check. */
#include <inttypes.h>
#include <stdio.h>

#include "invariants.h"
#include "state/lookup.h"

enum { PARTITIONS_SHOWN = 2 };

static void print_vector(const char *name, const struct stored_vector *stored)
{
	const struct vector *v = stored_get(stored);
	fprintf(stderr, "    %s:", name);
	for (const struct span *s = v->span; s < v->span + v->count; s++) {
		const uint64_t term = span_term(s);
		if (term != 0)
			fprintf(stderr, " term %" PRIx64 "%s", term,
				term_is_plain(term) ? " plain" : "");
		else
			fprintf(stderr, " %u@%" PRIu64 "..%" PRIx64, span_node(s),
				s->first_ms % 1000000, s->last);
	}
	fputc('\n', stderr);
}

static void print_partition(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	const struct mesh_partition *part = &m->partition[p];
	fprintf(stderr,
		"   partition %u: repair %u, copy %u, refusal %u, diverged %d, held %" PRIu64 "\n",
		p, part->repair.stage, part->repair.copy, part->repair.refusal,
		partset_has(&m->divergence.partitions, p), (uint64_t)fifo_len(&l->inbox.held[p]));
	print_vector("applied", &part->applied);
	print_vector("fed", &part->fed);
	print_vector("peer", &l->report.latest[p]);
}

void mesh_describe(const struct mesh *m)
{
	fprintf(stderr,
		"  writes %u partitions; data %u, round %u, held %" PRIu64 ", redo %d, load %u\n",
		partset_count(&m->primary.writable), m->integrity.state, m->round.stage,
		m->held.bytes, m->redo.is_open, m->loading.stage);
	for (unsigned i = 0; i < m->links; i++) {
		const struct peer_link *l = m->link[i];
		unsigned shown = 0;
		fprintf(stderr, "  behind node %u in %u partitions; asking %d, torn %d, open %u\n",
			l->peer->node_id, partset_count(&l->report.behind), l->cut.is_asking,
			l->cut.is_torn, partset_count(&l->cut.open));
		PARTSET_EACH (p, &l->report.behind) {
			if (shown++ < PARTITIONS_SHOWN)
				print_partition(m, l, p);
		}
	}
}
