/* Adds terms to a digest. */
#include "object/object-local.h"

#include "bulkhead/base/hash.h"

enum { ELEMENT_OVERHEAD = 16 };

uint64_t digest_bytes(struct digest *d, uint64_t hash, struct slice bytes)
{
	d->bytes += bytes.len;
	d->work += bytes.len / DIGEST_BYTES_PER_WORK;
	return digest_mix(hash, hash_xxh3(bytes.ptr, bytes.len));
}

void digest_add(struct digest *d, const struct object *o, uint64_t term)
{
	d->sum += digest_mix(term, o->type);
	d->bytes += ELEMENT_OVERHEAD;
	d->work++;
}
