/* DEBUG subcommands that run in shards: digests, and damage on purpose for tests. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/resp/writer.h"
#include "exec/exec-local.h"
#include "exec/exec.h"

enum { NUMBER_TEXT_MAX = 64 };

/* An argument as a terminated text; cut if it is longer. */
static void read_text(const struct arg *a, char text[NUMBER_TEXT_MAX])
{
	size_t len = a->len < NUMBER_TEXT_MAX ? a->len : NUMBER_TEXT_MAX - 1;
	memcpy(text, a->ptr, len);
	text[len] = '\0';
}

/* ---- digests ---- */

static void write_digest(struct buf *out, const uint8_t digest[KEYSPACE_DIGEST_BYTES])
{
	char text[2 * KEYSPACE_DIGEST_BYTES + 1];
	num_format_hex(text, digest, KEYSPACE_DIGEST_BYTES);
	resp_write_simple(out, text);
}

void run_debug_digest(struct exec *x)
{
	uint8_t digest[KEYSPACE_DIGEST_BYTES];
	keyspace_digest(x->sh, KEYSPACE_ALL_DBS, digest);
	write_digest(x->reply, digest);
}

void run_debug_digest_value(struct exec *x)
{
	resp_write_array_head(x->reply, x->argc - 2);
	for (uint32_t i = 2; i < x->argc; i++) {
		struct key k;
		uint8_t digest[KEYSPACE_DIGEST_BYTES] = { 0 };
		exec_key(x, i, &k);
		struct entry *e = exec_peek(x, &k);
		if (e)
			keyspace_digest_entry(e, digest);
		write_digest(x->reply, digest);
	}
}

/* ---- test data ---- */

/* Each shard creates its keys in one transaction, which must end before it counts as stalled. */
enum { POPULATE_KEYS_MAX = 10000000, POPULATE_PREFIX_MAX = 1024 };

/* "value:<number>", truncated or padded with zero bytes to `size` unless that is 0. */
static void format_value(struct buf *value, int64_t number, size_t size)
{
	buf_clear(value);
	buf_printf(value, "value:%lld", (long long)number);
	if (size > value->len) {
		buf_reserve(value, size - value->len);
		memset(value->data + value->len, 0, size - value->len);
	}
	if (size > 0)
		value->len = size;
}

static void populate(struct exec *x, int64_t count, const struct arg *prefix, size_t size)
{
	char name[POPULATE_PREFIX_MAX + 1 + NUM_I64_MAX];
	struct buf value = { 0 };
	memcpy(name, prefix->ptr, prefix->len);
	name[prefix->len] = ':';
	for (int64_t i = 0; i < count; i++) {
		struct key k;
		size_t len = prefix->len + 1 + num_format_i64(name + prefix->len + 1, i);
		key_init(&k, name, (uint32_t)len);
		if (!exec_is_own(x, &k) || exec_lookup_write(x, &k))
			continue;
		if (!exec_may_store(x, len + size, 1))
			break;
		format_value(&value, i, size);
		(void)mut_string_set(x->sh, x->db, &k, NULL, value.data, value.len, TTL_NONE);
	}
	buf_free(&value);
	if (!x->is_aborted)
		resp_write_ok(x->reply);
}

void run_debug_populate(struct exec *x)
{
	static const char negative[] = "ERR value is out of range, must be positive";
	const struct arg prefix = x->argc > 3 ? x->argv[3] : arg_of_text("key");
	int64_t count, size = 0;
	if (!exec_i64_within(x, 2, 0, INT64_MAX, negative, &count) ||
	    (x->argc > 4 && !exec_i64_within(x, 4, 0, INT64_MAX, negative, &size)))
		return;
	if (x->argc > 5)
		exec_error(x, ERR_SYNTAX);
	else if (count > POPULATE_KEYS_MAX)
		exec_errorf(x, "ERR count must be at most %d", POPULATE_KEYS_MAX);
	else if (prefix.len > POPULATE_PREFIX_MAX)
		exec_errorf(x, "ERR prefix must be at most %d bytes", POPULATE_PREFIX_MAX);
	else if ((uint64_t)size > exec_string_max(x))
		exec_error(x, "ERR size must be at most proto-max-bulk-len");
	else
		populate(x, count, &prefix, (size_t)size);
}

/* ---- behaviour ---- */

void run_debug_sleep(struct exec *x)
{
	enum { SECONDS_MAX = 86400 };
	char text[NUMBER_TEXT_MAX];
	read_text(&x->argv[2], text);
	double seconds = strtod(text, NULL);
	/* Not above and below the bounds, rather than between them, so that NaN is no sleep. */
	if (!(seconds > 0))
		seconds = 0;
	if (seconds > SECONDS_MAX)
		seconds = SECONDS_MAX;
	struct timespec t = { .tv_sec = (time_t)seconds };
	t.tv_nsec = (long)((seconds - (double)t.tv_sec) * 1e9);
	while (nanosleep(&t, &t) != 0 && errno == EINTR)
		continue;
	resp_write_ok(x->reply);
}

void run_debug_set_active_expire(struct exec *x)
{
	char text[NUMBER_TEXT_MAX];
	read_text(&x->argv[2], text);
	x->sh->expire_is_off = strtol(text, NULL, 10) == 0;
	resp_write_ok(x->reply);
}

void run_debug_set_disable_deny_scripts(struct exec *x)
{
	char text[NUMBER_TEXT_MAX];
	read_text(&x->argv[2], text);
	x->sh->scripts_run_all = strtol(text, NULL, 10) != 0;
	resp_write_ok(x->reply);
}

void run_debug_quicklist_packed_threshold(struct exec *x)
{
	const uint64_t max = (1ull << 32) - (1ull << 20);
	char text[NUMBER_TEXT_MAX];
	uint64_t bytes;
	read_text(&x->argv[2], text);
	if (!num_parse_memory(text, &bytes) || bytes > max) {
		exec_error(x, "ERR argument must be a memory value bigger than 1 and smaller than "
			      "4gb");
		return;
	}
	x->sh->list_large_bytes = bytes;
	resp_write_ok(x->reply);
}

/* What tests need to see a command refused that changes too much: 1.5 GiB take long. */
void run_debug_undo_bytes(struct exec *x)
{
	char text[NUMBER_TEXT_MAX];
	uint64_t bytes;
	read_text(&x->argv[2], text);
	if (!num_parse_memory(text, &bytes) || bytes > SHARDPAGE_UNDO_BYTES) {
		exec_error(x, "ERR argument must be a memory value of at most 1.5gb");
		return;
	}
	x->sh->undo_bytes_max = bytes;
	resp_write_ok(x->reply);
}

/* Lets tests cause a state sync with a single write. */
void run_debug_delta_bytes(struct exec *x)
{
	char text[NUMBER_TEXT_MAX];
	read_text(&x->argv[2], text);
	if (num_parse_memory(text, &x->sh->recording.delta_bytes_max))
		resp_write_ok(x->reply);
	else
		exec_error(x, "ERR argument must be a memory value");
}

/* ---- ends ---- */

/* True if this shard shall suffer: DEBUG SEGFAULT [shard], all shards without an argument. */
static bool is_meant(struct exec *x)
{
	int64_t shard;
	if (x->argc == 2)
		return true;
	if (x->argc > 3) {
		exec_error(x, ERR_SYNTAX);
		return false;
	}
	if (!exec_i64(x, 2, NULL, &shard))
		return false;
	if (shard < 0 || shard >= x->shards) {
		exec_error(x, "ERR no such shard");
		return false;
	}
	if (shard != x->sh->index) {
		resp_write_ok(x->reply);
		return false;
	}
	return true;
}

void run_debug_segfault(struct exec *x)
{
	/* The first page is never mapped; volatile, because a compiler may assume this away. */
	static volatile uintptr_t nowhere = 1;
	if (is_meant(x))
		*(volatile char *)nowhere = 'x';
}

void run_debug_panic(struct exec *x)
{
	if (is_meant(x))
		panic("DEBUG PANIC by client %llu", (unsigned long long)x->client_id);
}

void run_debug_oom(struct exec *x)
{
	/* More than any machine has, less than what the allocator refuses to consider. */
	static volatile size_t bytes = PTRDIFF_MAX / 2;
	if (is_meant(x))
		mem_free(mem_alloc(bytes));
}
