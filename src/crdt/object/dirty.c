/* Tells a running audit which keys change.
 *
 * Invariant: a key that is written during an audit lies in a dirty bucket, or the audit is
 * cancelled.
 */
#include "object/object-local.h"

#include "bulkhead/base/hash.h"
#include "bulkhead/base/mem.h"
#include "replica-local.h"

uint64_t audit_name_hash(const struct audit *a, unsigned db, const struct key *k)
{
	return digest_mix(digest_mix(a->round, db), hash_xxh3(k->ptr, k->len));
}

unsigned audit_bucket_of(const struct audit *a, unsigned db, const struct key *k)
{
	return audit_name_hash(a, db, k) % AUDIT_BUCKETS;
}

void audit_note_write(struct replica *r, unsigned db, const struct key *k)
{
	struct audit *a = r->audit[k->partition];
	if (a != NULL && !FAULT_BREAKS("audit.dirty"))
		buckets_add(&a->dirty, audit_bucket_of(a, db, k));
}

void audit_cancel(struct replica *r, unsigned partition)
{
	struct audit *a = r->audit[partition];
	if (a == NULL)
		return;
	buf_free(&a->names);
	buf_free(&a->list);
	mem_free(a);
	r->audit[partition] = NULL;
}

void audit_cancel_all(struct replica *r)
{
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		audit_cancel(r, p);
}
