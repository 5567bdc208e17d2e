#include "type.h"

static void translate(struct feed *f, const struct effect *e)
{
	feed_element(f, e, e->kind == EFFECT_SET_REMOVE ? FEED_SREM : FEED_SADD, 1);
	feed_bytes(f, e->member, e->member_len);
	feed_end_element(f);
}

const struct feed_type set_feed = { FEED_METHODS(translate) };
