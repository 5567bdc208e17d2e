/* The digest of a whole key (object/digest.c), in bounded steps over its objects. */
#include "merge/merge.h"

void digest_begin(struct replica *r, unsigned db, const struct key *k, struct digest *ret)
{
	const struct entry *e = keyspace_find(r->sh, db, k);
	*ret = (struct digest){ .types = key_types(r->sh, db, k),
				.is_plain = replica_is_plain(r, k->partition) };
	if (e != NULL)
		ret->sum = digest_mix(digest_mix(0, entry_type(e)), entry_expire(e));
}

void digest_step(struct replica *r, unsigned db, const struct key *k, struct digest *d)
{
	unsigned mark = replica_mark(r);
	struct object o = key_locate(r, db, k, (unsigned)__builtin_ctz(d->types));
	d->work++;
	if (object_methods(&o)->digest(&o, d)) {
		d->types &= d->types - 1;
		d->cursor = (struct digest_cursor){ 0 };
	}
	replica_release(r, mark);
}
