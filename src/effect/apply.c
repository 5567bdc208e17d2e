/* Applying effects: what a mutator did elsewhere, done here by the same mutator. Worker, in the
 * open transaction.
 *
 * Keys are looked up without regard to their expiry: where the effect was made, whatever expired
 * has sent an effect of its own. An effect that does not fit is refused, not forced: the caller
 * knows whether that means a damaged log or a lost message.
 */
#include "apply-local.h"

#include "bulkhead/base/panic.h"
#include "bulkhead/store/fold.h"
#include "bulkhead/store/image.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/scripts.h"
#include "bulkhead/store/tx.h"

bool apply_stamp(struct shard *sh, struct entry *e, const struct effect *effect)
{
	if (e == NULL)
		return true;
	tx_touch(sh, &e->stamp, sizeof(e->stamp));
	e->stamp = effect->stamp;
	return true;
}

static const apply_fn by_type[TYPE__COUNT] = {
#define TYPE(number, id, folder, ...) apply_##folder,
#include "types/types.def"
#undef TYPE
};

static bool set_image(struct shard *sh, const struct effect *e, const struct key *k)
{
	uint64_t dot_count = e->count >> IMAGE_DOTS_SHIFT;
	uint64_t len = e->value_len - dot_count * sizeof(uint64_t);
	const struct image image = {
		.type_enc = (uint8_t)e->count,
		.access = (uint32_t)e->offset,
		.bytes = e->value,
		.len = len,
		.dot_count = dot_count,
	};
	struct entry *entry = image_set(sh, e->db, k, &image, e->expire_ms);
	return entry != NULL && apply_stamp(sh, entry, e);
}

static bool move_key(struct shard *sh, const struct effect *e, const struct key *k)
{
	struct key from;
	key_init(&from, e->member, e->member_len);
	struct entry *source = keyspace_find(sh, (unsigned)e->offset, &from);
	return source != NULL &&
	       apply_stamp(sh,
			   mut_value_move(sh, (unsigned)e->offset, &from, source, e->db, k, NULL),
			   e);
}

static bool apply_to_entry(struct shard *sh, const struct effect *e, const struct key *k,
			   struct entry *old)
{
	int type = effect_value_type(e);
	if (e->kind == EFFECT_TYPE_OP && type < CORE_TYPES)
		return false; /* they define no operations */
	if (type >= 0)
		return (old == NULL || (int)entry_type(old) == type) &&
		       by_type[type](sh, e, k, old);
	switch (e->kind) {
	case EFFECT_STRING_SET:
		return apply_string(sh, e, k, old);
	case EFFECT_TTL_SET:
		return old != NULL &&
		       apply_stamp(sh, mut_ttl_set(sh, e->db, k, old, e->expire_ms), e);
	case EFFECT_IMAGE_SET:
		return old == NULL && set_image(sh, e, k);
	case EFFECT_KEY_MOVE:
		return old == NULL && move_key(sh, e, k);
	case EFFECT_KEY_REMOVE:
		if (old == NULL)
			return false;
		mut_key_remove(sh, e->db, k, old, e->reason);
		return true;
	default:
		BH_NEVER("the other kinds have a type or no key");
	}
}

static bool apply_to_key(struct shard *sh, const struct effect *e)
{
	struct key k;
	key_init(&k, e->key, e->key_len);
	k.partition = (uint8_t)e->partition; /* differs for derived names of hidden keys */
	if (e->db < BH_DBS)
		return apply_to_entry(sh, e, &k, keyspace_find(sh, e->db, &k));
	if (!apply_to_entry(sh, e, &k, fold_open(sh, e->db, &k)))
		return false;
	fold_after_replay(sh, e, &k);
	return true;
}

static bool remove_library(struct shard *sh, const struct effect *e)
{
	const struct library *lib = libraries_find(sh, e->member, e->member_len);
	if (lib != NULL)
		libraries_remove(sh, lib);
	return lib != NULL;
}

static bool apply(struct shard *sh, const struct effect *e)
{
	switch (e->kind) {
	case EFFECT_LIBRARY_PUT:
		libraries_put(sh, (uint32_t)e->offset, (uint32_t)e->count, (uint32_t)e->delta,
			      e->value, e->value_len);
		return true;
	case EFFECT_LIBRARY_REMOVE:
		return remove_library(sh, e);
	case EFFECT_LIBRARY_VERSION:
		library_version_set(sh, e->member, (uint32_t)e->member_len, e->offset,
				    e->expire_ms);
		return true;
	case EFFECT_MEMBERSHIP:
		mut_membership(sh, (unsigned)e->offset, (unsigned)e->count);
		return true;
	case EFFECT_CUT:
		mut_cut(sh, (struct cut_id){ e->id.ms, e->id.seq }, e->count != 0);
		return true;
	case EFFECT_VECTOR_ADD: {
		const struct span span = replicated_span_of(e);
		return mut_vector_add(sh, e->partition, &span);
	}
	case EFFECT_PARTITION_DROP:
		mut_partition_drop(sh, e->partition);
		return true;
	case EFFECT_PARTITION_ADOPT:
		mut_partition_adopt(sh, e->partition);
		return true;
	case EFFECT_FLUSH:
		if (e->partition == EFFECT_ALL_PARTITIONS)
			mut_flush(sh, e->db);
		else
			mut_flush_partition(sh, e->db, e->partition);
		return true;
	case EFFECT_SWAPDB:
		mut_swapdb(sh, e->db, (unsigned)e->offset);
		return true;
	default:
		return apply_to_key(sh, e);
	}
}

bool effect_redo(struct shard *sh, const struct effect *e)
{
	uint64_t now_ms = sh->now_ms, then_ms = tx_stamp_ms(e->stamp);
	if (then_ms < now_ms)
		sh->now_ms = then_ms; /* that is when the key was used */
	uint64_t fixed_stamp = sh->tx.fixed_stamp;
	sh->tx.fixed_stamp = e->stamp;
	bool fits = apply(sh, e);
	sh->tx.fixed_stamp = fixed_stamp;
	sh->now_ms = now_ms;
	if (fits)
		tx_stamp_seen(sh, e->stamp);
	return fits;
}

bool effect_apply(struct shard *sh, const struct effect *e)
{
	struct effect_sink *sink = sh->sink;
	BH_ASSERT(effect_is_valid(e));
	sh->sink = NULL;
	bool fits = effect_redo(sh, e);
	sh->sink = sink;
	if (fits && sink)
		sink->emit(sink, e);
	return fits;
}
