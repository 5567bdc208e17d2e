/* Arguments that are in the slab already (read there by client.c) are only referred to; others of
 * REQUEST_INLINE_MAX or more bytes are copied there, after everything has been secured: an attempt
 * that finds no room is repeated, so it must be cheap. Blocks belong to the pending until it is
 * answered.
 */
#include "routing/routing.h"

#include <string.h>

#include "bulkhead/base/cluster_mode.h"
#include "holds.h"
#include "memory/memory.h"
#include "reply/reply.h"

#define TOO_LARGE "ERR command too large for this server: at most 4 GiB of short arguments"
#define TOO_LARGE_FOR_SLAB \
	"ERR command too large for this server: its arguments need more than half of slab-bytes"

void draft_arg(struct draft *d, const struct arg *a)
{
	struct request_source *s = &d->args[d->argc++];
	*s = (struct request_source){ .data = a->ptr, .len = a->len, .unit = slab_unit_of(a->ptr) };
	d->body_bytes += sizeof(struct request_arg);
	if (!s->unit && s->len < REQUEST_INLINE_MAX)
		d->body_bytes += s->len;
	else if (!s->unit)
		d->slab_bytes += slab_block_bytes(s->len);
}

const char *draft_size_refusal(const struct draft *drafts, unsigned n)
{
	uint64_t slab = 0;
	for (unsigned i = 0; i < n; i++) {
		const struct draft *d = &drafts[i];
		if (d->body_bytes > REQUEST_BODY_MAX)
			return TOO_LARGE;
		slab += d->slab_bytes;
		if (!draft_is_inline(d))
			slab += slab_block_bytes(d->body_bytes);
	}
	return slab > proxy.settings.slab_bytes / 2 ? TOO_LARGE_FOR_SLAB : NULL;
}

/* Blocks for all that does not go into the ring. False: the slab is full. */
static bool take_blocks(struct draft *d, struct blocks *t)
{
	for (uint32_t i = 0; i < d->argc; i++) {
		struct request_source *s = &d->args[i];
		if (s->unit || s->len < REQUEST_INLINE_MAX)
			continue;
		bool is_lasting = i >= d->made_first && i < d->argc - d->made_last;
		s->unit = blocks_take(t, s->len, is_lasting ? s->data : NULL);
		if (!s->unit)
			return false;
	}
	if (!draft_is_inline(d) && !d->is_body_written)
		d->body_unit = blocks_take(t, (uint32_t)d->body_bytes, NULL);
	return draft_is_inline(d) || d->body_unit;
}

/* Writes what the proxy has made for this attempt into its blocks. */
static void fill_made(const struct draft *d)
{
	for (uint32_t i = 0; i < d->argc; i++) {
		const struct request_source *s = &d->args[i];
		if (s->unit && (i < d->made_first || i >= d->argc - d->made_last))
			memcpy(slab_at(s->unit), s->data, s->len);
	}
	if (d->body_unit && !d->is_body_written)
		request_body_write(slab_at(d->body_unit), (uint32_t)d->body_bytes, d->args,
				   d->argc);
}

/* In strong mode a request keeps its blocks until it is committed. Limiting those keeps the
 * cuts small enough for replicas to merge each in one round. */
static bool fits_window(const struct client *c, const struct draft *drafts, unsigned n)
{
	if (!cluster_mode(&proxy.settings).replies_need_majority)
		return true;
	bool is_large = c->parser.big_count > 0;
	for (unsigned i = 0; i < n; i++)
		is_large |= drafts[i].slab_bytes > 0 || !draft_is_inline(&drafts[i]);
	return !is_large || pending_slab_bytes() * proxy_count_in_use() < STRONG_WINDOW_BYTES;
}

bool draft_secure(struct client *c, struct draft *drafts, unsigned n, struct blocks *t,
		  unsigned *waits_for)
{
	for (unsigned i = 0; i < n; i++) {
		*waits_for = drafts[i].shard;
		if (holds_stop(HELD_RINGS) || !draft_fits_ring(&drafts[i], c != NULL))
			return false;
	}
	*waits_for = WAIT_FOR_SLAB;
	if (c && !c->move && !fits_window(c, drafts, n))
		return false;
	if (c && c->move)
		blocks_resume(t, c);
	for (unsigned i = 0; i < n; i++) {
		if (!take_blocks(&drafts[i], t)) {
			blocks_give(t);
			return false;
		}
	}
	if (t->count == 0)
		return true;
	*waits_for = WAIT_FOR_MOVE;
	if (!blocks_fill(t, c))
		return false;
	for (unsigned i = 0; i < n; i++)
		fill_made(&drafts[i]);
	return true;
}
