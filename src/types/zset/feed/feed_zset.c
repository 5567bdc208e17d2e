#include "bulkhead/base/num.h"
#include "type.h"

static void translate(struct feed *f, const struct effect *e)
{
	char score[NUM_DOUBLE_MAX];
	if (e->kind == EFFECT_ZSET_REMOVE) {
		feed_command(f, e, "ZREM", 1);
	} else {
		feed_command(f, e, e->kind == EFFECT_ZSET_ADD ? "ZINCRBY" : "ZADD", 2);
		feed_bytes(f, score, num_format_double(score, e->score));
	}
	feed_bytes(f, e->member, e->member_len);
}

const struct feed_type zset_feed = { FEED_METHODS(translate) };
