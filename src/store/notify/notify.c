#include "bulkhead/store/notify.h"

#include <string.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/store/post.h"

static void publish(struct shard *sh, const char *space, unsigned db, const void *name,
		    uint32_t len, const void *message, uint32_t message_len)
{
	static struct buf channel;
	buf_clear(&channel);
	buf_printf(&channel, "__%s@%u__:", space, db);
	buf_append(&channel, name, len);
	(void)post_publish(sh, CHANNEL_EXACT, channel.data, (uint32_t)channel.len, message,
			   message_len);
}

void notify_post(struct shard *sh, unsigned db, const struct key *k, unsigned class,
		 const char *event)
{
	uint32_t len = (uint32_t)strlen(event);
	if (!(sh->notify & class) || db >= BH_DBS)
		return;
	if (sh->tx.fixed_stamp != 0 && shard_is_fenced(sh, k->partition) &&
	    (sh->fence.mutes_events || (class & (NOTIFY_EXPIRED | NOTIFY_EVICTED))))
		return; /* the primary has raised it */
	if (sh->notify & NOTIFY_KEYSPACE)
		publish(sh, "keyspace", db, k->ptr, k->len, event, len);
	if (sh->notify & NOTIFY_KEYEVENT)
		publish(sh, "keyevent", db, event, len, k->ptr, k->len);
}

void notify_drop(struct shard *sh, size_t mark)
{
	struct buf *b = &sh->post.letters;
	size_t end = mark;
	for (size_t at = mark, next; at < b->len; at = next) {
		struct message_head head;
		next = at + post_letter_bytes(b->data + at);
		memcpy(&head, b->data + at + sizeof(struct post_letter), sizeof(head));
		if (head.kind < CHANNEL_KINDS)
			continue;
		memmove(b->data + end, b->data + at, next - at);
		end += next - at;
	}
	post_cut(sh, end);
}

void notify_first(struct shard *sh, size_t mark, unsigned db, const struct key *k, unsigned class,
		  const char *event)
{
	struct buf *b = &sh->post.letters;
	size_t before = b->len;
	notify(sh, db, k, class, event);
	size_t added = b->len - before;
	if (added == 0 || before == mark)
		return;
	char *copy = mem_memdup(b->data + before, added);
	memmove(b->data + mark + added, b->data + mark, before - mark);
	memcpy(b->data + mark, copy, added);
	mem_free(copy);
}
