/* As between two Redis servers, the times at which consumers were seen and the count of duplicate
 * XADDs are not replicated, and a replica expires idempotency records by itself. */
#include <inttypes.h>
#include <stdio.h>

#include "bulkhead/base/panic.h"
#include "type.h"
#include "types/stream/store/stream_idmp.h"

static void feed_id(struct feed *f, struct stream_id id)
{
	char text[48];
	snprintf(text, sizeof(text), "%" PRIu64 "-%" PRIu64, id.ms, id.seq);
	feed_text(f, text);
}

static const struct stream *stream_now(const struct feed *f, const struct effect *e)
{
	return stream_of(feed_entry(f, e));
}

static void add(struct feed *f, const struct effect *e)
{
	char digits[PACK_DIGITS_MAX];
	uint64_t count = 0, len;
	(void)pack_check(e->value, e->value_len, &count);
	feed_command(f, e, feed_optional(f, FEED_XADD), 1 + count);
	feed_id(f, e->id);
	for (const uint8_t *at = e->value; count-- > 0; at += pack_element_size(at)) {
		const uint8_t *text = pack_text(at, digits, &len);
		feed_bytes(f, text, len);
	}
}

/* This and the later functions return false, with nothing written, if no command fits.
 * XSETID needs an existing stream, validates its arguments, and cannot clear the deleted id. */
static bool set_id(struct feed *f, const struct effect *e)
{
	const struct stream_id *old_deleted = e->context;
	if (old_deleted == NULL || stream_id_compare(e->id2, *old_deleted) < 0 ||
	    stream_id_compare(e->id, e->id2) < 0 || e->offset < stream_now(f, e)->length ||
	    e->offset > INT64_MAX)
		return false;
	feed_command(f, e, feed_optional(f, FEED_XSETID), 5);
	feed_id(f, e->id);
	feed_text(f, "ENTRIESADDED");
	feed_int(f, (int64_t)e->offset);
	feed_text(f, "MAXDELETEDID");
	feed_id(f, e->id2);
	return true;
}

static void begin_xgroup(struct feed *f, const struct effect *e, const char *sub, uint64_t more)
{
	feed_subcommand(f, e, feed_optional(f, FEED_XGROUP), sub, 1 + more);
	feed_bytes(f, e->member, e->member_len);
}

static void set_group(struct feed *f, const struct effect *e)
{
	begin_xgroup(f, e, e->context != NULL ? "SETID" : "CREATE", 3);
	feed_id(f, e->id);
	feed_text(f, "ENTRIESREAD");
	feed_int(f, e->offset - 1 <= INT64_MAX ? (int64_t)(e->offset - 1) : STREAM_READ_UNKNOWN);
}

static void change_consumer(struct feed *f, const struct effect *e, const char *sub)
{
	begin_xgroup(f, e, sub, 1);
	feed_bytes(f, e->value, e->value_len);
}

static bool is_released(const struct effect *e)
{
	const struct stream_name consumer = { e->value, (uint32_t)e->value_len };
	return stream_name_compare(consumer, STREAM_RELEASED) == 0;
}

static void release(struct feed *f, const struct effect *e)
{
	feed_command(f, e, feed_optional(f, FEED_XNACK), 8);
	feed_bytes(f, e->member, e->member_len);
	feed_text(f, "FAIL");
	feed_text(f, "IDS");
	feed_int(f, 1);
	feed_id(f, e->id);
	feed_text(f, "RETRYCOUNT");
	feed_int(f, e->count < INT64_MAX ? (int64_t)e->count : INT64_MAX);
	feed_text(f, "FORCE");
}

/* XCLAIM of a deleted entry would remove it from the pending list. */
static bool set_pending(struct feed *f, const struct effect *e)
{
	if (!stream_has_entry(stream_now(f, e), e->id) || e->count > INT64_MAX)
		return false;
	if (is_released(e)) {
		release(f, e);
		return true;
	}
	feed_command(f, e, feed_optional(f, FEED_XCLAIM), 10);
	feed_bytes(f, e->member, e->member_len);
	feed_bytes(f, e->value, e->value_len);
	feed_int(f, 0);
	feed_id(f, e->id);
	feed_text(f, "TIME");
	feed_int(f, (int64_t)e->expire_ms);
	feed_text(f, "RETRYCOUNT");
	feed_int(f, (int64_t)e->count);
	feed_text(f, "FORCE");
	feed_text(f, "JUSTID");
	return true;
}

static bool put_idmp(struct feed *f, const struct effect *e)
{
	if (!stream_has_entry(stream_now(f, e), e->id))
		return false;
	feed_require(f, TYPE_STREAM);
	feed_command(f, e, feed_optional(f, FEED_XIDMPRECORD), 3);
	feed_bytes(f, e->member, e->member_len);
	feed_bytes(f, e->value, e->value_len);
	feed_id(f, e->id);
	return true;
}

/* COPY and the like emit a stream that is complete already. XADD takes only one entry, so a long
 * stream is much smaller as a payload. */
static bool is_of_long_copy(const struct feed *f, const struct effect *e)
{
	enum { LONG_ENTRIES = 1000 };
	const struct stream *s = stream_now(f, e);
	return s->length > LONG_ENTRIES && stream_id_compare(e->id, s->last) < 0;
}

static bool write_command(struct feed *f, const struct effect *e)
{
	switch (e->kind) {
	case EFFECT_STREAM_ADD:
		if (is_of_long_copy(f, e))
			return false;
		add(f, e);
		return true;
	case EFFECT_STREAM_INSERT:
		return false;
	case EFFECT_STREAM_REMOVE:
		feed_command(f, e, feed_optional(f, FEED_XDEL), 1);
		feed_id(f, e->id);
		return true;
	case EFFECT_STREAM_TRIM:
		feed_command(f, e, feed_optional(f, FEED_XTRIM), 2);
		feed_text(f, "MAXLEN");
		feed_int(f, (int64_t)stream_now(f, e)->length);
		return true;
	case EFFECT_STREAM_SET_ID:
		return set_id(f, e);
	case EFFECT_GROUP_SET:
		set_group(f, e);
		return true;
	case EFFECT_GROUP_REMOVE:
		begin_xgroup(f, e, "DESTROY", 0);
		return true;
	case EFFECT_CONSUMER_SET:
		if (e->context == NULL && !is_released(e))
			change_consumer(f, e, "CREATECONSUMER");
		return true;
	case EFFECT_CONSUMER_REMOVE:
		change_consumer(f, e, "DELCONSUMER");
		return true;
	case EFFECT_PENDING_SET:
		return set_pending(f, e);
	case EFFECT_PENDING_REMOVE:
		feed_command(f, e, feed_optional(f, FEED_XACK), 2);
		feed_bytes(f, e->member, e->member_len);
		feed_id(f, e->id);
		return true;
	case EFFECT_IDMP_SET: /* only counters change, unless it clears or is the first use */
		return e->count == 0 && e->id2.ms > 1;
	case EFFECT_IDMP_PUT:
		return put_idmp(f, e);
	case EFFECT_IDMP_REMOVE:
		return true;
	default:
		BH_NEVER("no effect on a stream");
	}
}

static void translate(struct feed *f, const struct effect *e)
{
	if (!write_command(f, e))
		feed_resend(f, e);
}

/* A payload has the released entries under a reserved consumer (ADR 88). */
static void restore_released(struct feed *f, struct effect e, const struct stream_group *g)
{
	const struct stream_consumer *c = stream_consumer_find(g, STREAM_RELEASED);
	if (c == NULL)
		return;
	stream_tell_whose(&e, g, c);
	OTREE_EACH (pos, &c->pending) {
		const struct stream_item *item = otree_item(&stream_item_type, pos);
		e.id = item->id;
		e.count = ((const struct stream_pending *)item->ptr)->count;
		release(f, &e);
	}
	change_consumer(f, &e, "DELCONSUMER");
}

/* XCFGSET changes nothing, but a replica knows it exactly if it can read the payload. */
static void restore(struct feed *f, const struct effect *e, const struct entry *entry)
{
	const struct stream_idmp *idmp = stream_of(entry)->idmp;
	const struct stream_group *g;
	feed_restore(f, e, entry);
	STREAM_EACH_GROUP (g, stream_of(entry))
		restore_released(f, *e, g);
	if (idmp == NULL)
		return;
	feed_require(f, TYPE_STREAM);
	feed_command(f, e, feed_optional(f, FEED_XCFGSET), 4);
	feed_text(f, "IDMP-DURATION");
	feed_int(f, (int64_t)idmp->facts.duration_s);
	feed_text(f, "IDMP-MAXSIZE");
	feed_int(f, (int64_t)idmp->facts.max_size);
}

const struct feed_type stream_feed = { FEED_METHODS(translate), .restore = restore };
