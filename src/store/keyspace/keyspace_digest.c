/* Digests of the dataset, to tell whether two shards, or two moments of one, hold the same. Worker
 * only. */
#include "keyspace/value-local.h"

#include "bulkhead/base/buf.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/store/digest.h"

_Static_assert((int)KEYSPACE_DIGEST_BYTES == (int)HASH_SHA1_SIZE, "a digest is a SHA-1");

static void (*on_progress)(void *arg);
static void *progress_arg;

void digest_set_progress(void (*progress)(void *arg), void *arg)
{
	on_progress = progress;
	progress_arg = arg;
}

static void show_progress(void)
{
	if (on_progress != NULL)
		on_progress(progress_arg);
}

static void hash_parts(const void *a, uint64_t a_len, const void *b, uint64_t b_len,
		       uint8_t out[HASH_SHA1_SIZE])
{
	struct {
		uint64_t a_len, b_len;
		uint8_t a[HASH_SHA1_SIZE], b[HASH_SHA1_SIZE];
	} facts = { .a_len = a_len, .b_len = b_len };
	hash_sha1(a, a_len, facts.a);
	hash_sha1(b, b_len, facts.b);
	hash_sha1(&facts, sizeof(facts), out);
	show_progress();
}

void value_digest_member(uint8_t sum[VALUE_DIGEST_BYTES], const void *a, uint64_t a_len,
			 const void *b, uint64_t b_len)
{
	uint8_t one[HASH_SHA1_SIZE];
	hash_parts(a, a_len, b, b_len, one);
	for (unsigned i = 0; i < sizeof(one); i++)
		sum[i] ^= one[i];
}

void value_digest_next(uint8_t sum[VALUE_DIGEST_BYTES], const void *a, uint64_t a_len,
		       const void *b, uint64_t b_len)
{
	uint8_t one[HASH_SHA1_SIZE];
	hash_parts(a, a_len, b, b_len, one);
	hash_parts(sum, VALUE_DIGEST_BYTES, one, sizeof(one), sum);
}

void keyspace_digest_entry(const struct entry *e, uint8_t out[KEYSPACE_DIGEST_BYTES])
{
	struct {
		uint64_t type, expire_ms, len;
		uint8_t value[HASH_SHA1_SIZE];
		uint8_t pad[4];
	} facts = { .type = entry_type(e), .expire_ms = entry_expire(e) };
	if (entry_type(e) == TYPE_STRING) {
		char digits[24];
		const uint8_t *value = entry_string(e, digits, &facts.len);
		hash_sha1(value, facts.len, facts.value);
	} else {
		value_ops_of(e->type_enc)->digest(entry_value(e), facts.value);
	}
	hash_sha1(&facts, sizeof(facts), out);
	show_progress();
}

struct digest {
	struct buf text; /* what is hashed of one key */
	uint64_t db;
	uint8_t *out;
};

static void add_key(struct entry *e, void *arg)
{
	struct digest *d = arg;
	uint8_t sum[HASH_SHA1_SIZE];
	uint32_t len;
	const uint8_t *key = entry_key(e, &len);
	keyspace_digest_entry(e, sum);
	buf_clear(&d->text);
	buf_append(&d->text, &d->db, sizeof(d->db));
	buf_append(&d->text, sum, sizeof(sum));
	buf_append(&d->text, key, len);
	hash_sha1(d->text.data, d->text.len, sum);
	for (unsigned i = 0; i < sizeof(sum); i++)
		d->out[i] ^= sum[i];
}

void keyspace_digest(const struct shard *sh, unsigned db, uint8_t out[KEYSPACE_DIGEST_BYTES])
{
	struct digest d = { .out = out };
	bool all = db == KEYSPACE_ALL_DBS;
	buf_init(&d.text);
	memset(out, 0, KEYSPACE_DIGEST_BYTES);
	for (d.db = all ? 0 : db; d.db < (all ? shardpage_dbs(sh->page) : db + 1); d.db++) {
		for (uint64_t at = 0; at >> DICT_CURSOR_BITS < BH_PARTITIONS;)
			at = keyspace_scan(sh, (unsigned)d.db, at, BH_PARTITIONS - 1, add_key, &d);
	}
	buf_free(&d.text);
}
