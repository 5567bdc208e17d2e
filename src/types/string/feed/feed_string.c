#include <string.h>

#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"
#include "type.h"

enum { HLL_HEADER_LEN = 16 };

static void set_range(struct feed *f, const struct effect *e, const uint8_t *text, uint64_t offset,
		      uint64_t len)
{
	feed_command(f, e, feed_optional(f, FEED_SETRANGE), 2);
	feed_int(f, (int64_t)offset);
	feed_bytes(f, text + offset, len);
}

static void patch(struct feed *f, const struct effect *e)
{
	char digits[NUM_I64_MAX];
	uint64_t len;
	const uint8_t *text = entry_string(feed_entry(f, e), digits, &len);
	if (e->value_len > 0) {
		set_range(f, e, text, e->offset, e->value_len);
	} else if (len > 0) { /* an empty SETRANGE would not extend or create the string */
		set_range(f, e, text, len - 1, 1);
	} else {
		feed_command(f, e, feed_optional(f, FEED_APPEND), 1);
		feed_text(f, "");
	}
	/* PFCOUNT on a replica caches its result in the header, which has to be invalidated. */
	if (e->offset >= HLL_HEADER_LEN && memcmp(text, "HYLL", 4) == 0)
		set_range(f, e, text, 0, HLL_HEADER_LEN);
}

static void translate(struct feed *f, const struct effect *e)
{
	switch (e->kind) {
	case EFFECT_STRING_SET:
		feed_command(f, e, feed_optional(f, FEED_SET), e->expire_ms != 0 ? 3 : 1);
		feed_bytes(f, e->value, e->value_len);
		if (e->expire_ms != 0) {
			feed_text(f, "PXAT");
			feed_int(f, (int64_t)e->expire_ms);
		}
		break;
	case EFFECT_STRING_PATCH:
		patch(f, e);
		break;
	case EFFECT_COUNTER_ADD:
		feed_command(f, e, feed_optional(f, FEED_INCRBY), 1);
		feed_int(f, e->delta);
		break;
	case EFFECT_COUNTER_ADD_FLOAT:
		feed_command(f, e, feed_optional(f, FEED_SET), 2);
		feed_bytes(f, e->value, e->value_len);
		feed_text(f, "KEEPTTL");
		break;
	default:
		BH_NEVER("no effect on a string");
	}
}

const struct feed_type string_feed = { FEED_METHODS(translate) };
