/* Unlike the feed for Redis replicas, these commands are made long after the write, without the
 * state that it met, and are run on another state. So they keep its intent: an increment stays an
 * increment, and a pop a pop.
 */
#include "history/commands.h"

#include <inttypes.h>
#include <stdio.h>

#include "bulkhead/base/num.h"
#include "bulkhead/rdb/rdb.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/pack.h"
#include "types/filter/store/edit.h"
#include "types/stream/store/stream_idmp.h"
#include "types/string/crdt/hyperloglog.h"
#include "types/zset/store/range.h"

#define PUSH_HEAD "*3\r\n$5\r\n"
/* Redis removes from the inside of a list only by value. */
#define REMOVED_VALUE "bulkhead:removed"
/* It has no spaces, so it is one word of a form. */
#define RESTORE_SCRIPT \
	"redis.call('RESTORE',KEYS[1],ARGV[1],redis.call('GETDEL',KEYS[2]),'REPLACE','ABSTTL')"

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

static void put_stream_entry(struct buf *out, const struct effect *e)
{
	char digits[PACK_DIGITS_MAX];
	uint64_t count = 0, len;
	(void)pack_check(e->value, e->value_len, &count);
	resp_write_array_head(out, 3 + count);
	resp_write_bulk_str(out, "XADD");
	put_field(out, e, 'k');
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
	[EFFECT_LIST_INSERT] = { "RPUSH %k %v" },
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
	[EFFECT_PENDING_SET] = { "XCLAIM %k %m %v 0 %i TIME %e RETRYCOUNT %c FORCE JUSTID" },
	[EFFECT_PENDING_REMOVE] = { "XACK %k %m %i" },
	[EFFECT_IDMP_SET] = { "XCFGSET %k IDMP-DURATION %l IDMP-MAXSIZE %r" },
};

bool commands_set_limits(const struct effect *e)
{
	return e->kind == EFFECT_IDMP_SET && e->count != 0 && e->offset != STREAM_IDMP_GONE;
}

bool commands_of_effect(const struct effect *e, struct buf *out)
{
	const struct form *form = &forms[e->kind];
	if (e->reason == REMOVE_EXPIRED || e->reason == REMOVE_EVICTED ||
	    e->kind == EFFECT_LIST_REMOVE || e->kind == EFFECT_STREAM_TRIM ||
	    e->kind == EFFECT_GROUP_SET ||
	    (e->kind >= EFFECT_IDMP_SET && e->kind <= EFFECT_IDMP_REMOVE &&
	     !commands_set_limits(e)))
		return true;
	if (e->kind == EFFECT_STREAM_ADD || e->kind == EFFECT_STREAM_INSERT) {
		put_stream_entry(out, e);
		return true;
	}
	if (e->kind == EFFECT_ZSET_REMOVE_RANGE) {
		put_range_removal(out, e);
		return true;
	}
	if (form->plain != NULL)
		put(out, e,
		    e->expire_ms != 0 && form->with_expiry != NULL ? form->with_expiry
								   : form->plain);
	return form->plain != NULL;
}

void commands_of_patch(const struct effect *e, uint64_t first_bit, unsigned bits, struct buf *out)
{
	struct effect with = *e;
	char form[sizeof("BITFIELD %k SET i4294967295 %o %d")];
	uint64_t value = 0;
	for (uint64_t at = first_bit % 8; at < first_bit % 8 + bits; at++)
		value = value << 1 | (e->value[at / 8] >> (7 - at % 8) & 1);
	with.offset = first_bit;
	with.delta = (int64_t)value;
	snprintf(form, sizeof(form), "BITFIELD %%k SET %c%u %%o %%d", bits < 64 ? 'u' : 'i', bits);
	put(out, &with, bits == 0 ? "APPEND %k %v" : bits == 1 ? "SETBIT %k %o %d" : form);
}

void commands_push_at_head(char *commands)
{
	commands[strlen(PUSH_HEAD)] = 'L';
}

size_t commands_use_next_id(char *commands, size_t key_len)
{
	static const char any[] = "$1\r\n*\r\n";
	char *id = commands;
	for (unsigned lines = 0; lines < 4; lines++) /* up to the key's length */
		id = (char *)rawmemchr(id, '\n') + 1;
	id += key_len + 2;
	const char *end = (char *)rawmemchr((char *)rawmemchr(id, '\n') + 1, '\n') + 1;
	const size_t saved = (size_t)(end - id) - strlen(any);
	memmove(commands + saved, commands, (size_t)(id - commands));
	memcpy(id + saved, any, sizeof(any) - 1);
	return saved;
}

void commands_of_group(const struct effect *e, bool creates, bool moves, struct buf *out)
{
	if (creates)
		put(out, e, "XGROUP CREATE %k %m %i MKSTREAM");
	if (moves)
		put(out, e, "XGROUP SETID %k %m %i");
}

bool commands_of_removal(const struct effect *e, uint64_t length, struct buf *out)
{
	struct effect with = *e;
	if (e->kind == EFFECT_STREAM_TRIM) {
		with.count = length;
		if (length != LENGTH_UNKNOWN)
			put(out, &with, "XTRIM %k MAXLEN %c");
		return length != LENGTH_UNKNOWN;
	}
	if (e->offset == 0 || e->offset == length) {
		put(out, e, e->offset == 0 ? "LPOP %k %c" : "RPOP %k %c");
		return true;
	}
	if (e->count > 1)
		return false;
	put(out, e, "LSET %k %o " REMOVED_VALUE);
	put(out, e, "LREM %k 1 " REMOVED_VALUE);
	return true;
}

void commands_of_value(struct slice key, const struct entry *value, struct buf *out)
{
	struct effect e = { .kind = EFFECT_KEY_REMOVE,
			    .key = key.ptr,
			    .key_len = (uint32_t)key.len };
	struct buf payload = { 0 };
	char digits[NUM_I64_MAX];
	if (value == NULL) {
		(void)commands_of_effect(&e, out);
		return;
	}
	e.expire_ms = entry_expire(value);
	if (entry_type(value) == TYPE_STRING) {
		e.kind = EFFECT_STRING_SET;
		e.value = entry_string(value, digits, &e.value_len);
		(void)commands_of_effect(&e, out);
		return;
	}
	rdb_payload_write(&payload, value);
	e.value = (const uint8_t *)payload.data;
	e.value_len = payload.len;
	put(out, &e, "RESTORE %k %e %v REPLACE ABSTTL");
	buf_free(&payload);
}

bool commands_need_union(const struct entry *value)
{
	char digits[NUM_I64_MAX];
	struct slice bytes = { 0 };
	if (value == NULL || entry_type(value) != TYPE_STRING)
		return false;
	bytes.ptr = entry_string(value, digits, &bytes.len);
	return hyperloglog_use_of(bytes) == STRING_HLL;
}

/* A name that cannot be a hash tag is given a number with the same slot as its tag. */
struct buf commands_name_beside(struct slice key, const char *suffix)
{
	const uint16_t slot = key_slot(key.ptr, key.len);
	const bool has_tag = key_has_tag(key.ptr, key.len);
	struct buf name = { 0 };
	buf_append_str(&name, has_tag ? "" : "{");
	buf_append(&name, key.ptr, key.len);
	buf_printf(&name, "%s%s", has_tag ? "" : "}", suffix);
	if (key_slot(name.data, name.len) == slot)
		return name;
	for (unsigned tag = 0; key_slot(name.data, name.len) != slot; tag++) {
		buf_clear(&name);
		buf_printf(&name, "{%u}", tag);
	}
	buf_append(&name, key.ptr, key.len);
	buf_append_str(&name, suffix);
	return name;
}

void commands_of_union(struct slice key, const struct entry *value, struct buf *out)
{
	char digits[NUM_I64_MAX];
	struct buf source = commands_name_beside(key, TEMPORARY_SUFFIX);
	struct effect e = { .key = key.ptr,
			    .key_len = (uint32_t)key.len,
			    .member = (const uint8_t *)source.data,
			    .member_len = source.len,
			    .expire_ms = entry_expire(value) };
	e.value = entry_string(value, digits, &e.value_len);
	put(out, &e, "SET %m %v");
	put(out, &e, "PFMERGE %k %m");
	put(out, &e, "DEL %m");
	if (e.expire_ms != 0)
		put(out, &e, "PEXPIREAT %k %e");
	buf_free(&source);
}

bool commands_of_value_piece(struct slice key, const struct entry *value, struct rdb_cursor *at,
			     uint64_t bytes, struct buf *out)
{
	struct buf source = commands_name_beside(key, TEMPORARY_SUFFIX), piece = { 0 };
	struct effect e = { .key = key.ptr,
			    .key_len = (uint32_t)key.len,
			    .member = (const uint8_t *)source.data,
			    .member_len = source.len,
			    .offset = at->written,
			    .expire_ms = entry_expire(value) };
	const bool is_last = rdb_payload_write_piece(&piece, value, at, bytes);
	e.value = (const uint8_t *)piece.data;
	e.value_len = piece.len;
	if (is_last ||
	    filter_trim(e.value, e.value_len) > 0) { /* SETRANGE fills a gap with zeros */
		put(out, &e, e.offset == 0 ? "SET %m %v" : "SETRANGE %m %o %v");
		put(out, &e, "EXPIRE %m " TEMPORARY_SECONDS);
	}
	if (is_last) {
		put(out, &e, "EVAL " RESTORE_SCRIPT " 2 %k %m %e");
		put(out, &e, "DEL %m"); /* a script that lacks memory is rolled back */
	}
	buf_free(&piece);
	buf_free(&source);
	return is_last;
}
