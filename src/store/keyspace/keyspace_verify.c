/* The check of everything that hangs in an arena. Worker only, outside transactions.
 *
 * It runs when the arena may be damaged, so every pointer is claimed before it is followed: it must
 * be the start of a live block, big enough, that nobody claimed before. In the end the number
 * and bytes of the claims must be the allocator's. A leaked block would be missing there, and a
 * block with two owners fails at its second claim. */
#include "arena/census.h"
#include "container/dict-local.h"
#include "keyspace/entry-local.h"
#include "keyspace/keyspace-local.h"
#include "keyspace/value-local.h"
#include "replication/dots-local.h"
#include "replication/fold-local.h"
#include "types/set/store/set-local.h"

#include "bulkhead/base/hash.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/store/replicated.h"
#include "types/hash/store/hash.h"

enum { PROGRESS_BLOCKS = 1 << 14, VALUES_AHEAD = 16, LINE_BYTES = 64 };

struct audit {
	const struct shard *sh;
	struct census census;
	uint64_t usable; /* of the block that was claimed last */
	uint64_t blocks, bytes;
	const char *why;
	void (*progress)(void *arg);
	void *progress_arg;
	/* the keyspace at hand */
	const struct keyspace *ks;
	unsigned partition;
	bool is_alive; /* not in the graveyard */
	uint64_t expiring, subexpiring;
	/* Entries whose values are on their way into the cache, and still to be checked. */
	const struct entry *waiting[VALUES_AHEAD];
	unsigned waiting_count;
	uint64_t dead_keys;
	uint64_t folded, folded_by_tables;
	uint64_t transient;     /* scripts */
	uint64_t tracked_items; /* clients that may hold a key, added up */
	struct dictionary_use uses[DICTIONARY_SLOTS];
};

static bool fail(struct audit *a, const char *why)
{
	if (a->why == NULL)
		a->why = why;
	return false;
}

static bool claim(struct audit *a, const void *ptr, uint64_t bytes)
{
	a->usable = census_claim(&a->census, ptr);
	if (a->usable == 0 && arena_is_block(a->sh, ptr))
		return fail(a, "a block with two owners");
	if (a->usable == 0)
		return fail(a, "a pointer to something that is no block");
	if (a->usable < bytes)
		return fail(a, "a block is too small for what it holds");
	a->bytes += a->usable;
	if (++a->blocks % PROGRESS_BLOCKS == 0 && a->progress != NULL)
		a->progress(a->progress_arg);
	return true;
}

static bool claim_of_value(struct value_check *c, const void *ptr, uint64_t bytes)
{
	return claim(c->audit, ptr, bytes);
}

static bool claim_table(const void *ptr, uint64_t bytes, void *arg)
{
	return claim(arg, ptr, bytes);
}

static void claim_other(const void *block, void *arg)
{
	(void)claim(arg, block, 1);
}

/* ---- compression; the dictionaries are checked before all values ---- */

static bool check_dictionaries(struct audit *a)
{
	const struct dictionaries *t = dictionaries_of(a->sh);
	unsigned count = 0;
	for (unsigned slot = 0; slot < DICTIONARY_SLOTS; slot++) {
		const struct dictionary *d = t->slot[slot];
		if (d == NULL)
			continue;
		count++;
		if (!claim(a, d, sizeof(*d)))
			return false;
		if (d->len > a->usable - sizeof(*d) || hash_xxh3(d->bytes, d->len) != d->id)
			return fail(a, "a damaged compression dictionary");
	}
	return (count == t->count && t->current_slot < DICTIONARY_SLOTS &&
		(t->current == NULL || t->current == t->slot[t->current_slot])) ||
	       fail(a, "a damaged table of compression dictionaries");
}

static bool check_compressed(struct audit *a, struct compressed value)
{
	if (!compressed_is_intact(value))
		return fail(a, "a damaged compressed value");
	struct dictionary_use *use = &a->uses[value.bytes[0]];
	use->values++;
	use->plain_bytes += compressed_length(value);
	use->stored_bytes += value.len;
	return true;
}

static bool claim_compressed(struct value_check *c, struct compressed value)
{
	return check_compressed(c->audit, value);
}

static bool check_dictionary_uses(struct audit *a)
{
	for (unsigned slot = 0; slot < DICTIONARY_SLOTS; slot++) {
		const struct dictionary *d = dictionaries_of(a->sh)->slot[slot];
		if (d != NULL && memcmp(&d->use, &a->uses[slot], sizeof(d->use)) != 0)
			return fail(a, "a compression dictionary is wrong about its values");
	}
	return true;
}

/* ---- keys and values ---- */

/* A value with a block of its own. */
static bool check_block(struct audit *a, uint8_t type_enc, const void *value)
{
	struct value_check c = { .sh = a->sh,
				 .audit = a,
				 .claim = claim_of_value,
				 .claim_compressed = claim_compressed };
	const struct value_ops *ops = value_ops_of(type_enc);
	const char *why = "a damaged value";
	if (ops == NULL)
		return fail(a, "a value of unknown type or encoding");
	return ops->check(&c, value, &why) || fail(a, why);
}

static bool check_value(struct audit *a, const struct entry *e)
{
	if ((e->flags & ENTRY_POINTER) != 0) {
		if (e->value_len != 0)
			return fail(a, "an entry with a value here and there");
		return check_block(a, e->type_enc, entry_value(e));
	}
	if (e->type_enc >> 4 != TYPE_STRING)
		return fail(a, "an entry of unknown type");
	if ((e->type_enc & 15) > ENCODING_RAW && !entry_is_compressed(e))
		return fail(a, "an entry of unknown encoding");
	if (e->value_len > ENTRY_EMBED_MAX)
		return fail(a, "an embedded value is too long");
	if (entry_encoding(e) == ENCODING_INT && e->value_len != ENTRY_INT_BYTES)
		return fail(a, "an integer of the wrong size");
	return true;
}

/* The value itself has been checked. */
static bool check_dots(struct audit *a, const struct entry *e)
{
	if ((e->flags & ENTRY_DOTS) == 0)
		return true;
	const struct entry_plan plan = entry_plan_of(e);
	uint64_t count = dots_array_length(&plan);
	if (count == 0)
		return fail(a, "a dot array on a value that cannot have one");
	return claim(a, plan.dots, DOT_ARRAY_BYTES_MIN) &&
	       (dot_array_verify(plan.dots, count, a->usable) ||
		fail(a, "a dot array is longer than its block"));
}

static bool check_dead_values(struct audit *a)
{
	const struct keyspace_root *root = keyspace_root_of(a->sh);
	uint64_t n = 0;
	for (const struct value_head *v = root->dead_values; v != NULL; v = v->next, n++) {
		/* Its check claims it. */
		if (!arena_is_block(a->sh, v) || arena_usable(a->sh, v) < sizeof(*v))
			return fail(a, "a dead value that is no block");
		if (!check_block(a, v->type_enc, v))
			return false;
		if (value_ops_of(v->type_enc)->shed == NULL)
			return fail(a, "a dead value of one block");
	}
	return n == root->dead_values_len ||
	       fail(a, "the count of dead values differs from their list");
}

/* May the entry's parts be looked at? Its block is known to be live. */
static bool check_header(struct audit *a, const struct entry *e, uint64_t usable)
{
	uint32_t key_len;
	if (usable < sizeof(*e) || (e->flags & ~ENTRY_FLAGS) != 0 ||
	    entry_bytes_for(e->flags, 0, 0) > usable)
		return fail(a, "an entry with impossible flags");
	(void)entry_key(e, &key_len);
	bool is_big = (e->flags & ENTRY_BIG_KEY) != 0;
	if (is_big != (key_len >= ENTRY_KEY_LEN_BIG) || is_big != (e->key_len == ENTRY_KEY_LEN_BIG))
		return fail(a, "an entry's key length contradicts its flags");
	if (entry_bytes_for(e->flags, key_len, e->value_len) > usable)
		return fail(a, "an entry is longer than its block");
	return true;
}

static bool check_contents(struct audit *a, const struct entry *e)
{
	if (!check_value(a, e) || !check_dots(a, e) ||
	    (entry_is_compressed(e) && !check_compressed(a, entry_compressed(e))))
		return false;
	const bool has_field_ttl = (e->flags & ENTRY_FIELD_TTL) != 0;
	a->subexpiring += has_field_ttl;
	if (has_field_ttl != (entry_type(e) == TYPE_HASH && hash_first_expiry(e) != 0))
		return fail(a, "a hash is wrong about the expiry of its fields");
	return true;
}

static bool check_waiting(struct audit *a)
{
	for (unsigned i = 0; i < a->waiting_count; i++) {
		if (!check_contents(a, a->waiting[i]))
			return false;
	}
	a->waiting_count = 0;
	return true;
}

static bool check_entry(void *item, void *arg)
{
	struct audit *a = arg;
	const struct entry *e = item;
	if (!claim(a, e, sizeof(*e)) || !check_header(a, e, a->usable))
		return false;
	if (a->is_alive && (e->flags & ENTRY_FOLDED)) {
		const unsigned folded = fold_verify(e, a->usable);
		if (folded == 0)
			return fail(a, "an entry with damaged metadata");
		a->folded += folded;
	}
	uint32_t key_len;
	const uint8_t *key = entry_key(e, &key_len);
	if (a->is_alive && a->partition < BH_PARTITIONS &&
	    key_partition(key, key_len) != a->partition)
		return fail(a, "an entry is in the wrong partition");
	if (e->flags & ENTRY_TTL) {
		a->expiring++;
		if (entry_expire(e) == 0)
			return fail(a, "an entry that expires never");
		if (a->is_alive && !dict_holds(&a->ks->expires, entry_dict_type.hash(e), e))
			return fail(a, "an entry that expires is not in the index");
	}
	if ((e->flags & ENTRY_POINTER) == 0)
		return check_contents(a, e);
	census_prefetch(&a->census, entry_value(e));
	__builtin_prefetch(entry_value(e));
	__builtin_prefetch((const void *)((uintptr_t)entry_value(e) + LINE_BYTES));
	a->waiting[a->waiting_count++] = e;
	return a->waiting_count < VALUES_AHEAD || check_waiting(a);
}

static bool check_index(struct audit *a, const struct entry *e, uint8_t flag)
{
	if (!arena_is_block(a->sh, e))
		return fail(a, "the expiry index names something that is no block");
	if (!check_header(a, e, arena_usable(a->sh, e)))
		return false;
	if ((e->flags & flag) == 0)
		return fail(a, "the expiry index names an entry that does not expire");
	if (!dict_holds(&a->ks->keys, entry_dict_type.hash(e), e))
		return fail(a, "the expiry index names an entry that is not in the table");
	return true;
}

static bool check_expiring(void *item, void *arg)
{
	return check_index(arg, item, ENTRY_TTL);
}

static bool check_subexpiring(void *item, void *arg)
{
	return check_index(arg, item, ENTRY_FIELD_TTL);
}

/* A live expiry index is right if it has every expiring entry and no more items than that. So only
 * its table is walked, which saves a cache miss per entry. */
static bool check_keyspace(struct audit *a, const struct keyspace *ks)
{
	const struct dict_check keys = { claim_table, check_entry, a };
	const struct dict_check table = { claim_table, NULL, a };
	const struct dict_check expires = { claim_table, check_expiring, a };
	const struct dict_check subexpires = { claim_table, check_subexpiring, a };
	const char *why = NULL;
	if (!claim(a, ks, sizeof(*ks)))
		return false;
	a->ks = ks;
	a->folded_by_tables += a->is_alive ? ks->folded : 0;
	a->expiring = a->subexpiring = 0;
	if ((a->is_alive && !dict_verify(&ks->expires, NULL, &table, &why)) ||
	    !dict_verify_for_census(&ks->keys, &entry_dict_type, &keys, &a->census, &why) ||
	    !check_waiting(a) ||
	    (!a->is_alive && !dict_verify(&ks->expires, &entry_dict_type, &expires, &why)) ||
	    !dict_verify(&ks->subexpires, &entry_dict_type, &subexpires, &why))
		return fail(a, why);
	/* In the graveyard the indexes go first. */
	if (a->is_alive && ks->expires.count > a->expiring)
		return fail(a, "the expiry index names an entry that does not expire");
	if (a->is_alive &&
	    (ks->expires.count != a->expiring || ks->subexpires.count != a->subexpiring))
		return fail(a, "an entry that expires is not in the index");
	return true;
}

static bool check_db(struct audit *a, unsigned db)
{
	struct keyspace *const *row = keyspace_row(a->sh, db);
	uint64_t keys = 0, expires = 0, subexpires = 0;
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (row[p] == NULL)
			continue;
		a->partition = p;
		if (!check_keyspace(a, row[p]))
			return false;
		keys += row[p]->keys.count;
		expires += row[p]->expires.count;
		subexpires += row[p]->subexpires.count;
	}
	const struct shardpage *page = a->sh->page;
	if (keys != page->keys[db] || expires != page->expires[db] ||
	    subexpires != page->subexpires[db])
		return fail(a, "the page's counters differ from the tables");
	return true;
}

static bool check_replicated(struct audit *a, const struct replicated_partition *p)
{
	if (p->slots_omitted >= HIDDEN_SLOTS)
		return fail(a, "a table of hidden databases of impossible length");
	if (p->hidden != NULL && !claim(a, p->hidden, hidden_slot_count(p) * sizeof(*p->hidden)))
		return false;
	if (p->vector == NULL && p->capacity != 0)
		return fail(a, "a version vector of impossible capacity");
	if (p->vector != NULL && !claim(a, p->vector, vector_bytes(p->capacity)))
		return false;
	a->partition = BH_PARTITIONS; /* a hidden key's name does not give its partition */
	for (unsigned i = 0; i < hidden_slot_count(p); i++) {
		if (p->hidden[i] != NULL && !check_keyspace(a, p->hidden[i]))
			return false;
	}
	return p->vector == NULL ||
	       (p->vector->count <= p->capacity && vector_is_valid(p->vector)) ||
	       fail(a, "a corrupt version vector");
}

/* ---- subscriptions ---- */

static bool check_channel(void *item, void *arg)
{
	struct audit *a = arg;
	const struct channel *c = item;
	if (!claim(a, c, sizeof(*c)))
		return false;
	if (arena_usable(a->sh, c) < sizeof(*c) + c->len || c->clients == 0)
		return fail(a, "a damaged channel");
	return true;
}

static bool check_channels(struct audit *a)
{
	const struct channels *ch = &keyspace_root_of(a->sh)->channels;
	const struct dict_check check = { claim_table, check_channel, a };
	const char *why = NULL;
	for (unsigned kind = 0; kind < CHANNEL_KINDS; kind++) {
		for (unsigned link = 0; link < BH_LINKS_MAX; link++) {
			const struct dict *d = &ch->of[kind][link];
			if ((d->table != NULL) != (ch->links[kind] >> link & 1))
				return fail(a, "a table of channels that nobody knows of");
			if (!dict_verify(d, &channel_dict_type, &check, &why))
				return fail(a, why);
		}
	}
	return true;
}

/* ---- keys in clients' caches ---- */

static bool check_tracked(void *item, void *arg)
{
	struct audit *a = arg;
	const struct tracked *t = item;
	if (!claim(a, t, sizeof(*t)) || !claim(a, t->clients, sizeof(*t->clients)))
		return false;
	if (arena_usable(a->sh, t) < sizeof(*t) + (uint64_t)t->len ||
	    !intset_verify(t->clients, arena_usable(a->sh, t->clients)))
		return fail(a, "a damaged tracked key");
	a->tracked_items += t->clients->count;
	return true;
}

static bool check_tracking_table(struct audit *a, const struct tracking_table *table)
{
	const struct dict_check check = { claim_table, check_tracked, a };
	const char *why = NULL;
	if (!claim(a, table, sizeof(*table)))
		return false;
	return dict_verify(&table->keys, &tracked_dict_type, &check, &why) || fail(a, why);
}

static bool check_tracking(struct audit *a)
{
	const struct tracking *tr = &keyspace_root_of(a->sh)->tracking;
	const struct shardpage *page = a->sh->page;
	if (tr->table && !check_tracking_table(a, tr->table))
		return false;
	if (page->tracked_keys != (tr->table ? tr->table->keys.count : 0) ||
	    page->tracked_items != a->tracked_items)
		return fail(a, "the page's counts of tracked keys differ from the table");
	for (const struct tracking_table *t = tr->dead; t; t = t->next) {
		if (!check_tracking_table(a, t))
			return false;
	}
	return true;
}

/* ---- scripts ---- */

static bool is_bool(const bool *flag)
{
	return *(const uint8_t *)flag <= 1;
}

static bool check_text(void *item, void *arg)
{
	struct audit *a = arg;
	const struct script_text *t = item;
	if (!claim(a, t, sizeof(*t)))
		return false;
	if (arena_usable(a->sh, t) < sizeof(*t) + (uint64_t)t->len)
		return fail(a, "a script is longer than its block");
	if (!is_bool(&t->is_kept) || !is_bool(&t->is_called))
		return fail(a, "a script with impossible flags");
	a->transient += !t->is_kept;
	return true;
}

/* Does the block hold what it says it holds? */
static bool check_library(void *item, void *arg)
{
	struct audit *a = arg;
	const struct library *lib = item;
	if (!claim(a, lib, sizeof(*lib)))
		return false;
	struct library_function f;
	uint64_t room = arena_usable(a->sh, lib) - sizeof(*lib), functions = 0;
	uint64_t at = (uint64_t)lib->name_len + lib->code_len;
	if (lib->data_len > room)
		return fail(a, "a library is longer than its block");
	while (at < lib->data_len && lib->data_len - at >= sizeof(f)) {
		memcpy(&f, lib->data + at, sizeof(f));
		at += sizeof(f) + (uint64_t)f.name_len + f.text_len;
		functions++;
	}
	return (at == lib->data_len && functions == lib->functions) ||
	       fail(a, "a library's functions do not fill it");
}

static bool check_version(void *item, void *arg)
{
	struct audit *a = arg;
	const struct library_version *v = item;
	return claim(a, v, sizeof(*v)) && (v->name_len <= arena_usable(a->sh, v) - sizeof(*v) ||
					   fail(a, "a library's name is longer than its block"));
}

/* Both kinds of record begin with the pointer to the next. */
static bool check_named(struct audit *a, const void *item, const struct dict *by_name,
			const struct dict_type *type, bool (*check)(void *item, void *arg))
{
	const char *why = NULL;
	uint64_t count = 0;
	if (!dict_verify(by_name, type, &(struct dict_check){ claim_table, check, a }, &why))
		return fail(a, why);
	for (; item && count < by_name->count && arena_is_block(a->sh, item); count++)
		item = *(void *const *)item;
	return (item == NULL && count == by_name->count) ||
	       fail(a, "the list of libraries differs from their table");
}

static bool is_script_list_whole(const struct audit *a, bool is_called)
{
	const struct script_list *list = &scripts_of(a->sh)->lists[is_called];
	uint64_t count = 0, bytes = 0;
	const struct script_text *prev = NULL;
	for (const struct script_text *t = list->oldest; t; prev = t, t = t->next) {
		if (arena_block_bytes(a->sh, t) < sizeof(*t) ||
		    !dict_holds(&scripts_of(a->sh)->texts, script_dict_type.hash(t), t))
			return false;
		if (++count > a->transient || t->is_called != is_called || t->prev != prev)
			return false;
		bytes += arena_usable(a->sh, t);
	}
	return count == list->count && bytes == list->bytes && list->newest == prev;
}

static bool check_scripts(struct audit *a)
{
	const struct scripts *s = scripts_of(a->sh);
	const struct dict_check texts = { claim_table, check_text, a };
	const char *why = NULL;
	if (!dict_verify(&s->texts, &script_dict_type, &texts, &why))
		return fail(a, why);
	if (!is_script_list_whole(a, false) || !is_script_list_whole(a, true) ||
	    s->lists[false].count + s->lists[true].count != a->transient)
		return fail(a, "the list of scripts differs from their table");
	return check_named(a, s->libraries, &s->libraries_by_name, &library_dict_type,
			   check_library) &&
	       check_named(a, s->versions, &s->versions_by_name, &library_version_dict_type,
			   check_version) &&
	       (s->libraries_by_name.count == s->library_count ||
		fail(a, "the count of libraries is wrong"));
}

static bool check_groups(struct audit *a, const struct keyspace_root *root)
{
	const unsigned dbs = shardpage_dbs(a->sh->page);
	uint64_t seen[BH_DBS / 64] = { 0 };
	for (unsigned i = 1; i < BH_DBS / DB_GROUP; i++) {
		if (root->more[i] != NULL && i * DB_GROUP >= dbs)
			return fail(a, "the page's number of databases is too low");
		if (root->more[i] != NULL && !claim(a, root->more[i], sizeof(struct db_group)))
			return false;
	}
	for (unsigned db = 0; db < dbs; db++) {
		const unsigned row = keyspace_row_number(root, db);
		if (row >= dbs || (seen[row / 64] >> row % 64 & 1))
			return fail(a, "two databases share a row");
		seen[row / 64] |= 1ull << row % 64;
	}
	return true;
}

static bool check_all(struct audit *a, keyspace_others_fn others, uint64_t blocks, uint64_t bytes)
{
	const struct keyspace_root *root = keyspace_root_of(a->sh);
	if (!claim(a, root, sizeof(*root)) || !check_groups(a, root) || !check_dictionaries(a))
		return false;
	a->is_alive = true;
	for (unsigned db = 0; db < shardpage_dbs(a->sh->page); db++)
		if (!check_db(a, db))
			return false;
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		if (!check_replicated(a, &root->replicated[p]))
			return false;
	a->is_alive = false;
	if (a->folded != a->folded_by_tables)
		return fail(a, "the count of folded keys differs from the entries");
	for (const struct keyspace *ks = root->graveyard; ks != NULL; ks = ks->next) {
		if (!check_keyspace(a, ks))
			return false;
		a->dead_keys += ks->keys.count;
	}
	if (a->dead_keys != root->graveyard_len)
		return fail(a, "the graveyard's count differs from its tables");
	if (!check_dead_values(a) || !check_channels(a) || !check_tracking(a) ||
	    !check_scripts(a) || !check_dictionary_uses(a))
		return false;
	if (others != NULL)
		others(a->sh, claim_other, a);
	if (a->why != NULL)
		return false;
	if (a->blocks != blocks || a->bytes != bytes)
		return fail(a, "blocks that nobody owns");
	return true;
}

bool keyspace_verify(const struct shard *sh, keyspace_others_fn others, void (*progress)(void *arg),
		     void *arg, const char **ret_why)
{
	struct audit a = { .sh = sh, .progress = progress, .progress_arg = arg };
	uint64_t blocks, bytes;
	BH_ASSERT(!sh->tx.is_open);
	if (!arena_verify(sh, &blocks, &bytes, ret_why))
		return false;
	census_init(&a.census, sh);
	bool is_good = check_all(&a, others, blocks, bytes);
	census_fini(&a.census);
	if (!is_good)
		*ret_why = a.why != NULL ? a.why : "a damaged value";
	return is_good;
}
