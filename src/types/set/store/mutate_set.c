/* The mutators of sets. Worker only, in the open transaction.
 *
 *   intset ── a member that is no integer ──→ pack, if it is small enough, or table
 *          ── too many members ─────────────→ table
 *   pack   ── too many, or a long one ──────→ table
 *
 * A set never goes back by itself: the thresholds are about growing.
 *
 * Between open and close the entry may name a block that is no longer the value's; nobody else
 * looks at it. Effects are sent member by member under one stamp, which the entry gets in the
 * end. */
#include "keyspace/mutate-local.h"

#include "bulkhead/store/arena.h"
#include "bulkhead/store/notify.h"
#include "bulkhead/store/tx.h"
#include "bulkhead/store/undo_spill.h"
#include "types/set/store/mutate_set.h"
#include "types/set/store/set-local.h"

void mut_set_open(struct set_edit *ed, struct shard *sh, unsigned db, const struct key *k,
		  struct entry *e)
{
	*ed = (struct set_edit){ .sh = sh, .key = k, .entry = e, .db = db };
	tx_lock_partition(sh, k->partition);
	ed->writes_dots = dots_are_on(sh, db);
	if (sh->sink != NULL || ed->writes_dots)
		ed->stamp = tx_stamp(sh);
	if (e == NULL)
		return;
	ed->value = entry_value(e);
	ed->dots = entry_dots(e);
	ed->encoding = entry_encoding(e);
}

uint64_t mut_set_count(const struct set_edit *ed)
{
	return ed->value != NULL ? set_value_count(ed->encoding, ed->value) : 0;
}

void mut_set_open_new(struct set_edit *ed, struct shard *sh, unsigned db, const struct key *k)
{
	*ed = (struct set_edit){ .sh = sh, .key = k, .db = db };
}

static struct entry_plan plan_of(const struct set_edit *ed)
{
	return (struct entry_plan){
		.type = TYPE_SET,
		.encoding = ed->encoding,
		.block = ed->value,
		.dots = ed->dots,
	};
}

static struct entry *place(struct set_edit *ed, struct entry *old)
{
	struct entry_plan plan = plan_of(ed);
	plan.expire_ms = old != NULL ? entry_expire(old) : TTL_NONE;
	plan.has_moved_old = true;
	return mut_place(ed->sh, ed->db, ed->key, old, &plan);
}

static void release(struct set_edit *ed)
{
	value_release(ed->sh, (uint8_t)(TYPE_SET << 4 | ed->encoding), ed->value);
	dot_array_free(ed->sh, ed->dots);
}

struct entry *mut_set_replace(struct set_edit *ed, struct entry *old)
{
	if (mut_set_count(ed) == 0) {
		release(ed);
		if (old != NULL)
			mut_key_remove(ed->sh, ed->db, ed->key, old, REMOVE_DELETED);
		return NULL;
	}
	struct entry_plan plan = plan_of(ed);
	struct entry *e = dots_place_whole(ed->sh, ed->db, ed->key, old, &plan, true);
	mut_emit_value(ed->sh, ed->db, ed->key, e, old != NULL);
	return e;
}

struct entry *mut_set_close(struct set_edit *ed)
{
	struct entry *e = ed->entry;
	if (mut_set_count(ed) == 0) {
		if (e != NULL) {
			mut_detach(ed->sh, ed->db, ed->key, e);
			notify(ed->sh, ed->db, ed->key, NOTIFY_GENERIC, "del");
		}
		release(ed);
		return NULL;
	}
	if (!ed->has_changed)
		return e;
	if (e != NULL && entry_encoding(e) == ed->encoding && entry_dots(e) == ed->dots)
		mut_renew_at(ed->sh, e, ed->value);
	else
		e = place(ed, e);
	if (ed->stamp != 0)
		e->stamp = ed->stamp; /* saved by either */
	return e;
}

static void emit(const struct set_edit *ed, enum effect_kind kind, const struct set_member *m)
{
	if (ed->stamp == 0)
		return;
	const struct effect effect = {
		.kind = kind,
		.scope = effect_scope(kind),
		.partition = ed->key->partition,
		.db = (uint16_t)ed->db,
		.stamp = ed->stamp,
		.key = ed->key->ptr,
		.key_len = ed->key->len,
		.member = m->bytes,
		.member_len = m->len,
	};
	mut_emit(ed->sh, &effect);
}

/* --- encodings -------------------------------------------------------------------------------- */

static uint64_t intset_max(const struct shard *sh)
{
	uint32_t max = sh->limits.set_intset_entries;
	return max < INTSET_COUNT_MAX ? max : INTSET_COUNT_MAX;
}

static uint64_t pack_max(const struct shard *sh)
{
	uint32_t max = sh->limits.set_listpack_entries;
	return max < PACK_COUNT_MAX ? max : PACK_COUNT_MAX;
}

struct filling {
	struct shard *sh;
	struct pack *pack; /* one of the two */
	struct set_table *table;
	const struct dot_array *dots; /* or NULL */
	uint64_t index;
};

static bool fill_pack(struct set_member *m, void *arg)
{
	struct filling *f = arg;
	(void)pack_insert(f->sh, &f->pack, NULL, m->bytes, m->len, PACK_TIGHT);
	return true;
}

static bool fill_table(struct set_member *m, void *arg)
{
	struct filling *f = arg;
	set_table_insert(f->sh, f->table, m,
			 f->dots != NULL ? dot_array_get(f->dots, f->index++) : 0);
	return true;
}

/* Every member goes to a value of the other encoding; the old one, which is one block, is freed. */
static void convert(struct set_edit *ed, enum value_encoding encoding)
{
	struct filling f = { .sh = ed->sh, .dots = ed->dots };
	bool is_pack = encoding == ENCODING_LISTPACK;
	if (is_pack)
		f.pack = pack_create(ed->sh, arena_usable(ed->sh, ed->value), true);
	else
		f.table = set_table_create(ed->sh, dots_are_on(ed->sh, ed->db));
	(void)set_value_each(ed->encoding, ed->value, is_pack ? fill_pack : fill_table, &f);
	arena_free(ed->sh, ed->value);
	ed->value = is_pack ? (void *)f.pack : f.table;
	ed->encoding = encoding;
	if (!is_pack) {
		dot_array_free(ed->sh, ed->dots);
		ed->dots = NULL;
	}
}

/* Would a pack take this text beside `n` other members? */
static bool pack_takes(const struct shard *sh, uint64_t n, uint64_t bytes,
		       const struct set_member *m)
{
	return n < pack_max(sh) && m->len <= sh->limits.set_listpack_value &&
	       bytes + m->len <= PACK_COLLECTION_BYTES_MAX;
}

/* May an intset become a pack? Its longest text is that of its first or last number. */
static bool intset_fits_pack(const struct shard *sh, const struct intset *set)
{
	char digits[NUM_I64_MAX];
	size_t first = num_format_i64(digits, intset_at(set, 0));
	size_t last = num_format_i64(digits, intset_at(set, set->count - 1));
	return (first > last ? first : last) <= sh->limits.set_listpack_value;
}

void mut_set_expect(struct set_edit *ed, uint64_t n)
{
	ed->expected = n;
}

static void start(struct set_edit *ed, struct set_member *m)
{
	struct shard *sh = ed->sh;
	uint64_t n = ed->expected > 0 ? ed->expected : 1;
	if (n <= intset_max(sh) && set_member_number(m)) {
		ed->value = intset_create_for(sh, ed->room != 0 ? n : 1, m->number);
		ed->encoding = ENCODING_INTSET;
	} else if (n <= pack_max(sh) && pack_takes(sh, 0, 0, m)) {
		const uint64_t least = pack_element_bytes(m->bytes, m->len);
		const bool is_known = ed->room != 0 && ed->room <= PACK_COLLECTION_BYTES_MAX;
		ed->value = pack_create(sh, is_known ? ed->room : least, true);
		ed->encoding = ENCODING_LISTPACK;
	} else {
		ed->value = set_table_create(sh, dots_are_on(sh, ed->db));
		ed->encoding = ENCODING_HASHTABLE;
	}
}

/* --- changes ---------------------------------------------------------------------------------- */

/* The set may be from before the shard began or ceased to write dots. The edit must then change it,
 * or mut_set_close() would leave the freed blocks in the entry. */
static void adapt_dots(struct set_edit *ed)
{
	struct entry_plan plan = plan_of(ed);
	(void)dots_adapt(ed->sh, ed->db, &plan);
	ed->value = plan.block;
	ed->dots = plan.dots;
}

static void insert_dot(struct set_edit *ed, uint64_t count, uint64_t index)
{
	if (!ed->writes_dots)
		return;
	dot_array_insert(ed->sh, &ed->dots, count, index);
	dot_array_set(ed->sh, &ed->dots, count + 1, index, ed->stamp);
}

static bool add_to_table(struct set_edit *ed, struct set_member *m)
{
	const struct set_item *item = set_table_find(ed->value, m);
	if (item != NULL) {
		if (ed->writes_dots)
			dot_store(ed->sh, set_item_slot(item), ed->stamp);
		return false;
	}
	set_table_insert(ed->sh, ed->value, m, ed->stamp);
	return true;
}

static bool add_to_pack(struct set_edit *ed, struct set_member *m)
{
	struct pack *pk = ed->value;
	const uint8_t *at = set_pack_find(pk, m);
	if (at != NULL) {
		if (ed->writes_dots)
			dot_array_set(ed->sh, &ed->dots, pk->count, pack_index(pk, at), ed->stamp);
		return false;
	}
	if (ed->expected > pack_max(ed->sh) || !pack_takes(ed->sh, pk->count, pack_bytes(pk), m)) {
		convert(ed, ENCODING_HASHTABLE);
		return add_to_table(ed, m);
	}
	insert_dot(ed, pk->count, pk->count);
	(void)pack_insert(ed->sh, &pk, NULL, m->bytes, m->len, PACK_TIGHT);
	ed->value = pk;
	return true;
}

static bool add_to_intset(struct set_edit *ed, struct set_member *m)
{
	struct shard *sh = ed->sh;
	struct intset *set = ed->value;
	uint32_t index;
	if (!set_member_number(m)) {
		bool is_small = set->count == 0 || intset_fits_pack(sh, set);
		if (is_small && ed->expected <= pack_max(sh) && pack_takes(sh, set->count, 0, m))
			convert(ed, ENCODING_LISTPACK);
		else
			convert(ed, ENCODING_HASHTABLE);
		return ed->encoding == ENCODING_LISTPACK ? add_to_pack(ed, m) : add_to_table(ed, m);
	}
	if (intset_find(set, m->number, &index)) {
		if (ed->writes_dots)
			dot_array_set(sh, &ed->dots, set->count, index, ed->stamp);
		return false;
	}
	if (set->count >= intset_max(sh) || ed->expected > intset_max(sh)) {
		convert(ed, ENCODING_HASHTABLE);
		return add_to_table(ed, m);
	}
	insert_dot(ed, set->count, index);
	intset_insert(sh, &set, index, m->number, ed->room != 0 ? ed->expected : 0);
	ed->value = set;
	return true;
}

bool mut_set_add(struct set_edit *ed, struct set_member *m)
{
	struct set_place place;
	bool is_new;
	if (ed->dots != NULL && !ed->writes_dots &&
	    set_value_find(ed->encoding, ed->value, m, &place))
		return false;
	if (ed->value == NULL)
		start(ed, m);
	else if (ed->writes_dots || ed->dots != NULL)
		adapt_dots(ed);
	switch (ed->encoding) {
	case ENCODING_INTSET:
		is_new = add_to_intset(ed, m);
		break;
	case ENCODING_LISTPACK:
		is_new = add_to_pack(ed, m);
		break;
	default:
		is_new = add_to_table(ed, m);
	}
	if (is_new || ed->writes_dots) {
		emit(ed, is_new ? EFFECT_SET_ADD : EFFECT_SET_REFRESH, m);
		ed->has_changed = true;
	}
	return is_new;
}

static void drop_from_intset(struct set_edit *ed, uint32_t index)
{
	struct intset *set = ed->value;
	if (ed->dots != NULL)
		dot_array_remove(ed->sh, &ed->dots, set->count, index, 1);
	intset_remove(ed->sh, &set, index);
	ed->value = set;
}

static void drop_from_pack(struct set_edit *ed, const uint8_t *at)
{
	struct pack *pk = ed->value;
	if (ed->dots != NULL)
		dot_array_remove(ed->sh, &ed->dots, pk->count, pack_index(pk, at), 1);
	(void)pack_remove(ed->sh, &pk, at, 1);
	ed->value = pk;
}

/* The text may lie where the member is, so it is told of before it goes. */
static void tell_removal(struct set_edit *ed, const struct set_member *m)
{
	emit(ed, EFFECT_SET_REMOVE, m);
	ed->has_changed = true;
}

static void remove_at(struct set_edit *ed, struct set_member *m, const struct set_place *place)
{
	tell_removal(ed, m);
	switch (ed->encoding) {
	case ENCODING_INTSET:
		drop_from_intset(ed, place->index);
		break;
	case ENCODING_LISTPACK:
		drop_from_pack(ed, place->at);
		break;
	default:
		set_table_remove(ed->sh, ed->value, set_member_hash(m), place->item);
	}
}

bool mut_set_remove(struct set_edit *ed, struct set_member *m)
{
	struct set_place place = { 0 };
	if (mut_set_count(ed) == 0 || !set_value_find(ed->encoding, ed->value, m, &place))
		return false;
	remove_at(ed, m, &place);
	return true;
}

static bool pop_one(struct set_edit *ed, set_visit_fn visit, void *arg)
{
	char digits[NUM_I64_MAX];
	const struct set_place place = set_value_random(ed->sh, ed->encoding, ed->value);
	struct set_member m = set_place_member(ed->encoding, ed->value, &place, digits);
	if (!visit(&m, arg))
		return false;
	remove_at(ed, &m, &place);
	return true;
}

/* A pop from a table needs some 200 bytes of undo, and a split about 13 for each member of the set.
 * So that is used from so many pops on, if they take 1/n of the members. */
enum { SPLIT_POPS_MIN = 4096, SPLIT_SHARE = 16, SPLIT_MEMBER_BYTES = 13 };

struct popping {
	struct set_edit *ed;
	set_visit_fn visit;
	void *arg;
};

static bool tell_pop(struct set_member *m, void *arg)
{
	const struct popping *p = arg;
	if (!p->visit(m, p->arg))
		return false;
	tell_removal(p->ed, m);
	return true;
}

/* The members become a value of their own, which is freed in the background (ADR 188). It gets the
 * set's old block, because a script or EXEC frees its own blocks before it ends, with undo. */
static bool pop_by_split(struct set_edit *ed, uint64_t n, set_visit_fn visit, void *arg)
{
	struct set_table *popped = ed->value;
	struct set_draw draw = { .wanted = n, .left = popped->dict.count };
	rng_seed(&draw.rng, shard_random(ed->sh));
	if (!set_table_each_drawn(popped, draw, tell_pop, &(struct popping){ ed, visit, arg }))
		return false;
	ed->value = set_table_split(ed->sh, popped, draw);
	value_release(ed->sh, TYPE_SET << 4 | ENCODING_HASHTABLE, popped);
	return true;
}

bool mut_set_pop(struct set_edit *ed, uint64_t n, set_visit_fn visit, void *arg)
{
	const uint64_t count = mut_set_count(ed);
	if (ed->encoding == ENCODING_HASHTABLE && n >= SPLIT_POPS_MIN && n >= count / SPLIT_SHARE &&
	    n < count && !undo_spill_is_preferred(ed->sh, count * SPLIT_MEMBER_BYTES))
		return pop_by_split(ed, n, visit, arg);
	while (n > 0 && pop_one(ed, visit, arg)) {
		if (--n > 0)
			(void)undo_spill_step(ed->sh);
	}
	return n == 0;
}
