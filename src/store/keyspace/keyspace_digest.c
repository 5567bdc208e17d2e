/* Digests of the dataset, to tell whether two shards, or two moments of one, hold the same. Worker
 * only. */
#include "keyspace/entry-local.h"
#include "keyspace/keyspace-local.h"
#include "keyspace/value-local.h"

#include "bulkhead/base/buf.h"
#include "bulkhead/base/hash.h"

_Static_assert((int)KEYSPACE_DIGEST_BYTES == (int)HASH_SHA1_SIZE, "a digest is a SHA-1");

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
}

struct digest {
	struct buf text; /* what is hashed of one key */
	uint64_t db;
	uint8_t *out;
};

static void add_key(void *item, void *arg)
{
	struct digest *d = arg;
	uint8_t sum[HASH_SHA1_SIZE];
	uint32_t len;
	const uint8_t *key = entry_key(item, &len);
	keyspace_digest_entry(item, sum);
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
		uint64_t cursor = 0;
		do {
			cursor = keyspace_sweep(sh, (unsigned)d.db, KEYSPACE_KEYS, cursor, add_key,
						&d);
		} while (cursor != 0);
	}
	buf_free(&d.text);
}
