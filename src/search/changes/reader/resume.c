/* Passes a session on to the next search process (ADR 200).
 *
 * A worker keeps each name until it is acknowledged, and reads the document when it sends it. So a
 * reader that stops acknowledging at some position can go on applying changes: sending those names
 * again corrects any later state of an index. To its successor, all workers then look as if they
 * had reconnected.
 *
 * Invariant: an index goes on without a scan only if it had none from the hold to the save, and
 * every shard still has that session and the names from the held position on.
 *
 *   session | shards | the held position of each | CATALOG's section | is_steady u8 of each …
 */
#include "reader/reader-local.h"

void changes_hold(struct changes_reader *r)
{
	r->is_holding = true;
	for (struct worker_link *l = r->links; l < r->links + r->shards; l++)
		l->held = l->received;
	for (size_t i = 0; i < r->count; i++)
		r->by_id[i]->is_steady = r->by_id[i]->unscanned == 0;
}

void changes_save(const struct changes_reader *r, struct buf *out)
{
	wire_put_u64(out, r->session);
	wire_put_u64(out, r->shards);
	for (unsigned i = 0; i < r->shards; i++)
		wire_put_u64(out, r->links[i].held);
	const size_t begin = wire_begin_section(out);
	for (size_t i = 0; i < r->count; i++) {
		const struct followed *f = r->by_id[i];
		const struct slice bytes = slice_of_buf(&f->bytes);
		wire_put_u64(out, f->id);
		wire_put_bytes(out, (struct slice){ bytes.ptr, f->name_len });
		wire_put_bytes(out,
			       (struct slice){ bytes.ptr + f->name_len, bytes.len - f->name_len });
	}
	wire_end_section(out, begin);
	for (size_t i = 0; i < r->count; i++)
		wire_put_u8(out, r->by_id[i]->is_steady);
}

static bool can_resume(const struct changes_reader *r, uint64_t session, struct wire positions)
{
	if (positions.left != r->shards * sizeof(uint64_t))
		return false;
	for (unsigned i = 0; i < r->shards; i++) {
		const struct changes_words *words = &r->views[i].page->search;
		const uint64_t position = wire_u64(&positions);
		if (words->session != session || position < words->head || position > words->tail)
			return false;
	}
	return true;
}

void changes_resume(struct changes_reader *r, struct arg saved)
{
	struct wire in = wire_of((struct slice){ saved.ptr, saved.len });
	const uint64_t session = wire_u64(&in), shards = wire_u64(&in);
	struct wire positions = wire_of(wire_take(&in, shards * sizeof(uint64_t)));
	const struct wire catalog = wire_of(wire_section(&in));
	if (!can_resume(r, session, positions)) {
		reader_replace_definitions(r, catalog, (struct wire){ 0 });
		return;
	}
	reader_replace_definitions(r, catalog, in);
	r->session = session;
	r->begun_shards = all_shards(r);
	for (struct worker_link *l = r->links; l < r->links + r->shards; l++) {
		l->received = wire_u64(&positions);
		for (size_t i = 0; i < r->count; i++)
			wire_put_u64(&l->catalog, r->by_id[i]->id);
	}
	for (size_t i = 0; i < r->count; i++)
		r->by_id[i]->known = r->by_id[i]->noted = all_shards(r);
}
