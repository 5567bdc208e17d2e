/*
 * libFuzzer target for the inputs of filters other than RESTORE. The first byte says what the rest
 * is: the first chunk of BF.LOADCHUNK or CF.LOADCHUNK, an RDB value that import splits into chunks,
 * or the edits that create a value of one of the four types.
 *
 * Properties: a refusal leaves no key; import's chunks are accepted; no contents make a command
 * fault; and the shard stays consistent.
 */
#include "../unit/harness.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/rdb/file.h"
#include "bulkhead/store/upkeep.h"
#include "types/filter/store/mutate_filter.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum input_kind { BLOOM_CHUNK, CUCKOO_CHUNK, RDB_VALUE, EDITS, INPUT_KINDS = EDITS + 4 };
enum { BYTES_MAX = 1 << 20, TABLES_MAX = 64, RDB_KIND_MODULE = 7, STEP_US = 1000000 };

static const char *const drill[] = {
	"BF.MADD k a b c",
	"BF.INFO k",
	"BF.DEBUG k",
	"BF.SCANDUMP k 0",
	"BF.SCANDUMP k 2",
	"BF.LOADCHUNK k 3 ab",
	"CF.INSERT k ITEMS a a a a a b",
	"CF.DEL k a",
	"CF.COMPACT k",
	"CF.COUNT k a",
	"CF.SCANDUMP k 0",
	"CF.LOADCHUNK k 3 ab",
	"CMS.INCRBY k a 7",
	"CMS.QUERY k b",
	"TOPK.INCRBY k a 9 bb 20",
	"TOPK.COUNT k a",
	"TOPK.LIST k",
	"DUMP k",
	"COPY k copy",
};

static struct harness h;
static struct key key;

static struct arg text(const char *s)
{
	return (struct arg){ (const uint8_t *)s, (uint32_t)strlen(s) };
}

static bool load_chunk(const char *command, uint64_t cursor, const void *bytes, uint64_t len)
{
	char digits[NUM_I64_MAX] = { 0 };
	(void)num_format_i64(digits, (int64_t)cursor);
	const struct arg argv[] = {
		text(command), text("k"), text(digits), { bytes, (uint32_t)len }
	};
	return harness_run(&h, 4, argv);
}

static void take_chunk(struct rdb_chunks *c, const void *bytes, uint64_t len)
{
	BH_ASSERT(load_chunk(c->command, c->cursor, bytes, len));
}

static void apply(void *effect)
{
	if (effect_apply(&h.sh, effect))
		tx_commit(&h.sh);
}

static bool load_edits(unsigned type, const uint8_t *data, size_t size)
{
	struct effect e = { .kind = EFFECT_TYPE_OP,
			    .partition = key.partition,
			    .type = (uint8_t)type,
			    .operation = FILTER_OP_CREATE,
			    .stamp = 1,
			    .key = key.ptr,
			    .key_len = key.len,
			    .value = data,
			    .value_len = size };
	tx_begin(&h.sh);
	(void)tx_try(&h.sh, apply, &e);
	if (!h.sh.tx.is_open)
		return true;
	tx_rollback(&h.sh);
	return false;
}

static bool load(unsigned kind, const uint8_t *data, size_t size)
{
	const struct rdb_file file = { .kind = RDB_KIND_MODULE, .value = data, .value_len = size };
	if (kind >= EDITS)
		return load_edits(TYPE_BLOOM + kind - EDITS, data, size);
	if (kind != RDB_VALUE)
		return load_chunk(kind == BLOOM_CHUNK ? "BF.LOADCHUNK" : "CF.LOADCHUNK", 1, data,
				  size);
	h.sh.node_maxmemory = 0;
	return rdb_file_chunks(&file, &(struct rdb_chunks){ .bytes_max = 100, .take = take_chunk });
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (key.len == 0) {
		harness_open_bytes(&h, 0, 1, 128ull * BYTES_MAX);
		h.now_ms = 1800000000000ull;
		key_init(&key, "k", 1);
	}
	const bool is_loaded = size > 0 && load(data[0] % INPUT_KINDS, data + 1, size - 1);
	const struct filter *f = filter_of(keyspace_find(&h.sh, 0, &key));
	BH_ASSERT(is_loaded == (f != NULL));
	h.sh.node_maxmemory = BYTES_MAX;
	if (f == NULL)
		return 0;
	if (f->count <= TABLES_MAX && filter_bytes_from(f, 0) <= BYTES_MAX) {
		for (size_t i = 0; i < sizeof(drill) / sizeof(drill[0]); i++)
			(void)harness_line(&h, drill[i]);
	}
	harness_verify(&h);
	BH_ASSERT(harness_line(&h, "DEL k copy"));
	while (lazyfree_step(&h.sh, STEP_US))
		;
	return 0;
}
