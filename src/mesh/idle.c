/* Each tick wakes gossip, every worker and every peer. So a node without clients or writes, in a
 * cluster whose members are all there, leaves out two ticks of three. Peers need not know: those of
 * a large cluster get their reports still less often.
 *
 * Invariant: no timeout ends later for it. A peer or worker that is late restores the full rate
 * long before any timeout can end.
 */
#include "mesh-local.h"

#include "membership/membership.h"

enum {
	QUIET_US = 1000 * 1000,
	IDLE_TICK_US = 3 * TICK_US,
	LATE_US = 2 * IDLE_TICK_US,
};

_Static_assert(LATE_US + 2 * IDLE_TICK_US < SILENCE_US, "the full rate precedes every timeout");

static bool is_link_quiet(const struct mesh *m, const struct peer_link *l)
{
	/* An echo has waited for the peer's tick, and is then kept until the next one. */
	return elapsed_us(m, l->stream->received_us) < LATE_US &&
	       (!m->primary.is_on || elapsed_us(m, l->primary.echo_us) < LATE_US + IDLE_TICK_US) &&
	       l->ack.sends_lazily && l->ack.allows_lazy && !l->push.has_more &&
	       partset_is_empty(&l->report.behind);
}

static bool is_channel_quiet(const struct mesh *m, const struct worker_channel *channel)
{
	return channel->is_ready && elapsed_us(m, channel->answered_us) < LATE_US &&
	       log_words_refusal(&channel->page->log) == 0;
}

/* Causal and strong mode keep their rate, and so does a node that was told to detect failures
 * sooner. */
static bool is_quiet(const struct mesh *m)
{
	const struct mesh_host *host = &m->primary.host;
	if (!host->has_no_readers || host->has_no_proxy || host->awaits_acks || m->causal != NULL ||
	    m->members.detection.silence_us != PEER_DOWN_US)
		return false;
	if (m->catch_up.state != MESH_CAUGHT_UP || m->loading.stage != LOAD_IDLE ||
	    !partset_is_empty(&m->primary.vacant) || m->connections != m->links ||
	    m->links + 1 != members_count(m))
		return false;
	for (unsigned i = 0; i < m->links; i++) {
		if (!is_link_quiet(m, m->link[i]))
			return false;
	}
	for (unsigned i = 0; i < m->self.shards; i++) {
		if (!is_channel_quiet(m, &m->channel[i]))
			return false;
	}
	return true;
}

uint64_t idle_next_tick_us(struct mesh *m)
{
	if (m->active_us != m->now.mono_us && !is_quiet(m))
		idle_note_activity(m);
	const uint64_t period_us = elapsed_us(m, m->active_us) < QUIET_US ? TICK_US : IDLE_TICK_US;
	return m->ticked_us - m->ticked_us % period_us + period_us;
}
