/* What the tests of the keyspace share: a shard with keys in it, on top of test_store.h. */
#ifndef BULKHEAD_TESTS_UNIT_TEST_KEYSPACE_H
#define BULKHEAD_TESTS_UNIT_TEST_KEYSPACE_H

#include <inttypes.h>
#include <stdio.h>

#include "bulkhead/base/rand.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/mutate.h"
#include "test_base.h"
#include "test_store.h"

#define TEST_NOW_MS 1700000000000ull

static inline void keys_open_at(struct store *s, unsigned index)
{
	struct rng rng;
	store_open_bytes(s, index, STORE_TEST_BYTES);
	rng_seed(&rng, 1 + index);
	memcpy(s->sh.rng_state, rng.s, sizeof(rng.s));
	s->sh.now_ms = TEST_NOW_MS;
	s->sh.lfu_log_factor = 10;
	s->sh.limits = ENCODING_LIMITS_DEFAULT;
	s->sh.lfu_decay_minutes = 1;
	s->sh.maxmemory_samples = 5;
	keyspace_format(&s->sh);
}

static inline void keys_open(struct store *s)
{
	keys_open_at(s, 0);
}

static inline void keys_verify(const struct store *s)
{
	const char *why = "";
	ck_assert_msg(keyspace_verify(&s->sh, NULL, NULL, NULL, &why), "keyspace_verify: %s", why);
}

static inline void keys_close(struct store *s)
{
	keys_verify(s);
	store_close(s);
}

static inline struct key key_of(const char *name)
{
	struct key k;
	key_init(&k, name, strlen(name));
	return k;
}

/* SET in the open transaction. */
static inline struct entry *set_bytes(struct store *s, unsigned db, const char *name,
				      const void *value, size_t len, uint64_t expire_ms)
{
	struct key k = key_of(name);
	struct entry *old = mut_lookup_write(&s->sh, db, &k);
	return mut_string_set(&s->sh, db, &k, old, value, len, expire_ms);
}

/* SET in a transaction of its own. */
static inline struct entry *put(struct store *s, unsigned db, const char *name, const char *value,
				uint64_t expire_ms)
{
	tx_begin(&s->sh);
	struct entry *e = set_bytes(s, db, name, value, strlen(value), expire_ms);
	tx_commit(&s->sh);
	return e;
}

static inline struct entry *find(const struct store *s, unsigned db, const char *name)
{
	struct key k = key_of(name);
	return keyspace_find(&s->sh, db, &k);
}

/* DEL in a transaction of its own. */
static inline void drop(struct store *s, unsigned db, const char *name)
{
	struct key k = key_of(name);
	tx_begin(&s->sh);
	mut_key_remove(&s->sh, db, &k, keyspace_find(&s->sh, db, &k), REMOVE_DELETED);
	tx_commit(&s->sh);
}

static inline void assert_entry(const struct entry *e, const void *value, uint64_t len,
				enum value_encoding encoding)
{
	char digits[24];
	uint64_t own_len;
	ck_assert_ptr_nonnull(e);
	const uint8_t *own = entry_string(e, digits, &own_len);
	ck_assert_uint_eq(own_len, len);
	ck_assert(memcmp(own, value, len) == 0);
	ck_assert_str_eq(value_encoding_name(entry_encoding(e)), value_encoding_name(encoding));
}

static inline void assert_value(const struct store *s, unsigned db, const char *name,
				const char *value)
{
	const struct entry *e = find(s, db, name);
	if (value == NULL)
		ck_assert_ptr_null(e);
	else
		assert_entry(e, value, strlen(value), entry_encoding(e));
}

#endif
