/* The first pass over a shard's files, which stores no key. It weighs the shard and finds the
 * renames. It also looks for field TTLs and idempotency records, because they decide the version
 * that an RDB file states first. */
#include "batch.h"
#include "bulkhead/store/entry.h"

static bool needs_newer_version(const struct effect *e)
{
	if (e->kind == EFFECT_HASH_SET || e->kind == EFFECT_HASH_TTL_SET)
		return e->expire_ms != 0;
	if (e->kind == EFFECT_IMAGE_SET)
		return entry_encoding(&(struct entry){ .type_enc = (uint8_t)e->count }) ==
		       ENCODING_LISTPACK_EX;
	return e->kind == EFFECT_IDMP_SET;
}

static bool look(void *arg, const struct record *r)
{
	struct survey *s = arg;
	s->may_need_newer_version |= needs_newer_version(r->stored.effect);
	if (r->stored.effect->kind == EFFECT_KEY_MOVE)
		lineage_join(r->stored.effect);
	batch_count(&s->all, r);
	return true;
}

void survey_shard(struct survey *s, const struct source *source, struct copy *catalog)
{
	*s = (struct survey){ .all.source = source };
	(void)batch_scan_source(source, catalog, look, s);
}
