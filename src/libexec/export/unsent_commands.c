/* Unlike the feed for Redis replicas, these commands are run on another state than the write met.
 * So they keep its intent where the effect shows it: an increment stays an increment, and a pop a
 * pop.
 */
#include <inttypes.h>
#include <stdio.h>

#include "bulkhead/base/num.h"
#include "bulkhead/rdb/rdb.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/pack.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/tx.h"
#include "types/list/store/list.h"
#include "types/stream/store/stream.h"
#include "types/stream/store/stream_idmp.h"
#include "types/string/command/hll.h"
#include "types/zset/store/range.h"
#include "unsent-local.h"

enum { GENERATED_WITHIN_MS = 1000 }; /* between a stream id and the stamp of its write */
/* Redis removes from the inside of a list only by value. */
#define REMOVED_VALUE "bulkhead:removed"

static void put_id(struct buf *out, struct stream_id id)
{
	char text[2 * NUM_I64_MAX + 2];
	snprintf(text, sizeof(text), "%" PRIu64 "-%" PRIu64, id.ms, id.seq);
	resp_write_bulk_str(out, text);
}

static void put_field(struct buf *out, const struct effect *e, char field)
{
	char score[NUM_DOUBLE_MAX];
	switch (field) {
	case 'k':
		resp_write_bulk(out, e->key, e->key_len);
		break;
	case 'm':
		resp_write_bulk(out, e->member, e->member_len);
		break;
	case 'v':
		resp_write_bulk(out, e->value, e->value_len);
		break;
	case 't':
		resp_write_bulk(out, e->delta_text, e->delta_text_len);
		break;
	case 's':
		resp_write_bulk(out, score, num_format_double(score, e->score));
		break;
	case 'i':
		put_id(out, e->id);
		break;
	case 'd':
		resp_write_bulk_int(out, e->delta);
		break;
	case 'l':
	case 'r':
		resp_write_bulk_int(out, (int64_t)(field == 'l' ? e->id.ms : e->id.seq));
		break;
	case 'e':
		resp_write_bulk_int(out, (int64_t)e->expire_ms);
		break;
	default:
		resp_write_bulk_int(out, (int64_t)(field == 'o' ? e->offset : e->count));
	}
}

/* Appends the words of `form`, in which % and a letter stand for a field of the effect: key,
 * member, value, text, score, id or its left or right half, delta, expiry, offset or count. */
static void put(struct buf *out, const struct effect *e, const char *form)
{
	size_t words = 1;
	for (const char *at = form; *at != '\0'; at++)
		words += *at == ' ';
	resp_write_array_head(out, words);
	for (size_t len; words-- > 0; form += len + 1) {
		len = strcspn(form, " ");
		if (form[0] == '%')
			put_field(out, e, form[1]);
		else
			resp_write_bulk(out, form, len);
	}
}

/* Such an id would be refused, because the stream has later ones by now. */
static bool is_generated(const struct effect *e)
{
	const uint64_t ms = tx_stamp_ms(e->stamp);
	return e->id.ms + GENERATED_WITHIN_MS >= ms && e->id.ms <= ms + GENERATED_WITHIN_MS;
}

static void put_stream_entry(struct buf *out, const struct effect *e)
{
	char digits[PACK_DIGITS_MAX];
	uint64_t count = 0, len;
	(void)pack_check(e->value, e->value_len, &count);
	resp_write_array_head(out, 3 + count);
	resp_write_bulk_str(out, "XADD");
	put_field(out, e, 'k');
	if (is_generated(e))
		resp_write_bulk_str(out, "*");
	else
		put_field(out, e, 'i');
	for (const uint8_t *at = e->value; count-- > 0; at += pack_element_size(at)) {
		const uint8_t *text = pack_text(at, digits, &len);
		resp_write_bulk(out, text, len);
	}
}

/* Scores mean the same on another state, but cannot separate members that share one. */
static void put_range_removal(struct buf *out, const struct effect *e)
{
	struct effect last = *e;
	const bool is_by_score = e->id.seq != 0;
	last.score = zset_range_ends(e).last.score;
	last.offset += e->count - 1;
	resp_write_array_head(out, 4);
	resp_write_bulk_str(out, is_by_score ? "ZREMRANGEBYSCORE" : "ZREMRANGEBYRANK");
	put_field(out, e, 'k');
	put_field(out, e, is_by_score ? 's' : 'o');
	put_field(out, &last, is_by_score ? 's' : 'o');
}

/* `with_expiry` takes the place of `plain` if the effect has an expiry. */
static const struct form {
	const char *plain, *with_expiry;
} forms[EFFECT__COUNT] = {
	[EFFECT_STRING_SET] = { "SET %k %v", "SET %k %v PXAT %e" },
	[EFFECT_STRING_PATCH] = { "SETRANGE %k %o %v" },
	[EFFECT_COUNTER_ADD] = { "INCRBY %k %d" },
	[EFFECT_COUNTER_ADD_FLOAT] = { "INCRBYFLOAT %k %t" },
	[EFFECT_TTL_SET] = { "PERSIST %k", "PEXPIREAT %k %e" },
	[EFFECT_KEY_REMOVE] = { "DEL %k" },
	[EFFECT_LIST_SET] = { "LSET %k %o %v" },
	[EFFECT_SET_ADD] = { "SADD %k %m" },
	[EFFECT_SET_REFRESH] = { "SADD %k %m" },
	[EFFECT_SET_REMOVE] = { "SREM %k %m" },
	[EFFECT_HASH_SET] = { "HSET %k %m %v", "HSETEX %k PXAT %e FIELDS 1 %m %v" },
	[EFFECT_HASH_ADD] = { "HINCRBY %k %m %d" },
	[EFFECT_HASH_ADD_FLOAT] = { "HINCRBYFLOAT %k %m %t" },
	[EFFECT_HASH_TTL_SET] = { "HPERSIST %k FIELDS 1 %m", "HPEXPIREAT %k %e FIELDS 1 %m" },
	[EFFECT_HASH_REMOVE] = { "HDEL %k %m" },
	[EFFECT_ZSET_SET] = { "ZADD %k %s %m" },
	[EFFECT_ZSET_REFRESH] = { "ZADD %k %s %m" },
	[EFFECT_ZSET_ADD] = { "ZINCRBY %k %s %m" },
	[EFFECT_ZSET_REMOVE] = { "ZREM %k %m" },
	[EFFECT_STREAM_REMOVE] = { "XDEL %k %i" },
	[EFFECT_STREAM_SET_ID] = { "XSETID %k %i" },
	[EFFECT_GROUP_REMOVE] = { "XGROUP DESTROY %k %m" },
	[EFFECT_CONSUMER_SET] = { "XGROUP CREATECONSUMER %k %m %v" },
	[EFFECT_CONSUMER_REMOVE] = { "XGROUP DELCONSUMER %k %m %v" },
	[EFFECT_PENDING_SET] = { "TOUCH %k" }, /* see put_group() */
	[EFFECT_PENDING_REMOVE] = { "XACK %k %m %i" },
	[EFFECT_IDMP_SET] = { "XCFGSET %k IDMP-DURATION %l IDMP-MAXSIZE %r" },
};

static bool put_form(struct buf *out, const struct effect *e)
{
	const struct form *form = &forms[e->kind];
	if (form->plain == NULL)
		return false;
	put(out, e,
	    e->expire_ms != 0 && form->with_expiry != NULL ? form->with_expiry : form->plain);
	return true;
}

static bool put_list_change(struct buf *out, const struct effect *e, uint64_t length)
{
	if (e->kind == EFFECT_LIST_INSERT) {
		if (e->offset != 0 && e->offset != length)
			return false;
		put(out, e, e->offset == length ? "RPUSH %k %v" : "LPUSH %k %v");
	} else if (e->offset == 0 || e->offset + e->count == length) {
		put(out, e, e->offset == 0 ? "LPOP %k %c" : "RPOP %k %c");
	} else if (e->count == 1) {
		put(out, e, "LSET %k %o " REMOVED_VALUE);
		put(out, e, "LREM %k 1 " REMOVED_VALUE);
	} else {
		return false;
	}
	return true;
}

/* A delivery is only named. Replaying it would move a group back, and its consumers would get again
 * what they have acknowledged since. */
static void put_group(struct buf *out, const struct effect *e, const struct stream *s)
{
	const struct stream_name name = { e->member, (uint32_t)e->member_len };
	const bool exists = s != NULL && stream_group_find(s, name) != NULL;
	put(out, e, exists ? "TOUCH %k" : "XGROUP CREATE %k %m %i MKSTREAM");
}

static void put_trim(struct buf *out, const struct effect *e, uint64_t length)
{
	struct effect trim = *e;
	trim.count = length - e->count;
	put(out, &trim, "XTRIM %k MAXLEN %c");
}

/* Its patches are raw bytes, which would corrupt any other state of it. */
static bool is_hyperloglog(const struct entry *value)
{
	char digits[NUM_I64_MAX];
	uint64_t len;
	const uint8_t *bytes = entry_string(value, digits, &len);
	return hll_is_one(bytes, len);
}

bool commands_need_value(const struct effect *e)
{
	switch (e->kind) {
	case EFFECT_STRING_PATCH:
	case EFFECT_STRING_EDIT:
	case EFFECT_LIST_INSERT:
	case EFFECT_LIST_REMOVE:
	case EFFECT_STREAM_TRIM:
	case EFFECT_STREAM_SET_ID:
	case EFFECT_GROUP_SET:
	case EFFECT_IMAGE_SET:
	case EFFECT_KEY_MOVE:
	case EFFECT_TYPE_OP:
		return true;
	default:
		return false;
	}
}

bool commands_of_effect(const struct effect *e, const struct entry *before, struct buf *out)
{
	if (before != NULL && effect_type(e->kind) != (int)entry_type(before))
		before = NULL;
	switch (e->kind) {
	case EFFECT_FLUSH:
		put(out, e, e->db == EFFECT_ALL_DBS ? "FLUSHALL" : "FLUSHDB");
		return true;
	case EFFECT_STRING_PATCH:
		return (before == NULL || !is_hyperloglog(before)) && put_form(out, e);
	case EFFECT_LIST_INSERT:
	case EFFECT_LIST_REMOVE:
		return put_list_change(out, e, before != NULL ? list_count(before) : 0);
	case EFFECT_ZSET_REMOVE_RANGE:
		put_range_removal(out, e);
		return true;
	case EFFECT_STREAM_ADD:
	case EFFECT_STREAM_INSERT:
		put_stream_entry(out, e);
		return true;
	case EFFECT_STREAM_TRIM:
		if (before != NULL)
			put_trim(out, e, stream_of(before)->length);
		return before != NULL;
	case EFFECT_STREAM_SET_ID:
		return before == NULL || put_form(out, e); /* the next command creates the stream */
	case EFFECT_GROUP_SET:
		put_group(out, e, before != NULL ? stream_of(before) : NULL);
		return true;
	case EFFECT_IDMP_SET: /* only that of XCFGSET has a command */
		return e->count == 0 || e->offset == STREAM_IDMP_GONE || put_form(out, e);
	default:
		return effect_is_of_idmp(e) || put_form(out, e);
	}
}

static struct effect effect_on(struct slice key)
{
	return (struct effect){ .key = key.ptr, .key_len = (uint32_t)key.len };
}

void commands_of_value(struct slice key, const struct entry *value, struct buf *out)
{
	struct effect e = effect_on(key);
	struct buf payload = { 0 };
	char digits[NUM_I64_MAX];
	if (value == NULL) {
		put(out, &e, "DEL %k");
		return;
	}
	e.expire_ms = entry_expire(value);
	if (entry_type(value) == TYPE_STRING) {
		e.kind = EFFECT_STRING_SET;
		e.value = entry_string(value, digits, &e.value_len);
		(void)put_form(out, &e);
		return;
	}
	rdb_payload_write(&payload, value);
	e.value = (const uint8_t *)payload.data;
	e.value_len = payload.len;
	put(out, &e, "RESTORE %k %e %v REPLACE ABSTTL");
	buf_free(&payload);
}

void commands_of_mention(struct slice key, struct buf *out)
{
	const struct effect e = effect_on(key);
	put(out, &e, "TOUCH %k");
}

void commands_of_select(unsigned db, struct buf *out)
{
	put(out, &(struct effect){ .count = db }, "SELECT %c");
}
