/* Redis inserts and removes within a list only by value. So a position is first given a unique
 * value with LSET. An effect's context is its list_edit, with the count from before the change. */
#include "type.h"
#include "types/list/store/mutate_list.h"

/* For one edit, a replica may scan the list so many times, or else so many elements. */
enum { SCANS_MAX = 64, SCANNED_MAX = 1 << 27 };

/* Returns true if one edit has changed so many inner elements that the whole list is cheaper: each
 * of them makes the replica scan the list up to its place. */
static bool is_costly(const struct effect *e, const struct list_edit *ed, uint64_t elements)
{
	static uint64_t stamp, scanned;
	scanned = (e->stamp == stamp ? scanned : 0) + elements * e->offset;
	stamp = e->stamp;
	return scanned > SCANS_MAX * ed->count && scanned > SCANNED_MAX;
}

static void begin_lset(struct feed *f, const struct effect *e, uint64_t index)
{
	feed_command(f, e, feed_optional(f, FEED_LSET), 2);
	feed_int(f, (int64_t)index);
}

static void insert_within(struct feed *f, const struct effect *e, const struct list_edit *ed)
{
	char digits[PACK_DIGITS_MAX];
	struct list_place next;
	uint64_t len;
	if (is_costly(e, ed, 1) ||
	    !list_seek_in(ed->pack, ed->list, ed->count + 1, (int64_t)e->offset + 1, &next)) {
		feed_resend(f, e);
		return;
	}
	const uint8_t *text = pack_text(next.at, digits, &len);
	begin_lset(f, e, e->offset);
	feed_marker(f);
	feed_command(f, e, feed_optional(f, FEED_LINSERT), 3);
	feed_text(f, "BEFORE");
	feed_marker(f);
	feed_bytes(f, e->value, e->value_len);
	begin_lset(f, e, e->offset + 1);
	feed_bytes(f, text, len);
}

static void remove_range(struct feed *f, const struct effect *e, const struct list_edit *ed)
{
	const int64_t count = (int64_t)e->count;
	if (e->offset == 0 || (ed != NULL && e->offset + e->count == ed->count)) {
		feed_command(f, e, feed_optional(f, FEED_LTRIM), 2);
		feed_int(f, e->offset == 0 ? count : 0);
		feed_int(f, (int64_t)e->offset - 1);
	} else if (ed == NULL || is_costly(e, ed, e->count)) {
		feed_resend(f, e);
	} else {
		for (uint64_t i = 0; i < e->count; i++) {
			begin_lset(f, e, e->offset + i);
			feed_marker(f);
		}
		feed_command(f, e, feed_optional(f, FEED_LREM), 2);
		feed_int(f, e->offset < ed->count / 2 ? count : -count);
		feed_marker(f);
	}
}

static void translate(struct feed *f, const struct effect *e)
{
	const struct list_edit *ed = e->context; /* NULL: a whole list is emitted, from its head */
	if (e->kind == EFFECT_LIST_REMOVE) {
		remove_range(f, e, ed);
	} else if (e->kind == EFFECT_LIST_SET) {
		begin_lset(f, e, e->offset);
		feed_bytes(f, e->value, e->value_len);
	} else if (e->offset == 0 || ed == NULL || e->offset == ed->count) {
		feed_element(f, e, e->offset == 0 ? FEED_LPUSH : FEED_RPUSH, 1);
		feed_bytes(f, e->value, e->value_len);
		feed_end_element(f);
	} else {
		insert_within(f, e, ed);
	}
}

const struct feed_type list_feed = { FEED_METHODS(translate) };
