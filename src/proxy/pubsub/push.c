#include "pubsub/push.h"

#include <string.h>

#include "proxy.h"
#include "pubsub/pubsub.h"
#include "reply/pending.h"
#include "reply/reply.h"
#include "routing/blocked.h"
#include "session/session.h"

/* Ids of clients whose messages stand behind a command that may wait for data: then they must not
 * wait with it. */
static struct buf overtaking;

void push_give(struct client *c, const struct buf *text, unsigned shard, enum push_place place)
{
	if (c->answering) {
		pubsub_hold(c, text->data, text->len);
	} else if (!c->first || (place != PUSH_BEHIND_CAUSE && blocked_is_idle(c))) {
		if (c->first)
			pending_overtake(c);
		buf_append(output_tail(&c->out), text->data, text->len);
		client_wrote(c);
	} else {
		if ((c->flags & CLIENT_WAITING) && !c->first->next)
			buf_append(&overtaking, &c->id, sizeof(c->id));
		pending_push(c, text, shard, place);
	}
}

void push_step(void)
{
	size_t kept = 0;
	for (size_t at = 0; at < overtaking.len; at += sizeof(uint64_t)) {
		uint64_t id;
		memcpy(&id, overtaking.data + at, sizeof(id));
		struct client *c = client_find(id);
		if (!c || !(c->flags & CLIENT_WAITING))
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
