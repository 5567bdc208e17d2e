/* Holds the peers' writes and messages until a round takes them (state/rounds.h).
 *
 * Invariant: `bytes` is the size of all items, and the items of a partition keep their order.
 */
#include "sync/sync.h"

#include "bulkhead/base/panic.h"
#include "transport/transport.h"

void held_add(struct held *h, unsigned shard, unsigned type, struct slice item)
{
	struct buf *items = &h->items[shard];
	const size_t before = items->len;
	wire_put_u8(items, type);
	wire_put_bytes(items, item);
	h->bytes += items->len - before;
	if (type != WORKER_PUBLISH)
		partset_add(&h->partitions, item.ptr[0]);
	h->has_news |= type == WORKER_PUBLISH || FAULT_BREAKS("held.cut");
}

/* No round begins while a state is held that no cut includes. */
static bool is_safe(const struct held *h, unsigned type, struct slice item, bool with_messages)
{
	struct wire in = wire_of(item);
	const struct vector *safe = stored_get(&h->safe.of[wire_u8(&in)]);
	if (type == WORKER_PUBLISH)
		return with_messages;
	return type == WORKER_STATE_PUT || vector_covers(safe, wire_u64(&in)) ||
	       FAULT_BREAKS("held.cut");
}

bool held_has_safe(const struct held *h, unsigned shard, bool with_messages)
{
	for (struct wire in = wire_of(slice_of_buf(&h->items[shard])); in.left > 0;) {
		const unsigned type = wire_u8(&in);
		if (is_safe(h, type, wire_bytes(&in), with_messages))
			return true;
	}
	return false;
}

static void shorten(struct held *h, struct buf *items, size_t len)
{
	BH_ASSERT(len <= items->len && items->len <= h->bytes);
	h->bytes -= items->len - len;
	items->len = len;
	if (len == 0 && items->cap > OUTPUT_BYTES_MAX)
		buf_free(items);
	if (h->bytes > 0)
		return;
	h->partitions = (struct partset){ 0 };
	h->has_news = false;
}

uint64_t held_take(struct held *h, struct worker_channel *channel, bool with_messages,
		   struct buf *out)
{
	struct buf *items = &h->items[channel->shard];
	uint64_t count = 0, kept = 0;
	for (struct wire in = wire_of(slice_of_buf(items)); in.left > 0;) {
		const uint8_t *begin = in.at;
		const unsigned type = wire_u8(&in);
		const struct slice item = wire_bytes(&in);
		const size_t len = (size_t)(in.at - begin);
		if (!is_safe(h, type, item, with_messages)) {
			memmove(items->data + kept, begin, len);
			kept += len;
		} else if (type == HELD_PIECE) {
			channel_put_delta(channel, item);
		} else {
			buf_append(out, begin, len);
			count++;
		}
	}
	shorten(h, items, kept);
	return count;
}

void held_clear(struct held *h, const struct worker_channel *channel)
{
	for (unsigned p = channel->first; p < channel->end; p++)
		partset_remove(&h->partitions, p);
	shorten(h, &h->items[channel->shard], 0);
}
