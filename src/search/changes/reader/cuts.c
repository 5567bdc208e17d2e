/* Finds states of the indexes that the node has had (model: tests/model/search.pml).
 *
 * Fetched changes may end in the middle of a cross-shard transaction. At a cut, every worker sends
 * all its remaining changes, at the same point of the order. No FETCH is in flight meanwhile, so
 * the indexes then stand exactly there. The boundary also waits for the cut's reply, which workers
 * hold until the data is durable or committed. */
#include "reader/reader-local.h"

enum {
	CUT_TIMEOUT_MS = 5000, /* for a proxy that has stopped */
	RETRY_MS = 20,
	ATTEMPTS_MAX = 8,
};

static const struct changes_words *words_of(const struct changes_reader *r, unsigned shard)
{
	return &r->views[shard].page->search;
}

static void set_goals(struct changes_reader *r)
{
	for (unsigned i = 0; i < r->shards; i++)
		r->links[i].goal = words_of(r, i)->tail;
}

uint64_t changes_next_cut(struct changes_reader *r)
{
	if (r->wanted_cut <= r->clock)
		set_goals(r);
	r->wanted_cut = r->clock + 1;
	return r->wanted_cut;
}

/* A worker stores both words before it commits, so they cover every acknowledged write. */
uint64_t changes_mark(struct changes_reader *r)
{
	for (unsigned i = 0; i < r->shards; i++) {
		if (!r->is_at_cut || words_of(r, i)->session != r->session ||
		    words_of(r, i)->changed_after >= r->last_cut)
			return changes_next_cut(r);
	}
	return r->last_cut;
}

uint64_t changes_last_cut(const struct changes_reader *r)
{
	return r->last_cut;
}

/* A long backlog is fetched first, because a worker serves nobody during its cut. */
bool reader_is_cut_due(const struct changes_reader *r)
{
	if (r->cut.number != 0)
		return true;
	for (const struct worker_link *l = r->links; l < r->links + r->shards; l++) {
		if (!l->is_in_session || l->received + CHANGES_WINDOW_BYTES / r->shards < l->goal)
			return false;
	}
	return r->wanted_cut > r->last_cut && r->now_ms >= r->retry_ms;
}

void reader_abandon_cut(struct changes_reader *r)
{
	r->cut.number = 0;
	set_goals(r);
}

static void retry_later(struct changes_reader *r)
{
	reader_abandon_cut(r);
	r->retry_ms = r->now_ms + RETRY_MS;
}

static enum changes_keep wanted_versions(const struct changes_reader *r)
{
	unsigned attempts = 0;
	for (const struct changes_pin *pin = r->pins; pin != NULL; pin = pin->next) {
		if (!pin->is_settled && pin->attempts > attempts)
			attempts = pin->attempts;
	}
	return attempts < KEEP_ALL ? attempts : KEEP_ALL;
}

static void request_cut(struct changes_reader *r)
{
	for (const struct worker_link *l = r->links; l < r->links + r->shards; l++) {
		if (l->is_fetching || r->now_ms < l->retry_ms)
			return;
	}
	for (struct worker_link *l = r->links; l < r->links + r->shards; l++)
		l->has_turn = true;
	r->cut = (struct open_cut){ .number = ++r->clock,
				    .missing_shards = all_shards(r),
				    .deadline_ms = r->now_ms + CUT_TIMEOUT_MS };
	if (!r->host.request_cut(r->cut.number, wanted_versions(r)))
		retry_later(r);
}

void reader_step_cut(struct changes_reader *r)
{
	if (r->cut.number == 0) {
		if (reader_is_cut_due(r))
			request_cut(r);
	} else if (r->cut.missing_shards == 0 && r->cut.is_confirmed) {
		r->last_cut = r->cut.number;
		r->cut.number = 0;
		r->is_at_cut = true;
		r->host.boundary(r->last_cut);
	} else if (r->now_ms >= r->cut.deadline_ms && !r->cut.is_confirmed) {
		reader_abandon_cut(r);
	}
}

void changes_cut_done(struct changes_reader *r, uint64_t cut, bool is_ok)
{
	if (cut != r->cut.number)
		return;
	r->cut.is_confirmed = is_ok;
	if (!is_ok)
		retry_later(r);
}

/* ---- pins ---- */

static void release_versions(struct changes_reader *r)
{
	uint64_t oldest = r->clock + 1;
	for (const struct changes_pin *pin = r->pins; pin != NULL; pin = pin->next)
		oldest = pin->cut < oldest ? pin->cut : oldest;
	for (struct worker_link *l = r->links; l < r->links + r->shards; l++) {
		if (l->fd < 0 || oldest == r->released_cut)
			continue;
		const size_t begin = begin_message(&l->out, CHANGES_RELEASE);
		wire_put_u64(&l->out, oldest);
		wire_end_section(&l->out, begin);
	}
	r->released_cut = oldest;
}

uint64_t changes_pin(struct changes_reader *r, struct changes_pin *pin)
{
	changes_unpin(r, pin);
	if (pin->attempts == ATTEMPTS_MAX)
		return 0;
	*pin = (struct changes_pin){ r->pins, pin->attempts + 1, changes_next_cut(r), false };
	r->pins = pin;
	return pin->cut;
}

void changes_settle(struct changes_reader *r, struct changes_pin *pin, uint64_t cut)
{
	if (pin->cut == 0)
		return;
	pin->is_settled = true;
	if (pin->cut != cut) {
		pin->cut = cut;
		release_versions(r);
	}
}

void changes_unpin(struct changes_reader *r, struct changes_pin *pin)
{
	struct changes_pin **at = &r->pins;
	if (pin->cut == 0)
		return;
	while (*at != pin)
		at = &(*at)->next;
	*at = pin->next;
	pin->cut = 0;
	release_versions(r);
}
