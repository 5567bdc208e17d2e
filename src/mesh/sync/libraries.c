/* Passes function libraries between the table of definitions.c and the workers.
 *
 * Invariant: each new state is offered to each worker until that has offered it too.
 */
#include "sync/sync.h"

#include "transport/transport.h"

enum { RETRY_US = 1000 * 1000 };
_Static_assert(BH_SHARDS_MAX <= 64, "a bit for each shard");

static void put_to_worker(struct worker_channel *channel, const struct definition_notice *n)
{
	buf_clear(&channel->chunk);
	definition_notice_put(&channel->chunk, n);
	channel_put(channel, WORKER_LIBRARY, slice_of_buf(&channel->chunk));
}

void libraries_on_worker_notice(struct mesh *m, struct worker_channel *channel, struct wire *in)
{
	struct definition_notice n;
	if (!definitions_read_notice(DEFINITION_LIBRARY, in, &n))
		return;
	struct known_definition *e = definitions_find(m, DEFINITION_LIBRARY, n.name);
	if (e == NULL)
		return;
	if (n.type == NOTICE_ASK) {
		if (e->body.len > 0 && channel_has_room(channel, OUTPUT_BYTES_MAX))
			channel_put(channel, WORKER_LIBRARY, slice_of_buf(&e->body));
		return;
	}
	channel->libraries_lsn = load_acquire(&channel->page->log.end);
	if (definitions_learn_from_holder(m, e, channel->shard, &n)) {
		n.type = NOTICE_ASK;
		put_to_worker(channel, &n);
	}
}

/* The first poll may be older than WORKER_PROTOCOL. The answer to the second has the worker's
 * offers, and the bodies that were asked for come before the answer to the third. */
void libraries_note_poll(struct mesh *m, struct worker_channel *channel)
{
	if (!m->definitions[DEFINITION_LIBRARY].is_collected && channel->protocol != 0)
		m->definitions[DEFINITION_LIBRARY].is_collected = ++channel->library_polls == 3;
}

void libraries_close_channel(struct mesh *m, struct worker_channel *channel)
{
	channel->library_polls = 0;
	if (channel->shard == 0)
		m->definition_acks.polls_left =
			0; /* the bodies that were asked for will not come */
	channel->libraries_offered = channel->libraries_lsn = 0;
	EACH_DEFINITION (e, &m->definitions[DEFINITION_LIBRARY])
		e->holders &= ~(1ull << channel->shard);
}

/* A retry waits for the worker's answer to the last poll, so that none pile up. */
static void offer_to_worker(const struct mesh *m, struct worker_channel *channel, bool is_retry)
{
	uint64_t offered = is_retry && elapsed_us(m, channel->answered_us) < RETRY_US
				   ? 0
				   : channel->libraries_offered;
	if (offered == m->definitions[DEFINITION_LIBRARY].changes ||
	    !channel_has_room(channel, WINDOW_BYTES))
		return;
	EACH_DEFINITION (e, &m->definitions[DEFINITION_LIBRARY]) {
		const struct definition_notice offer = definitions_offer(e);
		if (e->changed > offered && (e->holders >> channel->shard & 1) == 0)
			put_to_worker(channel, &offer);
	}
	channel->libraries_offered = m->definitions[DEFINITION_LIBRARY].changes;
}

void libraries_step(struct mesh *m)
{
	bool is_retry = m->now.mono_us >= m->definitions[DEFINITION_LIBRARY].retry_us;
	if (is_retry)
		m->definitions[DEFINITION_LIBRARY].retry_us = m->now.mono_us + RETRY_US;
	for (unsigned i = 0; i < m->self.shards; i++)
		offer_to_worker(m, &m->channel[i], is_retry);
}
