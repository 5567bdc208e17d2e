#include "pubsub/pubsub.h"

#include <string.h>

#include "budget.h"
#include "routing/blocked.h"
#include "session/session.h"

enum { FEW_BYTES = 16 << 10, BEHIND_BYTES = 1 << 20 };

/* Ids of clients whose messages stand behind a command that may wait for data: then they must not
 * wait with it. */
static struct buf overtaking;

static bool has_room(const struct client *c, size_t len, size_t new_bytes)
{
	size_t owed = client_owed(c);
	if (owed + new_bytes <= FEW_BYTES || (c->flags & CLIENT_NO_EVICT))
		return true;
	return owed > BEHIND_BYTES ? budget_allows(POOL_LAGGING_PUSH, len)
				   : budget_allows(POOL_PUSH, new_bytes);
}

/* Callers walk lists of clients, so none is closed here. */
bool push_admit(struct client *c, size_t len, size_t new_bytes)
{
	if (!(c->flags & CLIENT_OVERFLOWED) && has_room(c, len, new_bytes))
		return true;
	c->flags |= CLIENT_OVERFLOWED;
	client_wrote(c);
	return false;
}

void push_pieces(struct client *c, struct push_piece *pieces, unsigned count)
{
	size_t len = 0, new_bytes = 0;
	for (unsigned i = 0; i < count; i++) {
		len += pieces[i].len;
		new_bytes += pieces[i].shared ? 0 : pieces[i].len;
	}
	if (!push_admit(c, len, new_bytes))
		return;
	for (struct push_piece *p = pieces; p < pieces + count; p++) {
		if (p->len < PUSH_SHARED_BYTES_MIN) {
			buf_append(output_tail(&c->out), p->bytes, p->len);
			continue;
		}
		if (!p->shared)
			p->shared = shared_create(p->bytes, p->len);
		output_add(&c->out, chunk_shared(p->shared));
	}
	client_wrote(c);
}

void push_give(struct client *c, const struct buf *text, unsigned shard, enum push_place place)
{
	if (!push_admit(c, text->len, text->len))
		return;
	if (c->answering) {
		pubsub_hold(c, text->data, text->len);
	} else if (!c->first || (place != PUSH_BEHIND_CAUSE && blocked_is_idle(c))) {
		if (c->first)
			pending_overtake(c);
		buf_append(output_tail(&c->out), text->data, text->len);
		client_wrote(c);
	} else {
		const struct pending *last = c->last;
		pending_push(c, text, shard, place);
		if (c->wait == WAIT_DATA && last->blocked && c->last != last)
			buf_append(&overtaking, &c->id, sizeof(c->id));
	}
}

void push_step(void)
{
	size_t kept = 0;
	for (size_t at = 0; at < overtaking.len; at += sizeof(uint64_t)) {
		uint64_t id;
		memcpy(&id, overtaking.data + at, sizeof(id));
		struct client *c = client_find(id);
		if (!c || c->wait != WAIT_DATA)
			continue;
		if (blocked_is_idle(c)) {
			pending_overtake(c);
			continue;
		}
		memcpy(overtaking.data + kept, &id, sizeof(id));
		kept += sizeof(id);
	}
	overtaking.len = kept;
}
