#include "bulkhead/store/notify.h"

#include <string.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/scratch.h"
#include "bulkhead/store/post.h"

static void publish(struct shard *sh, const char *space, unsigned db, const void *name,
		    uint32_t len, const void *message, uint32_t message_len)
{
	static struct scratch_buf scratch;
	struct buf *channel = scratch_buffer(&scratch);
	buf_printf(channel, "__%s@%u__:", space, db);
	buf_append(channel, name, len);
	(void)post_publish(sh, CHANNEL_EXACT, channel->data, (uint32_t)channel->len, message,
			   message_len);
}

static bool is_wanted(const struct shard *sh, unsigned db, const struct key *k, unsigned class)
{
	if (!(sh->notify & class) || db >= BH_DBS)
		return false;
	/* Not if the primary has raised it. */
	return sh->tx.fixed_stamp == 0 || !shard_is_fenced(sh, k->partition) ||
	       !(sh->fence.mutes_events || (class & (NOTIFY_EXPIRED | NOTIFY_EVICTED)));
}

void notify_post(struct shard *sh, unsigned db, const struct key *k, unsigned class,
		 const char *event)
{
	uint32_t len = (uint32_t)strlen(event);
	if (!is_wanted(sh, db, k, class))
		return;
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

/* Moves what was posted since `before` to the mark. */
static void move_to(struct shard *sh, size_t mark, size_t before)
{
	struct buf *b = &sh->post.letters;
	size_t added = b->len - before;
	if (added == 0 || before == mark)
		return;
	char *copy = mem_memdup(b->data + before, added);
	memmove(b->data + mark + added, b->data + mark, before - mark);
	memcpy(b->data + mark, copy, added);
	mem_free(copy);
}

void notify_first(struct shard *sh, size_t mark, unsigned db, const struct key *k, unsigned class,
		  const char *event)
{
	size_t before = notify_mark(sh);
	notify(sh, db, k, class, event);
	move_to(sh, mark, before);
}

bool notify_covers_writes(const struct shard *sh)
{
	const unsigned others = NOTIFY_CHANNELS | NOTIFY_EXPIRED | NOTIFY_EVICTED | NOTIFY_MISS;
	return (sh->notify & ~others) != 0;
}

/* ---- subkeys ---- */

/* Reads the collected field at *at, and moves on. */
static const char *next_subkey(const struct shard *sh, size_t *at, uint64_t *ret_len)
{
	const char *p = sh->post.subkeys.data + *at;
	memcpy(ret_len, p, sizeof(*ret_len));
	*at += sizeof(*ret_len) + *ret_len;
	return p + sizeof(*ret_len);
}

/* Appends "length:field,length:field…". */
static void put_subkeys(const struct shard *sh, size_t first, struct buf *out)
{
	for (size_t at = first; at < sh->post.subkeys.len;) {
		const char *comma = at == first ? "" : ",";
		uint64_t len;
		const char *field = next_subkey(sh, &at, &len);
		buf_printf(out, "%s%llu:", comma, (unsigned long long)len);
		buf_append(out, field, len);
	}
}

static void publish_items(struct shard *sh, size_t at, unsigned db, const struct key *k,
			  const char *event, struct buf *name)
{
	while (at < sh->post.subkeys.len) {
		uint64_t len;
		const char *field = next_subkey(sh, &at, &len);
		buf_clear(name);
		buf_append(name, k->ptr, k->len);
		buf_append(name, "\n", 1);
		buf_append(name, field, len);
		publish(sh, "subkeyspaceitem", db, name->data, (uint32_t)name->len, event,
			(uint32_t)strlen(event));
	}
}

static void publish_subkeys(struct shard *sh, size_t first, unsigned db, const struct key *k,
			    const char *event)
{
	static struct buf name, text; /* publishing may leave by a jump */
	buf_clear(&text);
	if (sh->notify & NOTIFY_SUBKEYSPACE) {
		buf_printf(&text, "%s|", event);
		put_subkeys(sh, first, &text);
		publish(sh, "subkeyspace", db, k->ptr, k->len, text.data, (uint32_t)text.len);
	}
	if (sh->notify & NOTIFY_SUBKEYEVENT) {
		buf_clear(&text);
		buf_printf(&text, "%u:", k->len);
		buf_append(&text, k->ptr, k->len);
		buf_append(&text, "|", 1);
		put_subkeys(sh, first, &text);
		publish(sh, "subkeyevent", db, event, (uint32_t)strlen(event), text.data,
			(uint32_t)text.len);
	}
	if (sh->notify & NOTIFY_SUBKEYSPACEITEM)
		publish_items(sh, first, db, k, event, &name);
	if (sh->notify & NOTIFY_SUBKEYSPACEEVENT) {
		buf_clear(&name);
		buf_printf(&name, "%s|", event);
		buf_append(&name, k->ptr, k->len);
		buf_clear(&text);
		put_subkeys(sh, first, &text);
		publish(sh, "subkeyspaceevent", db, name.data, (uint32_t)name.len, text.data,
			(uint32_t)text.len);
	}
	buf_free(&name);
	buf_free(&text);
}

void notify_subkeys(struct shard *sh, size_t mark, size_t subkeys, unsigned db, const struct key *k,
		    const char *event)
{
	size_t before = notify_mark(sh);
	if (sh->post.subkeys.len == subkeys)
		return;
	if (is_wanted(sh, db, k, NOTIFY_HASH))
		publish_subkeys(sh, subkeys, db, k, event);
	sh->post.subkeys.len = subkeys;
	move_to(sh, mark, before);
}
