/* What handlers share. A process runs one command at a time. */
#include <errno.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "bulkhead/base/num.h"
#include "bulkhead/base/scratch.h"
#include "bulkhead/base/spill.h"
#include "bulkhead/command/copies.h"
#include "bulkhead/command/transaction.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/gate.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/value.h"
#include "exec/exec-local.h"
#include "exec/exec.h"
#include "types/hash/store/hash.h"

enum {
	ERROR_TEXT_MAX = 1024,
	KEY_COPIES = 2,
	ELEMENT_OVERHEAD_MAX = 128,  /* of an element in any collection, tables included */
	STRING_GROW_SLACK = 2 << 20, /* spare room of a growing string, and rounding */
};

/* ---- errors ---- */

void exec_error(struct exec *x, const char *text)
{
	x->is_error = true;
	resp_write_error(x->reply, text);
}

void exec_errorf(struct exec *x, const char *fmt, ...)
{
	char text[ERROR_TEXT_MAX];
	va_list ap;
	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	exec_error(x, text);
}

void exec_abort(struct exec *x, const char *text)
{
	x->is_aborted = true;
	buf_clear(x->reply);
	exec_error(x, text);
}

const char *exec_log_refusal(const struct shardpage *page)
{
	static char text[256];
	uint32_t error = log_words_refusal(&page->log);
	if (__builtin_expect(error == 0, 1))
		return NULL;
	snprintf(text, sizeof(text), "MISCONF Errors writing to the AOF file: %s",
		 error == ETIME ? "another shard's WAL is not synced" : strerror((int)error));
	return text;
}

const char *exec_shortage(const struct shardpage *page, enum tx_shortage what)
{
	if (what == TX_SHORT_OF_LOG && gate_has(page, GATE_MERGING))
		return ERR_CATCHING_UP;
	if (what == TX_SHORT_OF_LOG) {
		/* A disk that hangs has told of no error yet. */
		const char *refusal = exec_log_refusal(page);
		return refusal ? refusal : ERR_LOG_FULL;
	}
	if (what == TX_SHORT_OF_FORMAT)
		return ERR_ELEMENT_TOO_LARGE;
	if (what == TX_SHORT_OF_MEMORY || what == TX_SHORT_OF_REPLY)
		return ERR_OOM_NODE;
	return what == TX_SHORT_OF_ARENA ? ERR_OOM_ARENA : ERR_TOO_MANY_CHANGES;
}

void exec_abort_short(struct exec *x, enum tx_shortage what)
{
	if (what == TX_SHORT_OF_MEMORY && (x->cmd->flags & CMD_PER_ELEMENT))
		exec_abort(x, ERR_OOM_UNDO);
	else if (what == TX_SHORT_OF_REPLY && (x->cmd->flags & CMD_FREES))
		exec_abort(x, ERR_OOM_REPLY);
	else
		exec_abort(x, exec_shortage(x->sh->page, what));
}

bool exec_lacked_memory(const struct exec *x)
{
	static const char error[] = "-" ERR_OOM_NODE;
	return x->is_error && x->reply->len >= sizeof(error) - 1 &&
	       memcmp(x->reply->data, error, sizeof(error) - 1) == 0;
}

/* ---- arguments ---- */

bool exec_arg_is(const struct arg *a, const char *word)
{
	for (uint32_t i = 0; i < a->len; i++) {
		unsigned char c = a->ptr[i];
		c = (unsigned char)(c >= 'A' && c <= 'Z' ? c + ('a' - 'A') : c);
		/* Ends at the word's terminator, unless the argument holds one there itself. */
		if (word[i] == '\0' || c != (unsigned char)word[i])
			return false;
	}
	return word[a->len] == '\0';
}

bool exec_i64(struct exec *x, uint32_t i, const char *error, int64_t *ret)
{
	char digits[NUM_I64_MAX];
	const struct arg *a = &x->argv[i];
	if (a->len < sizeof(digits)) {
		memcpy(digits, a->ptr, a->len);
		if (num_parse_i64(digits, a->len, ret))
			return true;
	}
	exec_error(x, error ? error : ERR_NOT_INT);
	return false;
}

bool exec_i64_within(struct exec *x, uint32_t i, int64_t min, int64_t max, const char *error,
		     int64_t *ret)
{
	int64_t v;
	if (!exec_i64(x, i, error, &v))
		return false;
	if (v < min || v > max) {
		exec_error(x, error);
		return false;
	}
	*ret = v;
	return true;
}

bool exec_int(struct exec *x, uint32_t i, const char *error, int *ret)
{
	int64_t v;
	if (!exec_i64(x, i, error, &v))
		return false;
	if (v < INT_MIN || v > INT_MAX) {
		if (error)
			exec_error(x, error);
		else
			exec_errorf(x, "ERR value is out of range, value must between %d and %d",
				    INT_MIN, INT_MAX);
		return false;
	}
	*ret = (int)v;
	return true;
}

bool exec_double(struct exec *x, uint32_t i, const char *error, double *ret)
{
	const struct arg *a = &x->argv[i];
	if (num_parse_double((const char *)a->ptr, a->len, ret))
		return true;
	exec_error(x, error ? error : ERR_NOT_FLOAT);
	return false;
}

bool exec_clip_range(int64_t count, int64_t *start, int64_t *end)
{
	if (*start < 0)
		*start = *start < -count ? 0 : *start + count;
	if (*end < 0)
		*end += count;
	if (*end >= count)
		*end = count - 1;
	return *start <= *end && *start < count;
}

bool exec_db(struct exec *x, uint32_t i, unsigned *ret)
{
	int db;
	if (!exec_int(x, i, NULL, &db))
		return false;
	if (db < 0 || db >= shard_databases(x->sh)) {
		exec_error(x, "ERR DB index is out of range");
		return false;
	}
	*ret = (unsigned)db;
	return true;
}

/* The argument as a key over a copy of its bytes. */
static void copy_key(const struct arg *a, struct key *ret)
{
	static struct scratch_buf copies[KEY_COPIES];
	static unsigned next;
	struct buf *copy = scratch_buffer(&copies[next]);
	next = (next + 1) % KEY_COPIES;
	buf_append(copy, a->ptr, a->len);
	key_init(ret, copy->data, copy->len);
}

void exec_key(struct exec *x, uint32_t i, struct key *ret)
{
	const struct arg *a = &x->argv[i];
	if (x->hashed != x->hashed_end && x->hashed->ptr == a->ptr && x->hashed->len == a->len)
		*ret = *x->hashed++;
	else if (x->cmd->flags & CMD_COPIES_ARGS)
		key_init(ret, a->ptr, a->len);
	else
		copy_key(a, ret);
	unsigned shard = partition_shard(ret->partition, x->shards);
	if (shard == x->sh->index || (x->home && (x->home->shards >> shard & 1)))
		return;
	if (x->assumed_end == 0)
		x->is_foreign = true;
	else if (i >= x->assumed_end)
		x->needs_all = true;
}

/* ---- keys ---- */

bool exec_is_own(const struct exec *x, const struct key *k)
{
	return partition_shard(k->partition, x->shards) == x->sh->index;
}

static bool has_expired_part(const struct entry *e, uint64_t now_ms)
{
	const uint64_t field_ms = (e->flags & ENTRY_FIELD_TTL) ? hash_first_expiry(e) : 0;
	return entry_is_expired(e, now_ms) || (field_ms != 0 && field_ms <= now_ms);
}

/* Not deferred: a later lookup would then move the entry under its reader. */
static bool expire_foreign(struct exec *x, const struct key *k)
{
	const struct arg argv[] = { arg_of_text("shard_expire"), exec_key_arg(k) };
	struct buf reply = { 0 };
	bool is_done = exec_ship(x, k, COMMAND_shard_expire, 2, argv, &reply);
	buf_free(&reply);
	return is_done;
}

/* Returns true if x has another shard remove what it finds expired there. DEL, MGET and the like
 * do, so that they treat all their keys alike. */
static bool removes_foreign(const struct exec *x)
{
	return x->sh->removes_expired || (x->cmd->where == RUN_SPLIT && !x->sh->keeps_expired);
}

/* Of another shard. What has expired there is not there, but its own shard will remove it. */
static struct entry *find_foreign(struct exec *x, const struct key *k)
{
	unsigned shard = partition_shard(k->partition, x->shards);
	if (!x->home || !(x->home->shards >> shard & 1))
		return NULL;
	if (x->home->is_behind && x->home->is_pending(k))
		exec_run_put_off(x);
	if (x->is_aborted)
		return NULL;
	struct entry *e = keyspace_find(&x->home->peers[shard], x->db, k);
	uint64_t now_ms = shard_expiry_ms(x->sh);
	if (e && has_expired_part(e, now_ms) && removes_foreign(x))
		e = expire_foreign(x, k) ? keyspace_find(&x->home->peers[shard], x->db, k) : NULL;
	if (!e || entry_is_expired(e, now_ms))
		return NULL;
	return (e->flags & ENTRY_FIELD_TTL) && hash_count(e, now_ms) == 0 ? NULL : e;
}

static struct entry *read_foreign(struct exec *x, const struct key *k)
{
	struct entry *e = find_foreign(x, k);
	struct shard_stats *stats = &x->sh->page->stats;
	*(e ? &stats->keyspace_hits : &stats->keyspace_misses) += 1;
	if (!e)
		exec_notify(x, k, NOTIFY_MISS, "keymiss");
	return e;
}

/* A key that the command table does not name is left to the worker. */
static struct entry *find_copy(struct exec *x, const struct key *k)
{
	for (const struct exec_copy *c = x->copies; c < x->copies + x->copy_count; c++) {
		if (c->key->hash == k->hash && c->key->len == k->len &&
		    memcmp(c->key->ptr, k->ptr, k->len) == 0)
			return c->entry;
	}
	x->is_error = true;
	return NULL;
}

struct entry *exec_lookup(struct exec *x, const struct key *k)
{
	if (x->copy_count > 0)
		return find_copy(x, k);
	if (!exec_is_own(x, k))
		return read_foreign(x, k);
	return mut_lookup_read(x->sh, x->db, k, !x->no_touch);
}

struct entry *exec_peek(struct exec *x, const struct key *k)
{
	if (x->copy_count > 0)
		return find_copy(x, k);
	if (!exec_is_own(x, k))
		return read_foreign(x, k);
	return mut_lookup_read(x->sh, x->db, k, false);
}

struct entry *exec_lookup_write(struct exec *x, const struct key *k)
{
	if (!exec_is_own(x, k))
		return find_foreign(x, k);
	return mut_lookup_write(x->sh, x->db, k);
}

/* The keys that the running walk has skipped: each a uint32_t length and the name. */
static struct buf skipped;

bool exec_walk_skips(const struct exec *x, const struct entry *e)
{
	if (!entry_is_expired(e, shard_expiry_ms(x->sh)))
		return false;
	if (x->sh->removes_expired) {
		uint32_t len;
		const uint8_t *name = entry_key(e, &len);
		buf_append(&skipped, &len, sizeof(len));
		buf_append(&skipped, name, len);
	}
	return true;
}

void exec_walk_end(struct exec *x)
{
	const size_t end = skipped.len;
	skipped.len = 0; /* a removal may leave by longjmp() */
	for (size_t at = 0; at < end && !x->is_aborted;) {
		struct key k;
		uint32_t len;
		memcpy(&len, skipped.data + at, sizeof(len));
		key_init(&k, skipped.data + at + sizeof(len), len);
		(void)exec_lookup_write(x, &k);
		at += sizeof(len) + len;
	}
	buf_free(&skipped);
}

/* ---- other shards ---- */

struct arg exec_key_arg(const struct key *k)
{
	return (struct arg){ k->ptr, k->len };
}

/* The error reply in `b`, from `at` on, becomes the command's own. */
static void abort_with(struct exec *x, struct buf *b, size_t at)
{
	char text[ERROR_TEXT_MAX]; /* for `b` may be the reply */
	size_t len = b->len - at;
	while (len > 0 && (b->data[at + len - 1] == '\r' || b->data[at + len - 1] == '\n'))
		len--;
	if (len > 1 && b->data[at] == '-')
		snprintf(text, sizeof(text), "%.*s", (int)len - 1, b->data + at + 1);
	else
		snprintf(text, sizeof(text),
			 "ERR another shard failed to execute its part of the command");
	exec_abort(x, text);
}

void exec_run_put_off(struct exec *x)
{
	struct buf error = { 0 };
	enum exec_shipping r = x->home->catch_up(x, &error);
	if (r == EXEC_SHIP_ERROR)
		abort_with(x, &error, 0);
	else if (r != EXEC_SHIPPED)
		exec_abort(x, "TRYAGAIN another shard was lost");
	buf_free(&error);
}

bool exec_ship(struct exec *x, const struct key *k, uint16_t command, uint32_t argc,
	       const struct arg *argv, struct buf *reply)
{
	static struct buf dropped;
	unsigned shard = partition_shard(k->partition, x->shards);
	if (!x->home || !(x->home->shards >> shard & 1)) {
		exec_abort(x, "ERR key on a non-participating shard"); /* x->is_foreign tells why */
		return false;
	}
	/* The events of a deferred part would follow those that the handler raises next. */
	if (!reply && x->home->put_off && !remote_may_have_events(x) &&
	    x->home->put_off(x, shard, &command_table[command], argc, argv))
		return !x->is_aborted;
	exec_catch_up(x);
	if (x->is_aborted)
		return false;
	buf_clear(&dropped);
	struct buf *b = reply ? reply : &dropped;
	size_t at = b->len;
	switch (x->home->ship(x, shard, &command_table[command], argc, argv, b, false)) {
	case EXEC_SHIPPED:
		break;
	case EXEC_SHIP_ERROR:
		abort_with(x, b, at);
		break;
	case EXEC_SHIP_NO_ROOM:
		exec_abort(x, ERR_OOM_NODE);
		break;
	case EXEC_SHIP_LOST:
		exec_abort(x, "TRYAGAIN another shard was lost");
		break;
	}
	buf_free(&dropped);
	return !x->is_aborted;
}

uint64_t exec_value_bytes(const struct exec *x, const struct entry *e, uint64_t samples)
{
	if (x->copy_count > 0)
		return 0; /* a copy is too small to need a reservation */
	uint64_t shard = arena_shard_of(e);
	bool is_peers = x->home && shard < BH_SHARDS_MAX && shard != x->sh->index &&
			(x->home->shards >> shard & 1);
	return value_bytes(is_peers ? &x->home->peers[shard] : x->sh, e, samples);
}

/* ---- strings ---- */

bool exec_is_type(struct exec *x, const struct entry *e, enum value_type type)
{
	if (!e || entry_type(e) == type)
		return true;
	exec_error(x, ERR_WRONGTYPE);
	return false;
}

bool exec_is_string(struct exec *x, const struct entry *e)
{
	return exec_is_type(x, e, TYPE_STRING);
}

bool exec_may_store(struct exec *x, uint64_t bytes, uint64_t elements)
{
	const uint64_t each = ELEMENT_OVERHEAD_MAX;
	const char *error = NULL;
	if (!memory_allows(x->sh, bytes + elements * each))
		error = ERR_OOM_NODE;
	else if (!arena_has_room(x->sh, bytes + elements * each))
		error = ERR_OOM_ARENA;
	if (error)
		exec_abort(x, error);
	return error == NULL;
}

uint64_t exec_string_max(const struct exec *x)
{
	return x->sh->string_bytes_max ? x->sh->string_bytes_max : STRING_BYTES_MAX;
}

bool exec_may_hold_string(struct exec *x, uint64_t len)
{
	/* Growing may need a second block for the whole value while the first is still there; the
	 * worker has only made sure of room for the bytes of the request. */
	if (!memory_allows(x->sh, len))
		exec_error(x, ERR_OOM_NODE);
	else if (!arena_has_room_for_block(x->sh, len + STRING_GROW_SLACK))
		exec_error(x, ERR_OOM_ARENA);
	else
		return true;
	return false;
}

/* Like exec_may_reply(), but leaves the reply's contents as they are.
 * The reply of a removal may be built in the spill file. Then only its block in the arena takes
 * memory, and the removed elements make room for any copy in the proxy. */
static bool exec_reserve_reply(struct exec *x, uint64_t len)
{
	if (memory_allows_reply(x->sh, x->reply, len))
		return true;
	return (exec_flags(x) & CMD_FREES) && len <= BUF_SIZE_MAX && memory_allows(x->sh, len) &&
	       spill_reserve(x->reply, len) && memory_allows(x->sh, x->reply->len + len);
}

bool exec_may_abort_at_reply(const struct exec *x)
{
	return x->sh->tx.refuge != NULL && !x->is_part && x->home == NULL;
}

/* A job that is larger than the free memory would block its queue for ever. So the reply may take
 * the memory of the element that it replaces, and blob_put() finds out whether that is enough. */
bool exec_reserve_element(struct exec *x, uint64_t len)
{
	return exec_reserve_reply(x, len) ||
	       ((exec_flags(x) & CMD_FREES) && x->reply->len < MEMORY_LONG_REPLY_BYTES &&
		len <= BUF_SIZE_MAX && exec_may_abort_at_reply(x) && spill_reserve(x->reply, len));
}

bool exec_may_reply_element(struct exec *x, uint64_t len)
{
	return exec_reserve_element(x, len) || exec_may_reply(x, len);
}

bool exec_may_reply(struct exec *x, uint64_t len)
{
	if (exec_reserve_reply(x, len))
		return true;
	buf_clear(x->reply);
	exec_error(x, (x->cmd->flags & CMD_FREES) ? ERR_OOM_REPLY : ERR_OOM_NODE);
	return false;
}

bool exec_reply_string(struct exec *x, const struct entry *e)
{
	char digits[NUM_I64_MAX];
	uint64_t len;
	if (!e) {
		resp_write_nil(x->reply, x->resp);
		return true;
	}
	const uint8_t *bytes = entry_string(e, digits, &len);
	if (!exec_may_reply_element(x, len))
		return false;
	resp_write_bulk(x->reply, bytes, len);
	return true;
}

/* ---- expiry ---- */

bool exec_expiry(int64_t value, bool in_seconds, int64_t base_ms, int64_t *ret_ms)
{
	int64_t ms;
	if (__builtin_mul_overflow(value, in_seconds ? 1000 : 1, &ms) ||
	    __builtin_add_overflow(ms, base_ms, &ms))
		return false;
	*ret_ms = ms;
	return true;
}

void exec_error_expiry(struct exec *x)
{
	exec_errorf(x, "ERR invalid expire time in '%s' command", x->cmd->name);
}
