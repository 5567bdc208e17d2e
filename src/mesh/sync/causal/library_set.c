#include "sync/causal/causal.h"

static void assign(struct buf *to, struct slice set)
{
	buf_free(to);
	buf_append(to, set.ptr, set.len);
}

void library_set_on_worker(struct mesh *m, struct wire *in)
{
	const struct slice set = wire_take(in, in->left);
	if (!wire_require(in, m->consensus != NULL && set.len > 0))
		return;
	struct library_sets *sets = &m->causal->libraries;
	sets->own_version += !slice_equals(set, slice_of_buf(&sets->own));
	assign(&sets->own, set);
}

/* A cut that lists all vectors may follow some that the peer has dropped. */
void library_set_put(const struct mesh *m, struct link_cuts *cuts, bool lists_all, struct buf *out)
{
	const struct library_sets *sets = &m->causal->libraries;
	const bool is_due = lists_all || cuts->sent_libraries != sets->own_version;
	wire_put_bytes(out, is_due ? slice_of_buf(&sets->own) : (struct slice){ 0 });
	cuts->sent_libraries = sets->own_version;
}

void library_set_reach(struct mesh *m, struct slice set)
{
	struct library_sets *sets = &m->causal->libraries;
	if (set.len == 0)
		return;
	assign(&sets->reached, set);
	sets->reached_version++;
}

void library_set_stage(struct mesh *m, struct buf *items)
{
	struct library_sets *sets = &m->causal->libraries;
	const struct cut_log *log = &m->consensus->log;
	sets->in_round = sets->applied;
	/* A forced recovery has accepted shards that are at different cuts. */
	if (log->is_leading && log->accepts_torn && sets->own.len > 0) {
		wire_put_u8(items, WORKER_LIBRARIES);
		wire_put_bytes(items, slice_of_buf(&sets->own));
	}
	const struct buf *loaded = &m->loading.segment.libraries;
	if (m->loading.stage == LOAD_COMPLETE && log->round_cut.term != 0 && loaded->len > 0) {
		wire_put_u8(items, WORKER_LIBRARIES);
		wire_put_bytes(items, slice_of_buf(loaded));
		return;
	}
	if (log->is_leading || log->round_cut.term == 0 || sets->reached_version == sets->applied)
		return;
	sets->in_round = sets->reached_version;
	wire_put_u8(items, WORKER_LIBRARIES);
	wire_put_bytes(items, slice_of_buf(&sets->reached));
}

void library_set_note_held(struct mesh *m)
{
	m->causal->libraries.applied = m->causal->libraries.in_round;
}
