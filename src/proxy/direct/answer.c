/* Builds replies from entries that were read directly. Most reads run their usual handler on copies
 * of small values. The most frequent ones have a function here, which also finds an element in a
 * value of any size. tests/integration/test_direct_reads.py compares all with the worker's. */
#include "direct/direct.h"

#include "bulkhead/command/copies.h"
#include "bulkhead/resp/writer.h"
#include "types/json/store/reader_json.h"

enum { BULK_FRAME_BYTES = 32 }; /* at most, around a string's bytes */

typedef bool (*element_fn)(const struct answer *a, const struct read_collection *c,
			   const struct arg *name);

static bool write_int(const struct answer *a, int64_t value)
{
	resp_write_int(a->out, value);
	return true;
}

static bool append_pieces(const struct answer *a, const struct read_text *t)
{
	struct read_text piece;
	for (uint64_t at = 0; at < t->len; at += piece.len) {
		uint64_t left = t->len - at;
		if (a->out->len + left > ANSWER_SHORT_BYTES && !a->may_copy(a, left))
			return false;
		buf_reserve(a->out, left + 2);
		piece.bytes = t->bytes + at;
		piece.len = left < READ_VALUE_MAX ? left : READ_VALUE_MAX;
		if (!arena_read_append(&piece, a->out))
			return false;
	}
	return true;
}

/* Writes the text, or nil if it is absent. */
static inline bool write_text(const struct answer *a, enum read_result result,
			      const struct read_text *t)
{
	if (result != READ_FOUND) {
		resp_write_nil(a->out, a->resp);
		return result == READ_ABSENT;
	}
	resp_write_bulk_head(a->out, t->len);
	if (!(t->len <= READ_VALUE_MAX && a->out->len + t->len <= ANSWER_SHORT_BYTES
		      ? arena_read_append(t, a->out)
		      : append_pieces(a, t)))
		return false;
	buf_append(a->out, "\r\n", 2);
	return true;
}

/* ---- keys and strings ---- */

static enum read_result find_string(const struct read_entry *e, struct read_text *ret)
{
	if (!e)
		return READ_ABSENT;
	return arena_read_text(e, ret) ? READ_FOUND : READ_ASK;
}

static bool answer_get(const struct answer *a)
{
	struct read_text text;
	return write_text(a, find_string(a->entries[0], &text), &text);
}

/* For MGET, a key of another type is absent. */
static enum read_result find_mget_string(const struct answer *a, uint32_t i, struct read_text *ret)
{
	const struct read_entry *e = a->entries[i];
	return find_string(e && e->type == TYPE_STRING ? e : NULL, ret);
}

/* Asks for the strings from key `i` on together, so that none is copied in vain, or moved. */
static bool reserve_mget_strings(const struct answer *a, uint32_t i)
{
	uint64_t bytes = 0;
	for (uint64_t len; i + 1 < a->argc; i++)
		bytes += BULK_FRAME_BYTES +
			 (a->entries[i] && arena_read_length(a->entries[i], &len) ? len : 0);
	if (!a->may_copy(a, bytes))
		return false;
	buf_reserve(a->out, bytes);
	return true;
}

static bool answer_mget(const struct answer *a)
{
	bool is_reserved = false;
	resp_write_array_head(a->out, a->argc - 1);
	for (uint32_t i = 0; i + 1 < a->argc; i++) {
		struct read_text text;
		enum read_result result = find_mget_string(a, i, &text);
		if (!is_reserved && result == READ_FOUND &&
		    a->out->len + text.len > ANSWER_SHORT_BYTES) {
			if (!reserve_mget_strings(a, i))
				return false;
			is_reserved = true;
		}
		if (!write_text(a, result, &text))
			return false;
	}
	return true;
}

static bool answer_strlen(const struct answer *a)
{
	uint64_t len = 0;
	return (!a->entries[0] || arena_read_length(a->entries[0], &len)) &&
	       write_int(a, (int64_t)len);
}

static bool answer_exists(const struct answer *a)
{
	int64_t found = 0;
	for (uint32_t i = 0; i + 1 < a->argc; i++)
		found += a->entries[i] != NULL;
	return write_int(a, found);
}

static bool answer_type(const struct answer *a)
{
	resp_write_simple(a->out, a->entries[0] ? value_type_name(a->entries[0]->type) : "none");
	return true;
}

static bool write_ttl(const struct answer *a, uint64_t unit_ms)
{
	const struct read_entry *e = a->entries[0];
	if (!e || e->expire_ms == 0)
		return write_int(a, e ? -1 : -2);
	/* With an older time than the worker's, the result could exceed the TTL that was set. */
	proxy_read_clocks();
	return e->expire_ms > proxy.now_ms &&
	       write_int(a, (int64_t)((e->expire_ms - proxy.now_ms + unit_ms / 2) / unit_ms));
}

static bool answer_ttl(const struct answer *a)
{
	return write_ttl(a, 1000);
}

static bool answer_pttl(const struct answer *a)
{
	return write_ttl(a, 1);
}

/* ---- collections ---- */

static bool write_count(const struct answer *a, enum value_type type)
{
	const struct read_entry *e = a->entries[0];
	uint64_t count = 0;
	return (!e || (e->type == type && arena_read_count(e, &count))) &&
	       write_int(a, (int64_t)count);
}

static bool answer_llen(const struct answer *a)
{
	return write_count(a, TYPE_LIST);
}

static bool answer_hlen(const struct answer *a)
{
	return write_count(a, TYPE_HASH);
}

static bool answer_scard(const struct answer *a)
{
	return write_count(a, TYPE_SET);
}

static bool answer_zcard(const struct answer *a)
{
	return write_count(a, TYPE_ZSET);
}

/* Calls `write` for each argument after the key, with NULL if the key is absent. */
static bool write_elements(const struct answer *a, enum value_type type, element_fn write)
{
	const struct read_entry *e = a->entries[0];
	struct read_collection c;
	if (e && (e->type != type || !arena_read_open(e, &c)))
		return false;
	for (uint32_t i = 2; i < a->argc; i++) {
		if (!write(a, e ? &c : NULL, &a->argv[i]))
			return false;
	}
	return true;
}

static enum read_result find_field(const struct read_collection *c, const struct arg *name,
				   struct read_text *ret)
{
	return c ? arena_read_field(c, name->ptr, name->len, ret) : READ_ABSENT;
}

static bool write_field(const struct answer *a, const struct read_collection *c,
			const struct arg *name)
{
	struct read_text value;
	return write_text(a, find_field(c, name, &value), &value);
}

static bool write_has_field(const struct answer *a, const struct read_collection *c,
			    const struct arg *name)
{
	struct read_text value;
	enum read_result result = find_field(c, name, &value);
	return result != READ_ASK && write_int(a, result == READ_FOUND);
}

static bool write_has_member(const struct answer *a, const struct read_collection *c,
			     const struct arg *name)
{
	enum read_result result = c ? arena_read_member(c, name->ptr, name->len) : READ_ABSENT;
	return result != READ_ASK && write_int(a, result == READ_FOUND);
}

static bool write_score(const struct answer *a, const struct read_collection *c,
			const struct arg *name)
{
	double score = 0;
	enum read_result result =
		c ? arena_read_score(c, name->ptr, name->len, &score) : READ_ABSENT;
	if (result == READ_FOUND)
		resp_write_double(a->out, a->resp, score);
	else
		resp_write_nil(a->out, a->resp);
	return result != READ_ASK;
}

static bool answer_hget(const struct answer *a)
{
	return write_elements(a, TYPE_HASH, write_field);
}

static bool answer_hmget(const struct answer *a)
{
	resp_write_array_head(a->out, a->argc - 2);
	return answer_hget(a);
}

static bool answer_hexists(const struct answer *a)
{
	return write_elements(a, TYPE_HASH, write_has_field);
}

static bool answer_sismember(const struct answer *a)
{
	return write_elements(a, TYPE_SET, write_has_member);
}

static bool answer_smismember(const struct answer *a)
{
	resp_write_array_head(a->out, a->argc - 2);
	return answer_sismember(a);
}

static bool answer_zscore(const struct answer *a)
{
	return write_elements(a, TYPE_ZSET, write_score);
}

static bool answer_zmscore(const struct answer *a)
{
	resp_write_array_head(a->out, a->argc - 2);
	return answer_zscore(a);
}

/* ---- JSON ---- */

/* Serves only the root of a small document. The path "$" puts it into an array. */
static bool answer_json_get(const struct answer *a)
{
	const int path = a->argc == 2                          ? '.'
			 : a->argc == 3 && a->argv[2].len == 1 ? a->argv[2].ptr[0]
							       : 0;
	struct read_text text;
	if (path != '.' && path != '$')
		return false;
	if (!a->entries[0])
		return write_text(a, READ_ABSENT, NULL);
	if (!json_direct_text(a->entries[0], &text))
		return false;
	if (path == '.')
		return write_text(a, READ_FOUND, &text);
	resp_write_bulk_head(a->out, text.len + 2);
	buf_append(a->out, "[", 1);
	if (!append_pieces(a, &text))
		return false;
	buf_append(a->out, "]\r\n", 3);
	return true;
}

/* ---- any other read ---- */

static bool answer_by_handler(const struct answer *a)
{
	static struct read_copies room;
	static struct buf reply;
	struct exec_copy copies[KEYED_KEYS_MAX];
	room.used = 0;
	for (uint32_t i = 0; i < a->call->key_count; i++) {
		const struct read_entry *e = a->entries[i];
		copies[i].key = &a->call->keys[i].key;
		copies[i].entry = e ? arena_read_copy(e, &room) : NULL;
		if (e && !copies[i].entry)
			return false;
	}
	struct exec x = { .cmd = a->call->cmd,
			  .argv = a->argv,
			  .argc = a->argc,
			  .resp = a->resp,
			  .reply = &reply,
			  .copies = copies,
			  .copy_count = a->call->key_count };
	buf_clear(&reply);
	if (!exec_on_copies(&x, proxy.now_ms, proxy.settings.proto_max_bulk_len) ||
	    a->out->len + reply.len > ANSWER_SHORT_BYTES)
		return false;
	buf_append(a->out, reply.data, reply.len);
	return true;
}

/* A read with CMD_DIRECT that has no row here is answered by its handler, and is an access. */
static const struct answer_kind kinds[COMMAND__COUNT] = {
	[COMMAND_exists] = { answer_exists, .is_access = false },
	[COMMAND_get] = { answer_get, .is_access = true },
	[COMMAND_hexists] = { answer_hexists, .is_access = true },
	[COMMAND_hget] = { answer_hget, .is_access = true },
	[COMMAND_hlen] = { answer_hlen, .is_access = true },
	[COMMAND_hmget] = { answer_hmget, .is_access = true },
	[COMMAND_json_get] = { answer_json_get, .is_access = true },
	[COMMAND_lindex] = { range_lindex, .is_access = true },
	[COMMAND_llen] = { answer_llen, .is_access = true },
	[COMMAND_lrange] = { range_lrange, .is_access = true },
	[COMMAND_mget] = { answer_mget, .is_access = true },
	[COMMAND_pttl] = { answer_pttl, .is_access = false },
	[COMMAND_scard] = { answer_scard, .is_access = true },
	[COMMAND_sismember] = { answer_sismember, .is_access = true },
	[COMMAND_smismember] = { answer_smismember, .is_access = true },
	[COMMAND_strlen] = { answer_strlen, .is_access = true },
	[COMMAND_ttl] = { answer_ttl, .is_access = false },
	[COMMAND_type] = { answer_type, .is_access = false },
	[COMMAND_zcard] = { answer_zcard, .is_access = true },
	[COMMAND_zcount] = { range_zcount, .is_access = true },
	[COMMAND_zmscore] = { answer_zmscore, .is_access = true },
	[COMMAND_zrange] = { range_zrange, .is_access = true },
	[COMMAND_zrangebyscore] = { range_zrangebyscore, .is_access = true },
	[COMMAND_zrank] = { range_zrank, .is_access = true },
	[COMMAND_zrevrange] = { range_zrevrange, .is_access = true },
	[COMMAND_zrevrangebyscore] = { range_zrevrangebyscore, .is_access = true },
	[COMMAND_zrevrank] = { range_zrevrank, .is_access = true },
	[COMMAND_zscore] = { answer_zscore, .is_access = true },
};

const struct answer_kind *answer_kind_of(const struct command *cmd)
{
	static const struct answer_kind by_handler = { answer_by_handler, true, true };
	if (kinds[cmd->id].write)
		return &kinds[cmd->id];
	return (cmd->flags & CMD_DIRECT) && (cmd->flags & CMD_READONLY) ? &by_handler : NULL;
}
