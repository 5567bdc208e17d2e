#include "bulkhead/base/panic.h"
#include "type.h"
#include "types/hash/store/hash.h"

static void set_ttl(struct feed *f, const struct effect *e, uint64_t expire_ms)
{
	feed_require(f, TYPE_HASH);
	if (expire_ms == 0) {
		feed_command(f, e, feed_optional(f, FEED_HPERSIST), 3);
	} else {
		feed_command(f, e, feed_optional(f, FEED_HPEXPIREAT), 4);
		feed_int(f, (int64_t)expire_ms);
	}
	feed_text(f, "FIELDS");
	feed_int(f, 1);
	feed_bytes(f, e->member, e->member_len);
}

static void set(struct feed *f, const struct effect *e, uint64_t expire_ms)
{
	feed_element(f, e, FEED_HSET, 2);
	feed_bytes(f, e->member, e->member_len);
	feed_bytes(f, e->value, e->value_len);
	feed_end_element(f);
	if (expire_ms != 0)
		set_ttl(f, e, expire_ms);
}

static void translate(struct feed *f, const struct effect *e)
{
	struct hash_item item = { 0 };
	switch (e->kind) {
	case EFFECT_HASH_SET:
		set(f, e, e->expire_ms);
		break;
	case EFFECT_HASH_ADD:
		feed_command(f, e, feed_optional(f, FEED_HINCRBY), 2);
		feed_bytes(f, e->member, e->member_len);
		feed_int(f, e->delta);
		break;
	case EFFECT_HASH_ADD_FLOAT:
		(void)hash_find(feed_entry(f, e), HASH_EVERY, e->member, e->member_len, &item);
		set(f, e, item.expire_ms);
		break;
	case EFFECT_HASH_TTL_SET:
		set_ttl(f, e, e->expire_ms);
		break;
	case EFFECT_HASH_REMOVE:
		feed_element(f, e, FEED_HDEL, 1);
		feed_bytes(f, e->member, e->member_len);
		feed_end_element(f);
		break;
	default:
		BH_NEVER("no effect on a hash");
	}
}

/* Redis and Valkey have the same commands for field TTLs, but different payloads. */
static void restore(struct feed *f, const struct effect *e, const struct entry *entry)
{
	if (entry->flags & ENTRY_FIELD_TTL)
		feed_rebuild(f, e);
	else
		feed_restore(f, e, entry);
}

const struct feed_type hash_feed = { FEED_METHODS(translate), .restore = restore };
