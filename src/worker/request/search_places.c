/* The search process sees no open transaction, so a search in MULTI runs before or after the whole
 * of it, with an overlay (changes/overlay.h) that makes the index look as it does at its place. The
 * coordinator sees the keys of each write, also in scripts, and takes the first plan that works:
 *
 *   the search runs      its overlay has
 *   after the commit     no document, if no later write names one of the index
 *   before it            the documents that earlier writes name
 *   after it             the documents that later writes name, as of its place
 *   before or after it   the whole index, if the transaction redefines it on both sides
 *
 * Running before comes first, because a search that fails can then stop the transaction. A version
 * is a hash of the overlay, and of the named documents as the transaction finds them.
 *
 * A search says what it needs of large values by running: an early one when a hit lacks its
 * content, and a late one in a *rehearsal* without documents, if whole values are too large.
 *
 * The attempt ends by opening a snapshot on all shards, which hides what other clients write from
 * then on. A transaction that names no document needs it too, since its reads and WATCH can tell.
 *
 * Invariant: a transaction with an early search commits only at the version that an attempt before
 * that search has found. So it overwrites no document in a state that the search has not seen.
 */
#include "request/request.h"

#include <sys/param.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/scratch.h"
#include "bulkhead/search/changes/overlay.h"
#include "bulkhead/command/arg.h"
#include "bulkhead/command/observer.h"
#include "bulkhead/command/run.h"
#include "bulkhead/command/search_place.h"
#include "bulkhead/crdt/wire.h"
#include "bulkhead/ipc/searchpage.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/memory.h"

#define REFUSED "EXECABORT Transaction discarded because "
#define ERR_TOO_LARGE \
	REFUSED "of: OOM 'node-memory' has no room to copy the documents that it changes around " \
		"a search; search outside MULTI"
#define ERR_CURSOR REFUSED "it drops an index after reading its cursor; read that outside MULTI"
#define REPLY_BYTES_MAX (UINT32_MAX - 32) /* of one element, without its header */

enum {
	EXPIRING_MS = 1000, /* so short a TTL counts as a removal */
	/* A rehearsal costs an attempt, so it is for later values beyond this. */
	UNREHEARSED_BYTES = 16 << 20,
};

/* A position is the number of places that the transaction has passed. An index is *redefined* when
 * its name gets another definition, or all its keys are replaced. */
struct searched_index {
	struct arg name;       /* or an alias */
	uint64_t definition;   /* a hash; 0: there is no such index */
	struct schema *schema; /* may be NULL */
	struct overlay_index source;
	uint64_t version;
	uint32_t last_place, last_change, last_named, last_redefined; /* positions */
	/* What the earlier records from `base_at` on change. */
	enum base { BASE_INDEX, BASE_UNKNOWN, BASE_EMPTY } base;
	uint32_t base_at;
	bool was_named;          /* or redefined */
	bool needs_later;        /* a search may have to run after the commit */
	bool has_follower;       /* a search should not run before it */
	struct search_span head; /* of its overlays; empty: it is not written yet */
	struct buf
		unrecorded; /* the keys that were named since its last place: key | is_spared u8 */
	struct overlay_log earlier, later, content;
	uint32_t earlier_at, later_at, content_at; /* in the plans' bytes; 0: it is not there */
	uint32_t last_overlaid; /* the position after its last place with an overlay */
};

struct place {
	struct search_place given;
	struct search_span needs; /* in check.needs, with their mark */
	struct searched_index *index;
	bool may_lead;
	/* Of the index, when the transaction was here. */
	bool has_index, was_named;
	enum base base;
	enum overlay_quality quality;
	uint64_t lineage, digest;
	struct search_span head, earlier, content;
	uint32_t later_at;
};

/* A key of database 0 at one moment. All 0 if it is absent or has expired. */
struct key_state {
	int type;
	bool exists;
	bool is_own; /* this transaction has written it */
	uint64_t stamp, expire_ms;
};

/* Static, because of longjmp(). search_places_forget() clears what a transaction has left. */
static struct {
	struct searched_index *indexes;
	struct hash_map names; /* of each: 1 + its number in `indexes`, once it is there */
	uint32_t index_count, position;
	uint32_t last_write;      /* the position of the last command that may write */
	struct buf places;        /* struct place */
	struct buf heads;         /* and at the end, the logs that the plans need */
	struct buf needs;         /* of all places */
	struct hash_map recorded; /* since the last place: is_first_record() */
	struct overlay_room head_room, earlier_room, later_room;
	bool lacks_content;                  /* that the needs of some place ask for */
	size_t first_mark_at;                /* of its reply, in that of EXEC */
	uint64_t last_stamps[BH_SHARDS_MAX]; /* before the transaction */
} check;

static struct searched_index *indexes_end(void)
{
	return check.indexes + check.index_count;
}

static void read_stamps(const struct exec *x, uint64_t stamps[BH_SHARDS_MAX])
{
	for (unsigned i = 0; i < x->shards; i++) {
		const struct shard *sh = exec_participant(x, i);
		stamps[i] = sh ? sh->page->hlc : 0;
	}
}

/* ---- one record for each key and place ---- */

/* Returns true once between two places. A record with the document also serves for one without. */
static bool is_first_record(const struct overlay_log *log, const struct key *k, bool is_spared)
{
	enum { WITHOUT_DOCUMENT = 1, WITH_DOCUMENT = 2 };
	const uint64_t identity[] = { (uintptr_t)log, k->hash };
	const uint64_t kind = is_spared ? WITHOUT_DOCUMENT : WITH_DOCUMENT;
	uint64_t *recorded = hash_map_at(&check.recorded, hash_bytes(identity, sizeof(identity)));
	if (*recorded >= kind)
		return false;
	*recorded = kind;
	return true;
}

/* ---- commands with keys ---- */

static const struct entry *find(const struct exec *x, const struct key *k)
{
	const struct shard *sh = exec_participant(x, partition_shard(k->partition, x->shards));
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
				   .stamp = e->stamp,
				   .expire_ms = entry_expire(e) };
}

static bool has_prefix(const struct schema *s, const struct key *k)
{
	return s && schema_covers(s, (struct arg){ k->ptr, k->len });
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

/* A key of a command. */
struct written_key {
	struct key key;
	struct key_state old;
	uint32_t index; /* of its argument */
};

/* Returns true if the command cannot change the key's document, as the key is now. */
static bool is_spared(const struct exec *y, const struct searched_index *ix,
		      const struct written_key *w)
{
	return (y->cmd->acl & (ix->schema->is_json ? ACL_JSON : ACL_HASH)) &&
	       overlay_is_spared(&ix->source, find(y, &w->key), y->argv + w->index + 1,
				 y->argc - w->index - 1);
}

/* Records the key as the places so far have seen it. Only an exact log is of use. */
static void before_write(const struct exec *y, const struct written_key *w)
{
	const struct key *k = &w->key;
	for (struct searched_index *ix = check.indexes; ix < indexes_end(); ix++) {
		if (!ix->needs_later || ix->head.len == 0 || ix->later.quality != OVERLAY_EXACT ||
		    !has_prefix(ix->schema, k))
			continue;
		const bool spares = is_spared(y, ix, w);
		if (is_first_record(&ix->later, k, spares))
			overlay_add(&ix->later, &ix->source, (struct arg){ k->ptr, k->len },
				    find(y, k), spares);
	}
}

static void note_unrecorded(struct searched_index *ix, const struct key *k, bool spares)
{
	if (!is_first_record(&ix->earlier, k, spares))
		return;
	wire_put_bytes(&ix->unrecorded, (struct slice){ k->ptr, k->len });
	wire_put_u8(&ix->unrecorded, spares);
}

static void after_write(const struct exec *y, const struct written_key *w)
{
	const struct key *k = &w->key;
	const struct key_state *old = &w->old, now = state_of(y, k);
	const bool is_changed = has_changed(y, old, &now);
	const bool is_renewed = sets_only_ttl(y->cmd) && !is_changed;
	const uint64_t identity[] = { k->hash, old->stamp };
	for (struct searched_index *ix = check.indexes; ix < indexes_end(); ix++) {
		const bool was_covered = covers(ix->schema, k, old);
		const bool is_document = was_covered || covers(ix->schema, k, &now);
		if (!is_document && (old->exists || now.exists || !has_prefix(ix->schema, k)))
			continue;
		if (was_covered && !old->is_own)
			ix->version += hash_bytes(identity, sizeof(identity));
		if (is_changed)
			ix->last_change = check.position;
		if (check.position <= ix->last_place)
			note_unrecorded(ix, k,
					was_covered && (is_spared(y, ix, w) ||
							(is_renewed &&
							 overlay_ignores_stamps(&ix->source))));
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
	struct written_key *keys = scratch_take(&keys_memory, count * sizeof(*keys));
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
		keys[i].index = refs[i].index;
		before_write(y, &keys[i]);
	}
	command_run_unobserved(x, y, shard);
	if (!y->is_aborted && !y->needs_all)
		exec_catch_up(y);
	for (uint32_t i = 0; i < count && !y->is_aborted; i++)
		after_write(y, &keys[i]);
}

/* ---- commands without keys ---- */

/* Returns true if the name has another definition than at the last call. */
static bool resolve(const struct shard *sh, struct searched_index *ix)
{
	struct catalog_entry entry;
	struct search_error error;
	const struct library *lib = index_args_find(sh, ix->name, &entry);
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
		ix->was_named = true;
		ix->base = BASE_UNKNOWN;
		ix->head.len = 0;
		overlay_forget_wants(&ix->later);
	}
}

/* ---- places ---- */

struct walk {
	const struct exec *x;
	struct searched_index *index;
};

static const struct entry *find_name(const void *x, struct arg name)
{
	struct key k;
	key_init(&k, name.ptr, name.len);
	return find(x, &k);
}

static void record(struct arg name, uint64_t stamp, void *walk)
{
	const struct walk *w = walk;
	(void)stamp;
	overlay_add(&w->index->earlier, &w->index->source, name, find_name(w->x, name), false);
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
	ix->earlier.is_sparing = !ix->has_follower; /* after the commit, no needs can be met */
	ix->earlier.expansion = ix->has_follower ? SEARCH_EXPANSION : 0;
	if (ix->earlier.quality == OVERLAY_LACKS_VALUES)
		ix->earlier.quality = OVERLAY_EXACT;
	ix->head.len = 0;
	buf_clear(&ix->unrecorded);
	while (ix->schema && ix->earlier.quality != OVERLAY_LACKS_KEYS) {
		const unsigned partition = (unsigned)(c.cursor >> CURSOR_PARTITION_SHIFT);
		if (partition >= BH_PARTITIONS)
			return;
		const struct shard *sh = exec_participant(x, partition_shard(partition, x->shards));
		c.work = STEP_WORK;
		if (sh)
			changes_census_step(&c, sh, x->shards);
		else
			ix->earlier.quality = OVERLAY_LACKS_KEYS; /* a script will ask for all */
	}
}

static void record_earlier(struct exec *x, struct searched_index *ix)
{
	struct wire names = wire_of(slice_of_buf(&ix->unrecorded));
	const bool is_needed = ix->base != BASE_UNKNOWN && check.position <= check.last_write;
	while (is_needed && names.left > 0) {
		const struct slice bytes = wire_bytes(&names);
		const struct arg name = { bytes.ptr, (uint32_t)bytes.len };
		overlay_add(&ix->earlier, &ix->source, name, find_name(x, name),
			    wire_u8(&names) != 0);
	}
	buf_clear(&ix->unrecorded);
	ix->earlier.digest = hash_bytes(&ix->earlier.digest, sizeof(uint64_t));
	if (ix->head.len > 0)
		return;
	ix->head.at = (uint32_t)check.heads.len;
	if (!overlay_write_head(&check.heads, &ix->source, &check.head_room))
		exec_abort(x, ERR_TOO_LARGE);
	ix->head.len = (uint32_t)check.heads.len - ix->head.at;
}

static struct arg needs_of(const struct place *p)
{
	if (p->needs.len == 0)
		return (struct arg){ 0 };
	return (struct arg){ (const uint8_t *)check.needs.data + p->needs.at + 1,
			     p->needs.len - 1 };
}

/* Returns false if some of it does not fit. */
static bool record_content(const struct exec *x, struct place *p)
{
	struct overlay_log *log = &p->index->content;
	const uint32_t at = (uint32_t)log->records.len;
	if (p->needs.len == 0 || !p->has_index || p->base == BASE_UNKNOWN)
		return true;
	log->digest = 0;
	log->quality = OVERLAY_EXACT;
	overlay_add_needed(log, &p->index->source, needs_of(p), find_name, x);
	p->content = (struct search_span){ at, (uint32_t)log->records.len - at };
	p->digest += log->digest;
	if (log->quality == OVERLAY_LACKS_KEYS)
		p->quality = OVERLAY_LACKS_KEYS;
	return log->quality == OVERLAY_EXACT;
}

static void pass_place(struct exec *x, struct place *p)
{
	struct searched_index *ix = p->index;
	if (p->given.needs_copy && ix->base != BASE_EMPTY)
		copy_index(x, ix);
	record_earlier(x, ix);
	p->has_index = ix->schema != NULL;
	p->was_named = ix->was_named;
	p->base = ix->base;
	p->quality = ix->earlier.quality;
	p->lineage = ix->source.definition.head.lineage;
	p->digest = ix->earlier.digest;
	p->head = ix->head;
	p->earlier = (struct search_span){ ix->base_at,
					   (uint32_t)ix->earlier.records.len - ix->base_at };
	p->later_at = (uint32_t)ix->later.records.len;
	const bool has_content = record_content(x, p);
	check.lacks_content |= !has_content;
	/* A cursor must not keep rows of an attempt that may never commit. */
	p->may_lead = p->given.order == SEARCH_MAY_LEAD && p->base != BASE_UNKNOWN &&
		      p->quality != OVERLAY_LACKS_KEYS && has_content &&
		      !(p->given.is_of_cursor && (ix->was_named || p->base != BASE_INDEX));
	ix->needs_later |= !p->may_lead;
	if (!p->may_lead && p->has_index)
		overlay_want(&ix->later, &ix->source, needs_of(p));
	hash_map_clear(&check.recorded);
}

/* ---- plans ---- */

enum method { PLAIN, EARLY, LATE, LATE_COPY, HOLD, EXPECT_HELD, REHEARSE, ASK_FOR_COPY, REFUSE };

static enum method choose(const struct place *p, uint32_t position)
{
	const struct searched_index *ix = p->index;
	const bool is_redefined = ix->last_redefined > position;
	const bool is_of_cursor = p->given.is_of_cursor;
	if (is_of_cursor && p->lineage == 0)
		return PLAIN;
	if (ix->last_named <= position)
		return ix->schema ? LATE : PLAIN;
	if (is_of_cursor && p->lineage != ix->source.definition.head.lineage)
		return REFUSE;
	if (p->may_lead)
		return is_of_cursor ? HOLD : EARLY;
	if (p->base != BASE_EMPTY && !is_redefined && ix->later.quality == OVERLAY_EXACT)
		return LATE;
	if (p->base != BASE_EMPTY && !is_redefined && !is_of_cursor && p->has_index &&
	    p->needs.len == 0)
		return REHEARSE;
	if (ix->last_change <= position)
		return LATE;
	if (is_of_cursor && !p->was_named)
		return HOLD;
	if (is_of_cursor) /* rows that are made now would lack the earlier writes */
		return is_redefined ? EXPECT_HELD : REFUSE;
	if (p->base == BASE_EMPTY && p->quality == OVERLAY_EXACT)
		return LATE_COPY;
	/* After a redefinition all shards take part, as a copy needs them to. */
	const bool may_copy = (is_redefined || p->base == BASE_UNKNOWN) && !p->given.needs_copy;
	if (may_copy && p->given.order != SEARCH_MAY_LEAD)
		return ASK_FOR_COPY;
	/* If the search needs a value that was not copied, it fails before anything has changed. */
	if (p->base != BASE_UNKNOWN && p->quality != OVERLAY_LACKS_KEYS &&
	    p->given.order < SEARCH_MUST_FOLLOW)
		return EARLY;
	return may_copy ? ASK_FOR_COPY : REFUSE;
}

/* Returns what the proxy should have sent. */
static struct search_place right_place(const struct place *p, enum method method)
{
	struct search_place right = p->given;
	right.needs_copy |= method == ASK_FOR_COPY;
	right.version = method == HOLD || method == REHEARSE;
	if (method == EXPECT_HELD)
		right.version = SEARCH_VERSION_HELD;
	if (method == EARLY)
		right.version = (p->digest + (p->base == BASE_INDEX ? p->index->version : 0)) | 1;
	return right;
}

/* Each log is sent once, and its overlays share it. */
static struct search_span send_log(const struct overlay_log *log, uint32_t *sent_at,
				   struct search_span span)
{
	if (*sent_at == 0) {
		*sent_at = (uint32_t)check.heads.len;
		buf_append(&check.heads, log->records.data, log->records.len);
	}
	return (struct search_span){ *sent_at + span.at, span.len };
}

static struct search_overlay overlay_of(const struct place *p, uint32_t position,
					enum method method, uint64_t id)
{
	struct searched_index *ix = p->index;
	struct search_overlay o = { .id = id, .head = p->head, .side = SEARCH_LATER };
	const struct search_span later = { p->later_at,
					   (uint32_t)ix->later.records.len - p->later_at };
	if (method == REHEARSE) {
		o.side = SEARCH_WHOLE;
		o.is_rehearsal = true;
		return o;
	}
	if (method != LATE) {
		if (p->content.len > 0)
			o.content = send_log(&ix->content, &ix->content_at, p->content);
		o.side = p->base == BASE_EMPTY ? SEARCH_WHOLE : SEARCH_EARLIER;
		o.records = send_log(&ix->earlier, &ix->earlier_at, p->earlier);
		return o;
	}
	o.is_optional = ix->last_change <= position;
	if (ix->later.quality == OVERLAY_EXACT && (later.len > 0 || ix->later_at != 0))
		o.records = send_log(&ix->later, &ix->later_at, later);
	return o;
}

static struct place *place_at(uint32_t position)
{
	return (struct place *)(void *)check.places.data + position;
}

static const char *memory_refusal(void)
{
	return check.lacks_content ? REFUSED "of: " ERR_NO_VALUE : ERR_TOO_LARGE;
}

static const char *refusal(const struct place *p)
{
	const bool is_dropped = p->lineage != p->index->source.definition.head.lineage;
	return p->given.is_of_cursor && is_dropped ? ERR_CURSOR : memory_refusal();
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
			exec_abort(x, refusal(p));
		is_right &= right.version == p->given.version &&
			    right.needs_copy == p->given.needs_copy;
	}
	return is_right;
}

/* What the searches that run next need. */
struct plans {
	struct search_plan *all;
	uint64_t id;
	bool has_overlay, needs_overlay, needs_snapshot, needs_later, needs_copy;
	bool needs_large; /* a search has failed without large values, or cannot be repeated */
};

/* No two attempts of a node have the same. */
static uint64_t next_id(const struct exec *x)
{
	static uint64_t last_us;
	last_us = MAX(last_us + 1, clock_mono_ns() / 1000);
	return last_us * BH_SHARDS_MAX + x->sh->index;
}

static void add_overlay(struct plans *plans, uint32_t position, enum method method)
{
	struct searched_index *ix = place_at(position)->index;
	struct search_overlay *o = &plans->all[position].overlay;
	*o = overlay_of(place_at(position), position, method, plans->id);
	if (ix->last_overlaid > 0) {
		struct search_overlay *last = &plans->all[ix->last_overlaid - 1].overlay;
		last->is_continued = last->head.at == o->head.at && last->side == o->side;
	}
	ix->last_overlaid = position + 1;
	plans->has_overlay = true;
	plans->needs_overlay |= !o->is_optional;
	plans->needs_later |= method == LATE && !o->is_optional;
	plans->needs_copy |= method == LATE_COPY;
	plans->needs_large |= method == LATE
				      ? !o->is_optional
				      : place_at(position)->given.version == SEARCH_VERSION_STALE;
	plans->needs_snapshot |= o->side != SEARCH_WHOLE;
}

static struct plans make_plans(const struct exec *x, bool commits)
{
	static struct scratch memory;
	struct plans plans = { .all = scratch_take(&memory, check.position * sizeof(*plans.all)),
			       .id = next_id(x) };
	for (uint32_t i = 0; i < check.position; i++) {
		const struct place *p = place_at(i);
		const enum method method = choose(p, i);
		const bool is_early = method == REHEARSE ||
				      (method == EARLY && (p->has_index || p->base == BASE_EMPTY));
		plans.all[i] = (struct search_plan){ .place = right_place(p, method) };
		if (commits ? method == LATE || method == LATE_COPY : is_early)
			add_overlay(&plans, i, method);
	}
	return plans;
}

/* Without all shards there is no snapshot, as the search process will find out. */
static void open_snapshot(struct exec *x, const struct plans *plans)
{
	static struct scratch_buf memory;
	char digits[NUM_I64_MAX];
	struct exec y = *x;
	y.cmd = &command_table[COMMAND_shard_search_cut];
	const struct arg argv[] = {
		word_of(y.cmd->name),
		{ (const uint8_t *)digits, (uint32_t)num_format_i64(digits, -(int64_t)plans->id) },
		word_of(plans->needs_large ? "1" : "0"),
	};
	y.argv = argv;
	y.argc = sizeof(argv) / sizeof(argv[0]);
	y.reply = scratch_buffer(&memory);
	for (unsigned i = 0; i < x->shards && !y.is_aborted; i++) {
		if (exec_participant(x, i))
			command_run_unobserved(x, &y, i);
	}
	if (y.is_aborted)
		exec_abort(x, REFUSED "it could not be completed");
}

static size_t plan_bytes(void)
{
	return check.position * sizeof(struct search_plan);
}

/* Puts the plans where `len` bytes of the reply are. */
static void reply_with_plans(struct exec *x, const struct plans *plans, size_t at, size_t len)
{
	static struct scratch_buf memory;
	struct buf *reply = x->reply, *rest = scratch_buffer(&memory);
	const size_t bytes = plan_bytes() + check.heads.len;
	buf_append(rest, reply->data + at + len, reply->len - at - len);
	reply->len = at;
	buf_printf(reply, "$%zu\r\n", bytes);
	buf_append(reply, plans->all, plan_bytes());
	buf_append(reply, check.heads.data, check.heads.len);
	buf_append_str(reply, "\r\n");
	buf_append(reply, rest->data, rest->len);
}

/* ---- the transaction ---- */

static uint64_t *slot_of_name(struct arg name)
{
	return hash_map_at(&check.names, hash_bytes(name.ptr, name.len));
}

/* Returns false if no search has a place, or if it has aborted the transaction. */
static bool allocate_indexes(struct exec *x, uint32_t command_count)
{
	enum { EXEMPT_BYTES = 1 << 20 };
	for (uint32_t i = 0, at = TRANSACTION_ARGS; i < command_count; i++) {
		const struct transaction_entry e = transaction_entry_at(x, i);
		if (e.command == COMMAND_shard_search_cut)
			(void)slot_of_name(x->argv[at + SEARCH_PLACE_INDEX_ARG]);
		at += e.argc;
	}
	const size_t bytes = check.names.count * sizeof(*check.indexes);
	if (bytes > EXEMPT_BYTES && !memory_allows_heap(x->sh, bytes))
		exec_abort(x, REFUSED "of: " ERR_OOM_NODE);
	else if (bytes > 0)
		check.indexes = mem_alloc(bytes);
	return check.indexes != NULL;
}

static struct searched_index *index_named(const struct shard *sh, struct arg name)
{
	uint64_t *end = slot_of_name(name);
	if (*end > 0)
		return &check.indexes[*end - 1];
	*end = ++check.index_count;
	struct searched_index *ix = indexes_end() - 1;
	*ix = (struct searched_index){ .name = name,
				       .source.now_ms = shard_expiry_ms(sh),
				       .earlier = { .room = &check.earlier_room,
						    .is_sparing = true },
				       .later = { .room = &check.later_room,
						  .expansion = SEARCH_EXPANSION,
						  .is_sparing = true,
						  .credit_bytes = UNREHEARSED_BYTES },
				       .content.room = &check.earlier_room };
	(void)resolve(sh, ix);
	ix->version = ix->definition;
	return ix;
}

/* Gives the searches by an alias and by the index's name one overlay, since two would keep
 * replacing each other. The transaction must not be able to move an alias. */
static void unite_aliases(void)
{
	struct place *places = (struct place *)(void *)check.places.data;
	for (size_t i = 0; i < check.places.len / sizeof(*places); i++) {
		struct searched_index *own = places[i].index;
		struct searched_index *first = own->schema ? check.indexes : own;
		while (first < own && (first->definition != own->definition ||
				       !word_equals(first->schema->name, own->schema->name)))
			first++;
		first->last_place = MAX(first->last_place, own->last_place);
		first->has_follower |= own->has_follower;
		first->later.is_sparing &= own->later.is_sparing;
		places[i].index = first;
	}
}

static void add_place(struct exec *x, const struct arg *argv)
{
	struct place place = { .index = index_named(x->sh, argv[SEARCH_PLACE_INDEX_ARG]) };
	const struct arg mark = argv[SEARCH_PLACE_ARG];
	if (mark.len < sizeof(place.given)) {
		x->is_foreign = true; /* of a proxy that breaks the rules */
	} else {
		memcpy(&place.given, mark.ptr, sizeof(place.given));
		place.needs = (struct search_span){ (uint32_t)check.needs.len,
						    mark.len - (uint32_t)sizeof(place.given) };
		buf_append(&check.needs, mark.ptr + sizeof(place.given), place.needs.len);
		place.index->has_follower |= place.given.order != SEARCH_MAY_LEAD;
		place.index->later.is_sparing &= place.needs.len == 0 && !place.given.is_of_cursor;
		place.index->last_place = (uint32_t)(check.places.len / sizeof(place));
		buf_append(&check.places, &place, sizeof(place));
	}
}

static void free_logs(void)
{
	for (struct searched_index *ix = check.indexes; ix < indexes_end(); ix++) {
		overlay_log_fini(&ix->earlier);
		overlay_log_fini(&ix->later);
		overlay_log_fini(&ix->content);
	}
	buf_free(&check.earlier_room.plain);
	buf_free(&check.later_room.plain);
}

void search_places_forget(void)
{
	if (check.names.count == 0)
		return;
	free_logs();
	for (struct searched_index *ix = check.indexes; ix < indexes_end(); ix++) {
		projection_destroy(ix->source.projection);
		schema_release(ix->schema);
		buf_free(&ix->unrecorded);
	}
	mem_free(check.indexes);
	check.indexes = NULL;
	check.index_count = 0;
	hash_map_clear(&check.names);
	buf_free(&check.places);
	buf_free(&check.heads);
	buf_free(&check.needs);
	hash_map_clear(&check.recorded);
}

static bool begin(struct exec *x)
{
	struct transaction_head head = { 0 };
	bool may_move_alias = false;
	search_places_forget();
	(void)transaction_read_head(x, &head);
	if (!allocate_indexes(x, head.count))
		return false;
	check.last_write = 0;
	for (uint32_t i = 0, at = TRANSACTION_ARGS; i < head.count; i++) {
		const struct transaction_entry e = transaction_entry_at(x, i);
		const struct command *cmd = &command_table[e.command];
		if (e.command == COMMAND_shard_search_cut)
			add_place(x, &x->argv[at]);
		may_move_alias |= (cmd->traits & TRAIT_DEFINES) != 0; /* no script can */
		if (cmd->flags & (CMD_WRITE | CMD_SCRIPT))
			check.last_write = (uint32_t)(check.places.len / sizeof(struct place));
		at += e.argc;
	}
	if (check.places.len == 0)
		return false;
	if (!may_move_alias)
		unite_aliases();
	check.head_room = check.earlier_room = check.later_room =
		(struct overlay_room){ .sh = x->sh };
	check.position = 0;
	check.lacks_content = false;
	read_stamps(x, check.last_stamps);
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
		if (!x->is_aborted)
			resp_write_ok(y->reply);
	} else if (y->cmd->flags & CMD_WRITE) {
		run_write(x, y, shard);
	} else {
		command_run_unobserved(x, y, shard);
	}
}

static bool has_room(struct exec *x, const struct plans *plans)
{
	const size_t bytes = plan_bytes() + check.heads.len;
	return bytes <= REPLY_BYTES_MAX && memory_allows_reply(x->sh, x->reply, bytes) &&
	       (!plans->needs_later || overlay_renew_room(&check.later_room)) &&
	       (!plans->needs_copy || overlay_renew_room(&check.earlier_room));
}

static void send_plans(struct exec *x, bool commits)
{
	const struct plans plans = make_plans(x, commits);
	if (commits && !plans.has_overlay)
		return;
	free_logs(); /* the plans have what they need of them */
	if (!has_room(x, &plans)) {
		if (!commits || plans.needs_overlay)
			exec_abort(x, memory_refusal());
		return;
	}
	if (plans.needs_snapshot)
		open_snapshot(x, &plans);
	if (!x->is_aborted)
		reply_with_plans(x, &plans, commits ? check.first_mark_at : 0,
				 commits ? strlen("+OK\r\n") : x->reply->len);
}

static void end(struct exec *x)
{
	const bool commits = judge(x);
	if (!x->is_aborted)
		send_plans(x, commits);
	x->is_aborted |= !commits;
	search_places_forget();
}

void search_places_install(void)
{
	static const struct exec_observer observer = { begin, run, end, changes_source_snapshot };
	command_set_observer(&observer);
}
