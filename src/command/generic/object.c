/* Commands that show how a value is stored: OBJECT, MEMORY USAGE, DEBUG OBJECT. None counts as
 * use. */
#include "bulkhead/rdb/rdb.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/value.h"
#include "exec/exec-local.h"
#include "exec/exec.h"
#include "types/list/store/list.h"

#define POLICY_HINT \
	"Please note that when switching between policies at runtime LRU and LFU data will take " \
	"some time to adjust."

/* What an entry takes in the table that finds it: a pointer, a tag, its part of unused places. */
enum { TABLE_SHARE_BYTES = 12 };
/* Elements of a collection that MEMORY USAGE looks at, as in Redis. */
enum { SAMPLES_DEFAULT = 5 };

/* The key at argument 2; answers nil if there is none. */
static struct entry *subject(struct exec *x)
{
	struct key k;
	exec_key(x, 2, &k);
	struct entry *e = exec_peek(x, &k);
	if (!e)
		resp_write_nil(x->reply, x->resp);
	return e;
}

void run_object_encoding(struct exec *x)
{
	struct entry *e = subject(x);
	if (e)
		resp_write_bulk_str(x->reply, value_encoding_name(entry_encoding(e)));
}

void run_object_refcount(struct exec *x)
{
	/* Values are never shared. */
	if (subject(x))
		resp_write_int(x->reply, 1);
}

void run_object_idletime(struct exec *x)
{
	struct entry *e = subject(x);
	if (e && evict_policy_is_lfu(x->sh->policy))
		exec_error(x, "ERR An LFU maxmemory policy is selected, idle time not "
			      "tracked. " POLICY_HINT);
	else if (e)
		resp_write_int(x->reply, (int64_t)(entry_idle_ms(x->sh, e) / 1000));
}

void run_object_freq(struct exec *x)
{
	struct entry *e = subject(x);
	if (e && !evict_policy_is_lfu(x->sh->policy))
		exec_error(x, "ERR An LFU maxmemory policy is not selected, access frequency not "
			      "tracked. " POLICY_HINT);
	else if (e)
		resp_write_int(x->reply, entry_lfu(x->sh, e));
}

/* ---- MEMORY USAGE ---- */

static bool read_samples(struct exec *x, int64_t *ret)
{
	for (uint32_t i = 3; i < x->argc; i += 2) {
		int64_t samples = -1;
		bool has_value = exec_arg_is(&x->argv[i], "samples") && i + 1 < x->argc;
		if (has_value && !exec_i64(x, i + 1, NULL, &samples))
			return false;
		if (samples < 0) {
			exec_error(x, ERR_SYNTAX);
			return false;
		}
		*ret = samples;
	}
	return true;
}

void run_memory_usage(struct exec *x)
{
	int64_t samples = SAMPLES_DEFAULT;
	if (!read_samples(x, &samples))
		return;
	struct entry *e = subject(x);
	if (!e)
		return;
	uint64_t bytes = arena_usable(x->sh, e) + TABLE_SHARE_BYTES;
	if (e->flags & ENTRY_TTL)
		bytes += TABLE_SHARE_BYTES;
	bytes += value_stored_bytes(x->sh, e, samples != 0 ? (uint64_t)samples : UINT64_MAX);
	resp_write_int(x->reply, (int64_t)bytes);
}

/* ---- DEBUG OBJECT ---- */

/* The nodes of a long list, under Redis' names. */
static void describe_quicklist(const struct exec *x, const struct entry *e, struct buf *text)
{
	struct list_place place;
	uint64_t nodes = 0, bytes = 0;
	bool goes_on = list_seek(e, 0, &place);
	for (; goes_on; goes_on = list_next_pack(&place)) {
		nodes++;
		bytes += pack_bytes(place.pack);
	}
	buf_printf(text,
		   " ql_nodes:%llu ql_avg_node:%.2f ql_listpack_max:%d ql_compressed:0 "
		   "ql_uncompressed_size:%llu",
		   (unsigned long long)nodes, (double)list_count(e) / (double)nodes,
		   (int)x->sh->limits.list_listpack_size, (unsigned long long)bytes);
}

void run_debug_object(struct exec *x)
{
	struct key k;
	struct buf rdb, text;
	exec_key(x, 2, &k);
	struct entry *e = keyspace_find(x->sh, x->db, &k);
	if (!e) {
		exec_error(x, ERR_NO_KEY);
		return;
	}
	buf_init(&rdb);
	buf_init(&text);
	rdb_value_write(&rdb, e);
	unsigned lru = (unsigned)(e->lru[0] | e->lru[1] << 8 | e->lru[2] << 16);
	buf_printf(&text,
		   "Value at:%p refcount:1 encoding:%s serializedlength:%zu lru:%u "
		   "lru_seconds_idle:%llu",
		   (void *)e, value_encoding_name(entry_encoding(e)), rdb.len - 1, lru,
		   (unsigned long long)(entry_idle_ms(x->sh, e) / 1000));
	if (entry_encoding(e) == ENCODING_QUICKLIST)
		describe_quicklist(x, e, &text);
	buf_append(&text, "", 1);
	resp_write_simple(x->reply, text.data);
	buf_free(&text);
	buf_free(&rdb);
}
