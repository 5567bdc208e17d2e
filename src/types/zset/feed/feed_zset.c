#include "bulkhead/base/num.h"
#include "type.h"

static void translate(struct feed *f, const struct effect *e)
{
	char score[NUM_DOUBLE_MAX];
	if (e->kind == EFFECT_ZSET_REMOVE_RANGE) {
		feed_command(f, e, feed_optional(f, FEED_ZREMRANGEBYRANK), 2);
		feed_int(f, (int64_t)e->offset);
		feed_int(f, (int64_t)(e->offset + e->count - 1));
		return;
	}
	if (e->kind == EFFECT_ZSET_REMOVE) {
		feed_element(f, e, FEED_ZREM, 1);
	} else {
		if (e->kind == EFFECT_ZSET_ADD)
			feed_command(f, e, feed_optional(f, FEED_ZINCRBY), 2);
		else
			feed_element(f, e, FEED_ZADD, 2);
		feed_bytes(f, score, num_format_double(score, e->score));
	}
	feed_bytes(f, e->member, e->member_len);
	if (e->kind != EFFECT_ZSET_ADD)
		feed_end_element(f);
}

const struct feed_type zset_feed = { FEED_METHODS(translate) };
