/* RENAME and MOVE take constant time, but the file may lack the source key, so a checkpoint cannot
 * follow them as they are. Following the value instead would copy it in memory. So the target is
 * *postponed*: it is written in pieces after all other keys. Until then effects on it are ignored.
 * The same is done with a sorted set that loses more members than memory could list.
 *
 * A marker among the heard effects postpones the key, so a rollback takes that back too. Each
 * marker doubles the size that the next one needs. That limits the list, and lets the checkpoint
 * end however often clients rename.
 *
 * Invariant: the file does not have a postponed key.
 */
#include "bulkhead/base/panic.h"
#include "bulkhead/store/value.h"
#include "checkpoint-local.h"

enum { FIRST_BYTES = 256, SAMPLES = 8 };

bool postponed_make_marker(struct checkpoint *c, const struct effect *move, struct effect *ret)
{
	struct key k;
	key_init(&k, move->key, move->key_len);
	const struct entry *e = keyspace_find(c->sh, move->db, &k);
	if (c->markers == POSTPONED_MAX || value_bytes(c->sh, e, SAMPLES) < (uint64_t)FIRST_BYTES
										    << c->markers)
		return false;
	c->markers++;
	*ret = checkpoint_effect(move->db, &k, e);
	ret->kind = EFFECT_TTL_SET;
	ret->scope = EFFECT_LOCAL;
	return true;
}

static bool is_marker(const struct effect *e)
{
	return e->kind == EFFECT_TTL_SET && e->scope == EFFECT_LOCAL;
}

static void remove_at(struct checkpoint *c, unsigned i)
{
	buf_free(&c->postponed[i].name);
	c->postponed[i] = c->postponed[--c->postponed_count];
}

bool postponed_follow(struct checkpoint *c, const struct effect *e)
{
	for (unsigned i = c->postponed_count; i-- > 0;) {
		struct named_key *k = &c->postponed[i];
		if (named_key_is_changed(k, e))
			return true;
		if (e->kind == EFFECT_PARTITION_ADOPT && e->partition == k->partition)
			remove_at(c, i);
		else if (e->kind == EFFECT_SWAPDB)
			named_key_follow_swap(k, e);
	}
	if (!is_marker(e))
		return false;
	BH_ASSERT(c->postponed_count < POSTPONED_MAX);
	struct named_key *k = &c->postponed[c->postponed_count++];
	*k = (struct named_key){ .db = e->db, .partition = e->partition };
	buf_append(&k->name, e->key, e->key_len);
	c->value.is_followed |= named_key_is_changed(&c->value.key, e); /* its old value has gone */
	c->is_copied = false;
	return true;
}

void postponed_begin_next(struct checkpoint *c)
{
	const struct named_key *next = &c->postponed[0];
	const struct entry *e = named_key_find(c->sh, next, &(struct key){ 0 });
	if (e != NULL && !checkpoint_write_whole(c, next->db, next->partition, e))
		piecemeal_begin(c, next->db, next->partition, e);
	remove_at(c, 0);
}

void postponed_free(struct checkpoint *c)
{
	while (c->postponed_count > 0)
		remove_at(c, 0);
}
