/* A worker's side of counting subscribers across nodes (crdt/subscribers.h).
 *
 * Only the names of changed channels are noted. They are counted when they are reported, so a
 * rollback needs no care.
 */
#include "object/subscribers.h"

#include "bulkhead/crdt/subscribers.h"
#include "bulkhead/store/channels.h"

enum {
	MESSAGE_BYTES = 64 << 10,
	UNSENT_MAX = 256 << 10, /* with more output than this, changes wait */
	WAITING_MAX = 1 << 20,  /* beyond which all counts are sent again instead */
};

void subscribers_init(struct replica *r)
{
	for (unsigned kind = 0; kind < CHANNEL_KINDS; kind++)
		channel_counts_init(&r->subscribers.remote[kind]);
	r->sh->recording.subscribers = r->subscribers.remote;
}

void subscribers_reset(struct replica *r)
{
	struct replica_subscribers *s = &r->subscribers;
	for (unsigned kind = 0; kind < CHANNEL_KINDS; kind++)
		channel_counts_clear(&s->remote[kind]);
	buf_free(&s->changed);
	s->is_reporting = s->has_lost_changes = false;
	s->links = 0;
}

void subscribers_note(struct replica *r, struct channel_name name)
{
	if (r->subscribers.is_reporting && subscribers_are_shared(name) &&
	    replica_owns(r, subscribers_partition(name)))
		subscribers_put(&r->subscribers.changed, name, 0);
}

void subscribers_serve(struct replica *r, struct wire *in)
{
	r->subscribers.is_reporting = true;
	for (struct channel_count c; subscribers_read(in, &c);)
		channel_counts_set(&r->subscribers.remote[c.name.kind], c.name, c.clients);
}

struct listing {
	struct replica *r;
	enum channel_kind kind;
};

static void note_channel(const struct channel *c, void *arg)
{
	const struct listing *l = arg;
	subscribers_note(l->r, (struct channel_name){ l->kind, c->len, c->name });
}

static void note_all(struct replica *r)
{
	for (struct listing l = { r, 0 }; l.kind <= CHANNEL_SHARD; l.kind++)
		channels_each(r->sh, l.kind, note_channel, &l);
}

static void put_message(struct replica *r, struct wire *names, struct buf *out)
{
	size_t begin = worker_message_begin(out, WORKER_SUBSCRIBERS);
	struct channel_count c;
	uint64_t links;
	wire_put_u8(out, r->subscribers.has_lost_changes);
	r->subscribers.has_lost_changes = false;
	while (out->len - begin < MESSAGE_BYTES && subscribers_read(names, &c))
		subscribers_put(out, c.name,
				channels_count(r->sh, c.name.kind, c.name.ptr, c.name.len, &links));
	wire_end_section(out, begin);
}

void subscribers_report(struct replica *r, struct buf *out)
{
	struct replica_subscribers *s = &r->subscribers;
	if (!s->is_reporting)
		return;
	if (out->len > UNSENT_MAX) {
		s->has_lost_changes |= s->changed.len > WAITING_MAX;
		if (s->has_lost_changes)
			buf_free(&s->changed);
		return;
	}
	/* A successor finds subscriptions in the arena, which count once their proxy attaches. */
	if (s->has_lost_changes || (r->sh->links_alive & ~s->links) != 0)
		note_all(r);
	s->links = r->sh->links_alive;
	if (s->changed.len == 0 && !s->has_lost_changes)
		return;
	struct wire names = wire_of(slice_of_buf(&s->changed));
	do
		put_message(r, &names, out);
	while (names.left > 0);
	buf_free(&s->changed);
}
