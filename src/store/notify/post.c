#include "bulkhead/store/post.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/store/channels.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/post_client.h"

enum { LETTER_ALIGN = 8, KEEP_BYTES = 1 << 20 };
enum { MESSAGE_COPIES = 3 }; /* at a time, on its way through the arena and a proxy */

static struct post_stamps *given;
static post_observer *observer, *watcher;
static void *observer_arg;

void post_use_stamps(struct post_stamps *stamps)
{
	given = stamps;
}

static uint64_t next_stamp(void)
{
	if (!given)
		return clock_mono_ns();
	given->is_overrun |= given->next == given->end;
	return given->is_overrun ? given->next : given->next++;
}

void post_add(struct shard *sh, uint64_t links, uint32_t kind, const void *channel,
	      uint32_t channel_len, const void *message, size_t len)
{
	static const char zeros[LETTER_ALIGN];
	struct buf *b = &sh->post.letters;
	struct message_head head = { .kind = kind, .channel_len = channel_len };
	struct post_letter letter = { .links = links,
				      .bytes = sizeof(head) + channel_len + len,
				      .stamp = kind < CHANNEL_KINDS ? next_stamp() : 0 };
	BH_ASSERT(sh->tx.is_open && !sh->tx.is_prepared);
	/* Proxies tell flushes apart by their sequence number, which a group's members share. */
	if (given && kind == MESSAGE_FLUSHED)
		given->is_overrun = true;
	memory_enforce(sh, 0, MESSAGE_COPIES * (sizeof(letter) + letter.bytes));
	buf_append(b, &letter, sizeof(letter));
	buf_append(b, &head, sizeof(head));
	buf_append(b, channel, channel_len);
	buf_append(b, message, len);
	buf_append(b, zeros, -letter.bytes % LETTER_ALIGN);
}

uint64_t post_publish(struct shard *sh, enum channel_kind kind, const void *channel,
		      uint32_t channel_len, const void *message, size_t len)
{
	uint64_t links, by_pattern = 0;
	if (watcher != NULL)
		watcher(NULL, &(struct post_message){ kind, channel_len, channel, message, len });
	uint64_t n = channels_count(sh, kind, channel, channel_len, &links);
	if (kind == CHANNEL_EXACT)
		n += channels_count_matching(sh, CHANNEL_PATTERN, channel, channel_len,
					     &by_pattern);
	links |= by_pattern | (sh->links_unregistered & sh->links_alive);
	if (links != 0)
		post_add(sh, links, kind, channel, channel_len, message, len);
	return n;
}

uint64_t post_from_client(struct shard *sh, const struct post_message *m)
{
	if (observer != NULL)
		observer(observer_arg, m);
	return post_publish(sh, m->kind, m->channel, m->channel_len, m->text, m->len);
}

void post_observe(post_observer *fn, void *arg)
{
	observer = fn;
	observer_arg = arg;
}

void post_watch(post_observer *fn)
{
	watcher = fn;
}

void post_deliver_all(struct shard *sh)
{
	if (sh->post.deliver)
		sh->post.deliver(sh);
	post_cut(sh, 0);
}

void post_cut(struct shard *sh, size_t len)
{
	struct buf *b = &sh->post.letters;
	BH_ASSERT(len <= b->len);
	b->len = len;
	if (len == 0 && b->cap > KEEP_BYTES)
		buf_free(b);
}
