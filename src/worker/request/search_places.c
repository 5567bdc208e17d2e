/* The search process sees no open transaction, so a search in MULTI runs before or after the whole
 * of it, with an overlay (changes/overlay.h) that makes the index look as it does at its place. The
 * coordinator sees the keys of each write, also in scripts, and takes the first plan that works:
 *
 *   the search runs      its overlay has
 *   after the commit     nothing, if no write names a document of the index
 *   before it            the documents that earlier writes name, and the absent keys of later ones
 *   after it             the documents that earlier and later writes name, as of its place
 *   before or after it   the whole index, if the transaction redefines it on both sides
 *
 * Running before comes first, because a search that fails can then stop the transaction, and the
 * overlay hides no part of another client's transaction. A version is a hash of the overlay, and of
 * the named documents as the transaction finds them.
 *
 * A *trailing* search is one after which no write names a document of its index. It never causes a
 * refusal: if the earlier documents are unknown or too large, it follows the commit without them.
 *
 * Invariant: a transaction with an early search commits only at the version that an attempt before
 * that search has found. So it overwrites no document in a state that the search has not seen.
 */
#include "request/search_places.h"

#include <sys/param.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/scratch.h"
#include "bulkhead/search/changes/overlay.h"
#include "bulkhead/search/changes/source.h"
#include "bulkhead/command/arg.h"
#include "bulkhead/command/observer.h"
#include "bulkhead/command/search_place.h"
#include "bulkhead/command/transaction.h"
#include "bulkhead/crdt/wire.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/memory.h"

#define REFUSED "EXECABORT Transaction discarded because "
#define ERR_TOO_LARGE \
	REFUSED "the documents that it changes around a search are too large to be copied; " \
		"search outside MULTI"
#define ERR_CURSOR REFUSED "it drops an index after reading its cursor; read that outside MULTI"
#define ERR_TOO_MANY REFUSED "it searches too many different indexes"

enum {
	EXPIRING_MS = 1000, /* so short a TTL counts as a removal */
	LOG_BYTES_MIN = 1 << 20,
	MEMORY_SHARE = 8, /* a record is copied that often on its way */
};

/* A position is the number of places that the transaction has passed. An index is *redefined* when
 * its name gets another definition, or all its keys are replaced. */
struct searched_index {
	struct arg name;       /* or an alias */
	uint64_t definition;   /* a hash; 0: there is no such index */
	struct schema *schema; /* may be NULL */
	struct overlay_index source;
	uint64_t version;
	uint32_t last_place, last_change, last_named, last_absent, last_redefined; /* positions */
	/* What the earlier records from `base_at` on change. */
	enum base { BASE_INDEX, BASE_UNKNOWN, BASE_EMPTY } base;
	uint32_t base_at;
	bool was_named;
	bool needs_later;        /* a search may have to run after the commit */
	struct search_span head; /* of its overlays; empty: it is not written yet */
	struct buf unrecorded;   /* the keys that were named since its last place */
	struct overlay_log earlier, later;
	uint32_t sent_at[SEARCH_SPANS]; /* of those logs in the plans; 0: they are not there */
};

struct place {
	struct search_place given;
	struct searched_index *index;
	bool may_lead;
	bool has_earlier; /* exact records of earlier writes, which a late search can use too */
	/* Of the index, when the transaction was here. */
	enum base base;
	enum overlay_quality quality;
	uint64_t lineage, digest;
	struct search_span head, earlier;
	uint32_t later_at;
};

/* A key of database 0 at one moment. All 0 if it is absent or has expired. */
struct key_state {
	int type;
	bool exists;
	bool is_own;    /* this transaction has written it */
	bool is_recent; /* and has done so since the last place */
	uint64_t stamp, expire_ms;
};

/* Static, because of longjmp(). search_places_forget() clears what a transaction has left. */
static struct {
	struct searched_index indexes[CATALOG_ENTRIES_MAX];
	uint32_t index_count, position;
	struct buf places; /* struct place */
	struct buf heads;  /* and at the end, the logs that the plans need */
	struct overlay_room earlier_room, later_room;
	size_t first_mark_at;                 /* of its reply, in that of EXEC */
	uint64_t last_stamps[BH_SHARDS_MAX];  /* before the transaction */
	uint64_t place_stamps[BH_SHARDS_MAX]; /* at the last place */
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

static void read_stamps(const struct exec *x, uint64_t stamps[BH_SHARDS_MAX])
{
	for (unsigned i = 0; i < x->shards; i++) {
		const struct shard *sh = participant(x, i);
		stamps[i] = sh ? sh->page->hlc : 0;
	}
}

/* ---- commands with keys ---- */

static const struct entry *find(const struct exec *x, const struct key *k)
{
	const struct shard *sh = participant(x, partition_shard(k->partition, x->shards));
	const struct entry *e = sh ? keyspace_find(sh, 0, k) : NULL;
	return e && !entry_is_expired(e, shard_expiry_ms(x->sh)) ? e : NULL;
}

static struct key_state state_of(const struct exec *x, const struct key *k)
{
	const unsigned shard = partition_shard(k->partition, x->shards);
	const struct entry *e = find(x, k);
	if (!e)
		return (struct key_state){ 0 };
	return (struct key_state){ .exists = true,
				   .type = (int)entry_type(e),
				   .is_own = e->stamp > check.last_stamps[shard],
				   .is_recent = e->stamp > check.place_stamps[shard],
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

/* Records the key as the places so far have seen it. A recent key has such a record. */
static void before_write(const struct exec *y, const struct key *k, const struct key_state *old)
{
	const struct arg name = { k->ptr, k->len };
	for (struct searched_index *ix = check.indexes; ix < indexes_end(); ix++) {
		if (ix->head.len == 0 || old->is_recent || !has_prefix(ix->schema, k))
			continue;
		if (!covers(ix->schema, k, old))
			overlay_add_name(&ix->later, name, OVERLAY_ABSENT);
		else if (ix->needs_later)
			overlay_add(&ix->later, &ix->source, name, find(y, k));
		else
			overlay_add_name(&ix->later, name, OVERLAY_UNCHANGED);
	}
}

static void after_write(const struct exec *y, const struct key *k, const struct key_state *old)
{
	const struct key_state now = state_of(y, k);
	const uint64_t identity[] = { k->hash, old->stamp };
	for (struct searched_index *ix = check.indexes; ix < indexes_end(); ix++) {
		const bool was_covered = covers(ix->schema, k, old);
		const bool is_document = was_covered || covers(ix->schema, k, &now);
		if (!is_document && (old->exists || now.exists || !has_prefix(ix->schema, k)))
			continue;
		if (was_covered && !old->is_own)
			ix->version += hash_bytes(identity, sizeof(identity));
		if (has_changed(y, old, &now))
			ix->last_change = check.position;
		if (!was_covered)
			ix->last_absent = check.position;
		if (check.position <= ix->last_place && !(was_covered && old->is_recent))
			wire_put_bytes(&ix->unrecorded, (struct slice){ k->ptr, k->len });
		ix->last_named = check.position;
		ix->was_named = true;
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
		before_write(y, &keys[i].key, &keys[i].old);
	}
	command_run_unobserved(x, y, shard);
	if (!y->is_aborted && !y->needs_all)
		exec_catch_up(y);
	for (uint32_t i = 0; i < count && !y->is_aborted; i++)
		after_write(y, &keys[i].key, &keys[i].old);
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
	ix->source.definition = lib ? entry : (struct catalog_entry){ 0 };
	if (definition == ix->definition)
		return false;
	ix->definition = definition;
	projection_destroy(ix->source.projection);
	schema_release(ix->schema);
	const struct schema *s = ix->schema = lib ? schema_load(entry.text, &error) : NULL;
	ix->source.projection = s ? projection_create(&s->selection, s->is_json) : NULL;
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
		const bool is_replaced = ix->schema && replaces_database_0(y);
		if (is_replaced) /* any write of another client may have added a document */
			ix->version += hash_bytes(check.last_stamps, x->shards * sizeof(uint64_t));
		if (!resolve(x->sh, ix) && !is_replaced)
			continue;
		ix->last_redefined = ix->last_change = ix->last_named = check.position;
		ix->base = BASE_UNKNOWN;
		ix->head.len = 0;
	}
}

/* ---- places ---- */

struct walk {
	const struct exec *x;
	struct searched_index *index;
};

static void record(struct arg name, uint64_t stamp, void *walk)
{
	const struct walk *w = walk;
	struct key k;
	(void)stamp;
	key_init(&k, name.ptr, name.len);
	overlay_add(&w->index->earlier, &w->index->source, name, find(w->x, &k));
}

static void copy_index(const struct exec *x, struct searched_index *ix)
{
	enum { STEP_WORK = 1 << 20, CURSOR_PARTITION_SHIFT = 48 };
	struct changes_census c = { .definition = ix->source.definition,
				    .schema = ix->schema,
				    .now_ms = ix->source.now_ms,
				    .on_key = record,
				    .arg = &(struct walk){ x, ix } };
	ix->base = BASE_EMPTY;
	ix->base_at = (uint32_t)ix->earlier.records.len;
	ix->earlier.digest = hash_bytes(c.definition.text.ptr, c.definition.text.len);
	ix->head.len = 0;
	buf_clear(&ix->unrecorded);
	while (ix->schema && ix->earlier.quality != OVERLAY_LACKS_KEYS) {
		const unsigned partition = (unsigned)(c.cursor >> CURSOR_PARTITION_SHIFT);
		if (partition >= BH_PARTITIONS)
			return;
		const struct shard *sh = participant(x, partition_shard(partition, x->shards));
		c.work = STEP_WORK;
		if (sh)
			changes_census_step(&c, sh, x->shards);
		else
			ix->earlier.quality = OVERLAY_LACKS_KEYS; /* a script will ask for all */
	}
}

static void record_earlier(const struct exec *x, struct searched_index *ix)
{
	struct wire names = wire_of(slice_of_buf(&ix->unrecorded));
	while (ix->base != BASE_UNKNOWN && names.left > 0) {
		const struct slice name = wire_bytes(&names);
		record((struct arg){ name.ptr, (uint32_t)name.len }, 0, &(struct walk){ x, ix });
	}
	buf_clear(&ix->unrecorded);
	ix->earlier.digest = hash_bytes(&ix->earlier.digest, sizeof(uint64_t));
	if (ix->head.len > 0)
		return;
	ix->head.at = (uint32_t)check.heads.len;
	overlay_write_head(&check.heads, &ix->source, ix->base == BASE_EMPTY);
	ix->head.len = (uint32_t)check.heads.len - ix->head.at;
	check.earlier_room.used_bytes += ix->head.len;
}

static void pass_place(struct exec *x, struct place *p)
{
	struct searched_index *ix = p->index;
	if (p->given.needs_copy && ix->base != BASE_EMPTY)
		copy_index(x, ix);
	record_earlier(x, ix);
	p->base = ix->base;
	p->quality = ix->earlier.quality;
	p->lineage = ix->source.definition.head.lineage;
	p->digest = ix->earlier.digest;
	p->head = ix->head;
	p->earlier = (struct search_span){ ix->base_at,
					   (uint32_t)ix->earlier.records.len - ix->base_at };
	p->later_at = (uint32_t)ix->later.records.len;
	p->has_earlier = p->base == BASE_INDEX && p->quality == OVERLAY_EXACT &&
			 p->earlier.len > 0 && p->given.order != SEARCH_HAS_FAILED;
	/* A cursor must not keep rows of an attempt that may never commit. */
	p->may_lead = p->given.order == SEARCH_MAY_LEAD && p->base != BASE_UNKNOWN &&
		      p->quality == OVERLAY_EXACT &&
		      !(p->given.is_of_cursor && (ix->was_named || p->base != BASE_INDEX));
	ix->needs_later |= !p->may_lead;
	read_stamps(x, check.place_stamps);
}

/* ---- plans ---- */

enum method { PLAIN, EARLY, LATE, LATE_COPY, HOLD, ASK_FOR_COPY, REFUSE };

static bool is_trailing(const struct place *p, uint32_t position)
{
	return p->index->last_named <= position;
}

static enum method choose(const struct place *p, uint32_t position)
{
	const struct searched_index *ix = p->index;
	const bool is_redefined = ix->last_redefined > position;
	const bool is_of_cursor = p->given.is_of_cursor;
	if ((is_trailing(p, position) && !p->has_earlier) || (is_of_cursor && p->lineage == 0))
		return PLAIN;
	/* Each repetition would leave a cursor open. */
	if (is_trailing(p, position))
		return p->may_lead && !p->given.opens_cursor ? EARLY : LATE;
	if (is_of_cursor && p->lineage != ix->source.definition.head.lineage)
		return REFUSE;
	if (p->may_lead)
		return is_of_cursor ? HOLD : EARLY;
	if (p->base != BASE_EMPTY && !is_redefined && ix->later.quality == OVERLAY_EXACT)
		return LATE;
	if (ix->last_change <= position)
		return PLAIN;
	if (is_of_cursor)
		return HOLD;
	if (p->base == BASE_EMPTY && p->quality == OVERLAY_EXACT)
		return LATE_COPY;
	/* If the search needs a value that was not copied, it fails before anything has changed. */
	if (p->base != BASE_UNKNOWN && p->quality != OVERLAY_LACKS_KEYS &&
	    p->given.order < SEARCH_MUST_FOLLOW)
		return EARLY;
	/* After a redefinition all shards take part, as a copy needs them to. */
	return (is_redefined || p->base == BASE_UNKNOWN) && !p->given.needs_copy ? ASK_FOR_COPY
										 : REFUSE;
}

/* Returns what the proxy should have sent. */
static struct search_place right_place(const struct place *p, enum method method)
{
	struct search_place right = p->given;
	right.needs_copy |= method == ASK_FOR_COPY;
	right.version = method == HOLD;
	if (method == EARLY)
		right.version = (p->digest + (p->base == BASE_INDEX ? p->index->version : 0)) | 1;
	return right;
}

/* Each log is sent once, and its overlays share it. */
static struct search_span send_log(struct searched_index *ix, unsigned part,
				   struct search_span span)
{
	const struct buf *log = part == SEARCH_EARLIER ? &ix->earlier.records : &ix->later.records;
	if (span.len > 0 && ix->sent_at[part] == 0) {
		ix->sent_at[part] = (uint32_t)check.heads.len;
		buf_append(&check.heads, log->data, log->len);
	}
	return (struct search_span){ ix->sent_at[part] + span.at, span.len };
}

static void add_overlay(const struct place *p, uint32_t position, enum method method,
			struct search_span overlay[SEARCH_SPANS])
{
	struct searched_index *ix = p->index;
	const struct search_span later = { p->later_at,
					   (uint32_t)ix->later.records.len - p->later_at };
	/* A key can come and go between two attempts, which leaves the version as it is. */
	const bool hides_keys = ix->last_absent > position && ix->last_redefined <= position &&
				ix->later.quality == OVERLAY_EXACT;
	if (method == LATE ? p->has_earlier : p->earlier.len > 0)
		overlay[SEARCH_EARLIER] = send_log(ix, SEARCH_EARLIER, p->earlier);
	if (method == LATE || hides_keys)
		overlay[SEARCH_LATER] = send_log(ix, SEARCH_LATER, later);
	if (p->base == BASE_EMPTY || overlay[SEARCH_EARLIER].len + overlay[SEARCH_LATER].len > 0)
		overlay[SEARCH_HEAD] = p->head;
}

static struct place *place_at(uint32_t position)
{
	return (struct place *)(void *)check.places.data + position;
}

static void omit_earlier_if_full(const struct exec *x)
{
	const uint64_t bytes = check.earlier_room.used_bytes + check.later_room.used_bytes +
			       check.position * sizeof(struct search_plan);
	if (memory_allows_reply(x->sh, x->reply, bytes))
		return;
	for (uint32_t i = 0; i < check.position; i++)
		place_at(i)->has_earlier = false;
}

/* Returns true if the proxy has acted on these plans. */
static bool judge(struct exec *x)
{
	bool is_right = true;
	for (uint32_t i = 0; i < check.position && !x->is_aborted; i++) {
		const struct place *p = place_at(i);
		const enum method method = choose(p, i);
		const struct search_place right = right_place(p, method);
		if (method == REFUSE)
			exec_abort(x, p->given.is_of_cursor ? ERR_CURSOR : ERR_TOO_LARGE);
		is_right &= right.version == p->given.version &&
			    right.needs_copy == p->given.needs_copy;
	}
	return is_right;
}

/* Has only the overlays of the searches that run next. Returns false if there are none. */
static bool write_plans(struct buf *out, bool commits)
{
	bool has_overlay = false;
	for (uint32_t i = 0; i < check.position; i++) {
		const enum method method = choose(place_at(i), i);
		struct search_plan plan = { .place = right_place(place_at(i), method),
					    .is_trailing = is_trailing(place_at(i), i) };
		if (commits ? method == LATE || method == LATE_COPY : method == EARLY)
			add_overlay(place_at(i), i, method, plan.overlay);
		has_overlay |= plan.overlay[SEARCH_HEAD].len > 0;
		buf_append(out, &plan, sizeof(plan));
	}
	return has_overlay;
}

/* Puts the plans where `len` bytes of the reply are. */
static void reply_with_plans(struct exec *x, const struct buf *plans, size_t at, size_t len)
{
	static struct scratch_buf memory;
	struct buf *reply = x->reply, *rest = scratch_buffer(&memory);
	const size_t bytes = plans->len + check.heads.len;
	if (!memory_allows_reply(x->sh, reply, bytes)) {
		exec_abort(x, REFUSED "of: " ERR_OOM_NODE);
		return;
	}
	buf_append(rest, reply->data + at + len, reply->len - at - len);
	reply->len = at;
	buf_printf(reply, "$%zu\r\n", bytes);
	buf_append(reply, plans->data, plans->len);
	buf_append(reply, check.heads.data, check.heads.len);
	buf_append_str(reply, "\r\n");
	buf_append(reply, rest->data, rest->len);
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
	*ix = (struct searched_index){ .name = name,
				       .source.now_ms = shard_expiry_ms(sh),
				       .earlier.room = &check.earlier_room,
				       .later.room = &check.later_room };
	(void)resolve(sh, ix);
	ix->version = ix->definition;
	return ix;
}

static void add_place(struct exec *x, const struct arg *argv)
{
	struct place place = { .index = index_named(x->sh, argv[SEARCH_PLACE_INDEX_ARG]) };
	if (argv[SEARCH_PLACE_ARG].len != sizeof(place.given)) {
		x->is_foreign = true; /* of a proxy that breaks the rules */
	} else if (!place.index) {
		exec_abort(x, ERR_TOO_MANY);
	} else {
		memcpy(&place.given, argv[SEARCH_PLACE_ARG].ptr, sizeof(place.given));
		place.index->last_place = (uint32_t)(check.places.len / sizeof(place));
		buf_append(&check.places, &place, sizeof(place));
	}
}

void search_places_forget(void)
{
	if (check.index_count == 0)
		return;
	for (struct searched_index *ix = check.indexes; ix < indexes_end(); ix++) {
		projection_destroy(ix->source.projection);
		schema_release(ix->schema);
		buf_free(&ix->unrecorded);
		buf_free(&ix->earlier.records);
		buf_free(&ix->later.records);
	}
	check.index_count = 0;
	buf_free(&check.places);
	buf_free(&check.heads);
}

static bool begin(struct exec *x)
{
	struct transaction_head head = { 0 };
	search_places_forget();
	(void)transaction_read_head(x, &head);
	for (uint32_t i = 0, at = TRANSACTION_ARGS; i < head.count; i++) {
		const struct transaction_entry e = transaction_entry_at(x, i);
		if (e.command == COMMAND_shard_search_cut && !x->is_aborted)
			add_place(x, &x->argv[at]);
		at += e.argc;
	}
	if (check.places.len == 0)
		return false;
	const uint64_t bytes = MAX(memory_room(x->sh) / MEMORY_SHARE, LOG_BYTES_MIN);
	check.earlier_room = check.later_room =
		(struct overlay_room){ .bytes_max = MIN(bytes, OVERLAY_LOG_BYTES_MAX) };
	check.position = 0;
	read_stamps(x, check.last_stamps);
	read_stamps(x, check.place_stamps);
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
		if (check.position == 0)
			check.first_mark_at = x->reply->len;
		pass_place(x, place_at(check.position++));
		y->is_aborted = check.heads.len > OVERLAY_LOG_BYTES_MAX;
		resp_write_ok(y->reply);
	} else if (y->cmd->flags & CMD_WRITE) {
		run_write(x, y, shard);
	} else {
		command_run_unobserved(x, y, shard);
	}
}

static void end(struct exec *x)
{
	static struct scratch_buf memory;
	struct buf *plans = scratch_buffer(&memory);
	omit_earlier_if_full(x);
	const bool commits = judge(x);
	if (!x->is_aborted && (write_plans(plans, commits) || !commits))
		reply_with_plans(x, plans, commits ? check.first_mark_at : 0,
				 commits ? strlen("+OK\r\n") : x->reply->len);
	x->is_aborted |= !commits;
	search_places_forget();
}

void search_places_install(void)
{
	static const struct exec_observer observer = { begin, run, end };
	command_set_observer(&observer);
}
