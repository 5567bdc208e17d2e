/* The search process sees no open transaction, so a search in MULTI runs before or after the whole
 * of it. The coordinator finds out which is right: it compares the keys of each write before and
 * after that command, and notes where each searched index changes.
 *
 *   the index changes          the search runs
 *   not after the search       after the commit
 *   only after the search      before the transaction
 *   before and after it        never: the transaction is refused
 *
 * A later write that changes nothing also makes it run before, if possible. Otherwise it could find
 * a document that another client creates just after a DEL of that key.
 *
 * An index's version is a hash of its definition and of the documents that the transaction's writes
 * name, as the transaction finds them.
 *
 * Invariant: a transaction with an early search commits only at the version that an attempt before
 * that search has found. So it overwrites no document in a state that the search has not seen.
 */
#include "request/search_places.h"

#include "bulkhead/base/hash.h"
#include "bulkhead/base/scratch.h"
#include "bulkhead/changes/projection.h"
#include "bulkhead/command/arg.h"
#include "bulkhead/command/observer.h"
#include "bulkhead/command/search_place.h"
#include "bulkhead/command/transaction.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/schema/definition.h"
#include "bulkhead/store/catalog.h"
#include "bulkhead/store/keyspace.h"

#define REFUSED "EXECABORT Transaction discarded because it "
#define ERR_ENCLOSED \
	REFUSED "changes an index or its documents both before and after searching it; move the " \
		"search before or after those writes"
#define ERR_CURSOR REFUSED "changes an index after reading its cursor; read that outside MULTI"
#define ERR_TOO_MANY REFUSED "searches too many different indexes"

enum { EXPIRING_MS = 1000 }; /* so short a TTL counts as a removal */

/* A position is the number of places that the transaction has passed. */
struct searched_index {
	struct arg name;       /* or an alias */
	uint64_t definition;   /* a hash; 0: there is no such index */
	struct schema *schema; /* may be NULL */
	uint64_t version;
	uint32_t first_change, last_change, last_named, last_definition; /* positions */
};

struct place {
	struct search_place given;
	uint32_t index;
};

/* A key of database 0 at one moment. All 0 if it is absent or has expired. */
struct key_state {
	int type;
	bool exists;
	bool is_own; /* this transaction has written it */
	uint64_t stamp, expire_ms;
};

/* Static, because of longjmp(). begin() clears what the last transaction has left. */
static struct {
	struct searched_index indexes[CATALOG_ENTRIES_MAX];
	uint32_t index_count, position;
	struct buf *places;                  /* struct place */
	uint64_t last_stamps[BH_SHARDS_MAX]; /* before the transaction */
} check;

static struct searched_index *indexes_end(void)
{
	return check.indexes + check.index_count;
}

/* Returns NULL for a shard that takes no part. */
static const struct shard *participant(const struct exec *x, unsigned shard)
{
	if (shard == x->sh->index)
		return x->sh;
	return x->home && (x->home->shards >> shard & 1) ? &x->home->peers[shard] : NULL;
}

static void note_change(struct searched_index *ix)
{
	if (ix->first_change > check.position)
		ix->first_change = check.position;
	ix->last_change = check.position;
}

/* ---- commands with keys ---- */

static struct key_state state_of(const struct exec *x, const struct key *k)
{
	const unsigned shard = partition_shard(k->partition, x->shards);
	const struct shard *sh = participant(x, shard);
	const struct entry *e = sh ? keyspace_find(sh, 0, k) : NULL;
	if (!e || entry_is_expired(e, shard_expiry_ms(x->sh)))
		return (struct key_state){ 0 };
	return (struct key_state){ .exists = true,
				   .type = (int)entry_type(e),
				   .is_own = e->stamp > check.last_stamps[shard],
				   .stamp = e->stamp,
				   .expire_ms = entry_expire(e) };
}

static bool has_prefix(const struct schema *s, const struct key *k)
{
	for (uint32_t i = 0; s && i < s->prefix_count; i++) {
		if (word_starts_with((struct arg){ k->ptr, k->len }, s->prefixes[i]))
			return true;
	}
	return false;
}

static bool covers(const struct schema *s, const struct key *k, const struct key_state *d)
{
	return s && d->exists && d->type == projection_type(s->is_json) && has_prefix(s, k);
}

/* Returns true for EXPIRE and its kind, which update a key of any type without reading it. */
static bool sets_only_ttl(const struct command *cmd)
{
	return (cmd->acl & ACL_KEYSPACE) && cmd->key_flags == (KEY_RW | KEY_UPDATE);
}

static bool has_changed(const struct exec *y, const struct key_state *old,
			const struct key_state *now)
{
	if (!old->exists || !now->exists)
		return old->exists != now->exists;
	if (sets_only_ttl(y->cmd))
		return now->expire_ms != old->expire_ms && now->expire_ms != 0 &&
		       now->expire_ms <= shard_expiry_ms(y->sh) + EXPIRING_MS;
	return now->stamp != old->stamp;
}

static void compare(const struct exec *y, const struct key *k, const struct key_state *old)
{
	const struct key_state now = state_of(y, k);
	const uint64_t identity[] = { k->hash, old->stamp };
	for (struct searched_index *ix = check.indexes; ix < indexes_end(); ix++) {
		const bool was_covered = covers(ix->schema, k, old);
		if (was_covered && !old->is_own)
			ix->version += hash_bytes(identity, sizeof(identity));
		if (has_changed(y, old, &now) && (was_covered || covers(ix->schema, k, &now)))
			note_change(ix);
		if (was_covered || (!old->exists && !now.exists && has_prefix(ix->schema, k)))
			ix->last_named = check.position;
	}
}

/* Copies the names, because those of FT.DROPINDEX DD lie in the entries that it removes. A write
 * with keys runs no other command, so the static memory has one user. */
static void run_with_keys(struct exec *x, struct exec *y, unsigned shard, uint32_t count)
{
	static struct scratch refs_memory, keys_memory;
	static struct scratch_buf names_memory;
	struct key_ref *refs = scratch_take(&refs_memory, count * sizeof(*refs));
	struct {
		struct key key;
		struct key_state old;
	} *keys = scratch_take(&keys_memory, count * sizeof(*keys));
	struct buf *names = scratch_buffer(&names_memory);
	if (command_keys(y->cmd, y->argc, y->argv, refs, count) != (int)count) {
		y->is_foreign = true; /* the proxy has changed an argument */
		return;
	}
	for (uint32_t i = 0; i < count; i++)
		buf_append(names, y->argv[refs[i].index].ptr, y->argv[refs[i].index].len);
	for (size_t i = 0, at = 0; i < count; at += keys[i++].key.len) {
		key_init(&keys[i].key, names->data + at, y->argv[refs[i].index].len);
		keys[i].old = state_of(y, &keys[i].key);
	}
	command_run_unobserved(x, y, shard);
	if (!y->is_aborted && !y->needs_all)
		exec_catch_up(y);
	for (uint32_t i = 0; i < count && !y->is_aborted; i++)
		compare(y, &keys[i].key, &keys[i].old);
}

/* ---- commands without keys ---- */

/* Returns true if the name has another definition than at the last call. */
static bool resolve(const struct shard *sh, struct searched_index *ix)
{
	struct catalog_entry entry, alias;
	struct search_error error;
	const struct library *lib = catalog_find(sh, CATALOG_INDEX, ix->name, &entry);
	if (!lib && catalog_find(sh, CATALOG_ALIAS, ix->name, &alias))
		lib = catalog_find(sh, CATALOG_INDEX, alias.text, &entry);
	const uint64_t definition = lib ? hash_bytes(lib->sha, sizeof(lib->sha)) : 0;
	if (definition == ix->definition)
		return false;
	ix->definition = definition;
	schema_release(ix->schema);
	ix->schema = lib ? schema_load(entry.text, &error) : NULL;
	return true;
}

static bool is_database_0(const struct arg *a)
{
	int64_t db;
	return arg_int(a, 0, 0, &db);
}

static bool replaces_database_0(const struct exec *y)
{
	if (y->cmd->id == COMMAND_swapdb)
		return is_database_0(&y->argv[1]) != is_database_0(&y->argv[2]);
	return y->cmd->id == COMMAND_flushall || (y->cmd->id == COMMAND_flushdb && y->db == 0);
}

static void run_without_keys(struct exec *x, struct exec *y, unsigned shard)
{
	command_run_unobserved(x, y, shard);
	if (y->is_error || y->is_aborted)
		return;
	for (struct searched_index *ix = check.indexes; ix < indexes_end(); ix++) {
		if (ix->schema && replaces_database_0(y)) {
			/* Any write of another client may have added a document. */
			ix->version += hash_bytes(check.last_stamps, x->shards * sizeof(uint64_t));
			note_change(ix);
		}
		if (resolve(x->sh, ix)) {
			ix->last_definition = check.position;
			note_change(ix);
		}
	}
}

/* ---- the transaction ---- */

/* Returns NULL if there are too many. */
static struct searched_index *index_named(const struct shard *sh, struct arg name)
{
	for (struct searched_index *ix = check.indexes; ix < indexes_end(); ix++) {
		if (word_equals(ix->name, name))
			return ix;
	}
	if (check.index_count == CATALOG_ENTRIES_MAX)
		return NULL;
	struct searched_index *ix = &check.indexes[check.index_count++];
	*ix = (struct searched_index){ .name = name, .first_change = UINT32_MAX };
	(void)resolve(sh, ix);
	ix->version = ix->definition;
	return ix;
}

static void add_place(struct exec *x, const struct arg *argv)
{
	const struct searched_index *ix = index_named(x->sh, argv[SEARCH_PLACE_INDEX_ARG]);
	struct place place = { 0 };
	if (argv[SEARCH_PLACE_ARG].len != sizeof(place.given)) {
		x->is_foreign = true; /* of a proxy that breaks the rules */
	} else if (!ix) {
		exec_abort(x, ERR_TOO_MANY);
	} else {
		memcpy(&place.given, argv[SEARCH_PLACE_ARG].ptr, sizeof(place.given));
		place.index = (uint32_t)(ix - check.indexes);
		buf_append(check.places, &place, sizeof(place));
	}
}

static void forget_indexes(void)
{
	while (check.index_count > 0)
		schema_release(check.indexes[--check.index_count].schema);
}

static bool begin(struct exec *x)
{
	static struct scratch_buf memory;
	struct transaction_head head = { 0 };
	forget_indexes();
	check.places = scratch_buffer(&memory);
	(void)transaction_read_head(x, &head);
	for (uint32_t i = 0, at = TRANSACTION_ARGS; i < head.count; i++) {
		const struct transaction_entry e = transaction_entry_at(x, i);
		if (e.command == COMMAND_shard_search_cut && !x->is_aborted)
			add_place(x, &x->argv[at]);
		at += e.argc;
	}
	if (check.places->len == 0)
		return false;
	check.position = 0;
	for (unsigned i = 0; i < x->shards; i++) {
		const struct shard *sh = participant(x, i);
		check.last_stamps[i] = sh ? sh->page->hlc : 0;
	}
	return true;
}

static void run_write(struct exec *x, struct exec *y, unsigned shard)
{
	struct key_ref first;
	const int count = command_keys(y->cmd, y->argc, y->argv, &first, 1);
	if (count > 0)
		run_with_keys(x, y, shard, (uint32_t)count);
	else
		run_without_keys(x, y, shard);
}

static void run(struct exec *x, struct exec *y, unsigned shard)
{
	if (y->cmd->id == COMMAND_shard_search_cut) {
		check.position++;
		resp_write_ok(y->reply);
	} else if (y->cmd->flags & CMD_WRITE) {
		run_write(x, y, shard);
	} else {
		command_run_unobserved(x, y, shard);
	}
}

/* Returns the version at which the search at that position has to run early, or 0. */
static uint64_t judge(struct exec *x, const struct place *place, uint32_t position)
{
	const struct searched_index *ix = &check.indexes[place->index];
	const bool is_changed_before = ix->first_change <= position;
	if (place->given.is_of_cursor) {
		if (ix->last_definition > position)
			exec_abort(x, ERR_CURSOR);
		return ix->last_change > position;
	}
	if (ix->last_change > position && is_changed_before)
		exec_abort(x, ERR_ENCLOSED);
	const bool may_be_early = !is_changed_before && !place->given.has_obstacle;
	return ix->last_change > position || (may_be_early && ix->last_named > position)
		       ? ix->version | 1
		       : 0;
}

static void end(struct exec *x)
{
	static struct scratch_buf memory;
	struct buf *versions = scratch_buffer(&memory);
	const struct place *places = (const void *)check.places->data;
	bool is_right = true;
	for (uint32_t i = 0; i < check.places->len / sizeof(*places) && !x->is_aborted; i++) {
		const uint64_t version = judge(x, &places[i], i);
		is_right &= version == places[i].given.version;
		buf_append(versions, &version, sizeof(version));
	}
	forget_indexes();
	if (is_right || x->is_aborted)
		return;
	x->is_aborted = true;
	buf_clear(x->reply);
	resp_write_bulk(x->reply, versions->data, versions->len);
}

void search_places_install(void)
{
	static const struct exec_observer observer = { begin, run, end };
	command_set_observer(&observer);
}
