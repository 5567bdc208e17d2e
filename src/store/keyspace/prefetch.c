/* Fetching ahead. A lookup costs misses of the cache that depend on each other: bucket, maybe the
 * next of its chain, entry; an element of a big set or hash as many again. Taking each step for a
 * whole batch of lookups before the next step lets the memory work on all of them at once.
 */
#include "container/dict-local.h"

#include "bulkhead/base/panic.h"
#include "bulkhead/store/replicated.h"
#include "keyspace/value-local.h"

enum { LINE_BYTES = 64 };

/* A lookup on its way. */
struct probe {
	const void *at; /* a bucket; in the end an item */
	uint64_t hash;
	unsigned first, end; /* of the wanted: those that it stands for */
};

/* By loads whose values nobody waits for: a processor may drop the prefetch instruction where the
 * TLB misses. In a loop of their own, for it overlaps only what lies close together. */
static void fetch(const struct probe *probes, unsigned n)
{
	for (unsigned i = 0; i < n; i++)
		(void)*(const volatile uint8_t *)probes[i].at;
}

/* From buckets to the items that have the hashes' tags: most likely those that are meant. Uses
 * `probes` up; returns how many there are in `found`. */
static unsigned follow(struct probe *probes, unsigned n, struct probe *found)
{
	unsigned count = 0;
	while (n > 0) {
		unsigned left = 0;
		fetch(probes, n);
		for (unsigned i = 0; i < n; i++) {
			const struct dict_bucket *b = probes[i].at;
			uint64_t match = dict_match(b, dict_tag(probes[i].hash));
			if (match != 0) {
				found[count] = probes[i];
				found[count++].at = dict_item(b, dict_slot(match));
			} else if (b->is_chained) {
				probes[left] = probes[i];
				probes[left++].at = dict_next(b);
			}
		}
		n = left;
	}
	fetch(found, count);
	/* No load: behind a short item there may be no memory. */
	for (unsigned i = 0; i < count; i++)
		__builtin_prefetch((const char *)found[i].at + LINE_BYTES, 1);
	return count;
}

/* Often one key is asked for again and again: such a row has one probe. */
static unsigned aim_at_keys(const struct shard *sh, const struct prefetch *wanted, unsigned n,
			    bool in_metadata, struct probe *probes)
{
	unsigned count = 0;
	for (unsigned i = 0, end = 0; i < n; i = end) {
		const struct key *k = wanted[i].key;
		do
			end++;
		while (end < n && wanted[end].key->hash == k->hash &&
		       wanted[end].db == wanted[i].db);
		unsigned db = in_metadata ? hidden_db(wanted[i].db, HIDDEN_META + TYPE_STRING)
					  : wanted[i].db;
		const struct keyspace *ks = keyspace_at(sh, db, k->partition);
		if (ks != NULL && ks->keys.count != 0)
			probes[count++] = (struct probe){ dict_bucket_of(&ks->keys, k->hash),
							  k->hash, i, end };
	}
	return count;
}

/* The table of the entry's elements, or NULL. */
static const struct dict *elements_of(const struct entry *e)
{
	const char *value = entry_value(e);
	const size_t offset = value != NULL ? value_ops_of(e->type_enc)->prefetched_dict : 0;
	if (offset == 0)
		return NULL;
	const struct dict *d = (const void *)(value + offset);
	return d->count != 0 ? d : NULL;
}

static unsigned aim_at_elements(const struct prefetch *wanted, const struct probe *entries,
				unsigned n, struct probe *probes)
{
	unsigned count = 0;
	for (const struct probe *e = entries; e < entries + n; e++) {
		const struct dict *d = elements_of(e->at);
		for (unsigned i = e->first; d != NULL && i < e->end; i++) {
			uint64_t hash = wanted[i].element_hash;
			if (hash != 0)
				probes[count++] =
					(struct probe){ dict_bucket_of(d, hash), hash, i, i + 1 };
		}
	}
	return count;
}

unsigned keyspace_prefetch(const struct shard *sh, const struct prefetch *wanted, unsigned n)
{
	struct probe probes[PREFETCH_MAX], found[PREFETCH_MAX];
	BH_ASSERT(n <= PREFETCH_MAX);
	if (replicated_records_merges(sh)) /* counters and TTLs have a second entry */
		(void)follow(probes, aim_at_keys(sh, wanted, n, true, probes), found);
	unsigned entries = follow(probes, aim_at_keys(sh, wanted, n, false, probes), found);
	return entries + follow(probes, aim_at_elements(wanted, found, entries, probes), found);
}
