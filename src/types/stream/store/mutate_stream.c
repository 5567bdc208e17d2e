/* Mutators of streams and their groups. Worker only, in the open transaction. */
#include "bulkhead/store/refills.h"
#include "keyspace/mutate-local.h"
#include "types/stream/store/stream-local.h"

#include "bulkhead/store/tx.h"

void mut_stream_open(struct stream_edit *ed, struct shard *sh, unsigned db, const struct key *k,
		     struct entry *e)
{
	*ed = (struct stream_edit){ .sh = sh, .key = k, .entry = e, .db = db };
	if (e != NULL)
		ed->stream = stream_of(e);
}

static void place(struct stream_edit *ed, struct stream *s)
{
	const struct entry_plan plan = {
		.type = TYPE_STREAM,
		.encoding = ENCODING_STREAM,
		.block = s,
	};
	s->state = STREAM_ALIVE;
	ed->stream = s;
	ed->entry = mut_place(ed->sh, ed->db, ed->key, NULL, &plan);
}

/* Before the first change. */
static void renew(struct stream_edit *ed)
{
	tx_lock_partition(ed->sh, ed->key->partition);
	if (ed->is_renewed)
		return;
	ed->is_renewed = true;
	if (ed->entry == NULL)
		place(ed, stream_create(ed->sh));
	else
		mut_renew(ed->sh, ed->entry);
}

static bool is_wanted(const struct stream_edit *ed)
{
	return ed->sh->sink != NULL;
}

static struct effect effect_of(const struct stream_edit *ed, enum effect_kind kind)
{
	return mut_effect(kind, ed->db, ed->key, ed->entry);
}

/* ---- entries --------------------------------------------------------------------------------- */

struct stream_id mut_stream_unique_id(struct stream_edit *ed, struct stream_id lowest)
{
	renew(ed);
	struct stream_id id = stream_id_of_stamp(ed->entry->stamp);
	if (stream_id_compare(id, lowest) >= 0)
		return id;
	/* An explicit id is ahead of the clock: take the next one that ends in the node id. */
	id.seq = lowest.seq + ((id.seq - lowest.seq) & NODE_ID_MAX);
	id.ms = lowest.ms + (id.seq < lowest.seq);
	return id.ms >= lowest.ms ? id : lowest;
}

void mut_stream_add(struct stream_edit *ed, struct stream_id id, const struct stream_fields *f)
{
	renew(ed);
	struct stream *s = ed->stream;
	bool is_last = stream_id_compare(id, s->last) > 0;
	/* Some group may have had no unread entry. An append visits no group to find that out. */
	refills_note(ed->sh, ed->db, ed->key);
	if (is_last)
		stream_append(ed->sh, s, id, f);
	else
		stream_insert(ed->sh, s, id, f);
	tx_touch(ed->sh, &s->added, sizeof(s->added));
	s->added++;
	if (is_wanted(ed)) {
		struct effect effect =
			effect_of(ed, is_last ? EFFECT_STREAM_ADD : EFFECT_STREAM_INSERT);
		effect.id = id;
		effect.value = f->elements;
		effect.value_len = f->bytes;
		mut_emit(ed->sh, &effect);
	}
}

bool mut_stream_remove(struct stream_edit *ed, struct stream_id id)
{
	/* Only the first has to be found before it is changed. */
	if (ed->entry == NULL || (!ed->is_renewed && !stream_has_entry(ed->stream, id)))
		return false;
	renew(ed);
	struct stream *s = ed->stream;
	if (!stream_remove(ed->sh, s, id))
		return false;
	if (stream_id_compare(id, s->max_deleted) > 0) {
		tx_touch(ed->sh, &s->max_deleted, sizeof(s->max_deleted));
		s->max_deleted = id;
	}
	if (is_wanted(ed)) {
		struct effect effect = effect_of(ed, EFFECT_STREAM_REMOVE);
		effect.id = id;
		mut_emit(ed->sh, &effect);
	}
	return true;
}

void mut_stream_trim(struct stream_edit *ed, uint64_t count)
{
	if (count == 0)
		return;
	renew(ed);
	const struct stream_id first =
		replicated_records_merges(ed->sh) ? stream_first_id(ed->stream) : STREAM_ID_MIN;
	stream_drop_oldest(ed->sh, ed->stream, count);
	if (is_wanted(ed)) {
		struct effect effect = effect_of(ed, EFFECT_STREAM_TRIM);
		effect.count = count;
		effect.id = first;
		mut_emit(ed->sh, &effect);
	}
}

static void uncheck_groups_above(struct stream_edit *ed, struct stream_id id)
{
	struct stream_group *g;
	STREAM_EACH_GROUP (g, ed->stream) {
		if (stream_id_compare(g->last, id) > 0)
			stream_group_set_standing(ed->sh, ed->stream, g, STANDING_UNCHECKED);
	}
}

void mut_stream_set_id(struct stream_edit *ed, struct stream_id last, struct stream_id max_deleted,
		       uint64_t added)
{
	const bool is_new = ed->entry == NULL;
	renew(ed);
	struct stream *s = ed->stream;
	const struct stream_id old_deleted = s->max_deleted;
	if (s->quiet_groups > 0 && stream_id_compare(last, s->last) < 0)
		uncheck_groups_above(ed, last);
	tx_touch(ed->sh, &s->last, sizeof(s->last) + sizeof(s->added) + sizeof(s->max_deleted));
	s->last = last;
	s->added = added;
	s->max_deleted = max_deleted;
	if (is_wanted(ed)) {
		struct effect effect = effect_of(ed, EFFECT_STREAM_SET_ID);
		effect.offset = added;
		effect.id = last;
		effect.id2 = max_deleted;
		effect.context = is_new ? NULL : &old_deleted;
		mut_emit(ed->sh, &effect);
	}
}

struct entry *mut_stream_place(struct shard *sh, unsigned db, const struct key *k, struct stream *s)
{
	struct stream_edit ed = { .sh = sh, .key = k, .db = db };
	place(&ed, s);
	if (is_wanted(&ed))
		value_emit(sh, db, k, ed.entry);
	return ed.entry;
}

/* ---- groups ---------------------------------------------------------------------------------- */

static struct effect group_effect(const struct stream_edit *ed, enum effect_kind kind,
				  const struct stream_group *g, const struct stream_consumer *c)
{
	struct effect effect = effect_of(ed, kind);
	stream_tell_whose(&effect, g, c);
	return effect;
}

static struct stream_group *set_group(struct stream_edit *ed, struct stream_name name,
				      struct stream_id last, int64_t entries_read, bool by_reading)
{
	renew(ed);
	struct stream_group *const old = stream_group_find(ed->stream, name), *g = old;
	if (g == NULL)
		g = stream_group_add(ed->sh, ed->stream, name);
	else
		tx_touch(ed->sh, &g->last, sizeof(g->last) + sizeof(g->entries_read));
	g->last = last;
	g->entries_read = entries_read;
	stream_group_set_standing(ed->sh, ed->stream, g, STANDING_UNCHECKED);
	if (is_wanted(ed)) {
		struct effect effect = group_effect(ed, EFFECT_GROUP_SET, g, NULL);
		effect.id = last;
		effect.offset = (uint64_t)entries_read + 1;
		effect.context = old;
		if (by_reading && replicated_is_recording(ed->sh))
			effect.count = GROUP_SET_BY_READING;
		mut_emit(ed->sh, &effect);
	}
	return g;
}

struct stream_group *mut_group_set(struct stream_edit *ed, struct stream_name name,
				   struct stream_id last, int64_t entries_read)
{
	return set_group(ed, name, last, entries_read, false);
}

void mut_group_advance(struct stream_edit *ed, const struct stream_group *g, struct stream_id last,
		       int64_t entries_read)
{
	(void)set_group(ed, stream_group_name(g), last, entries_read, true);
}

void mut_group_remove(struct stream_edit *ed, struct stream_group *g)
{
	renew(ed);
	struct effect effect = group_effect(ed, EFFECT_GROUP_REMOVE, g, NULL);
	stream_group_remove(ed->sh, ed->stream, g);
	mut_emit(ed->sh, &effect);
}

struct stream_consumer *mut_consumer_set(struct stream_edit *ed, struct stream_group *g,
					 struct stream_name name, int64_t seen_ms,
					 int64_t active_ms)
{
	renew(ed);
	struct stream_consumer *const old = stream_consumer_find(g, name), *c = old;
	if (c == NULL)
		c = stream_consumer_add(ed->sh, g, name);
	else
		tx_touch(ed->sh, &c->seen_ms, sizeof(c->seen_ms) + sizeof(c->active_ms));
	c->seen_ms = seen_ms;
	c->active_ms = active_ms;
	if (is_wanted(ed)) {
		struct effect effect = group_effect(ed, EFFECT_CONSUMER_SET, g, c);
		effect.expire_ms = (uint64_t)seen_ms;
		effect.offset = (uint64_t)active_ms + 1;
		effect.context = old;
		mut_emit(ed->sh, &effect);
	}
	return c;
}

void mut_consumer_remove(struct stream_edit *ed, struct stream_group *g, struct stream_consumer *c)
{
	renew(ed);
	/* Peers are told which pending entries go. */
	while (replicated_records_merges(ed->sh) && replicated_uses_version_3(ed->sh) &&
	       c->pending.count > 0) {
		const struct stream_item *item =
			otree_item(&stream_item_type, otree_last(&c->pending));
		(void)mut_pending_remove(ed, g, item->id);
	}
	struct effect effect = group_effect(ed, EFFECT_CONSUMER_REMOVE, g, c);
	stream_consumer_remove(ed->sh, g, c);
	mut_emit(ed->sh, &effect);
}

void mut_pending_set(struct stream_edit *ed, struct stream_group *g, struct stream_consumer *c,
		     struct stream_id id, uint64_t time_ms, uint64_t count)
{
	renew(ed);
	stream_pending_set(ed->sh, g, c, id, time_ms, count);
	if (is_wanted(ed)) {
		struct effect effect = group_effect(ed, EFFECT_PENDING_SET, g, c);
		effect.id = id;
		effect.expire_ms = time_ms;
		effect.count = count;
		mut_emit(ed->sh, &effect);
	}
}

bool mut_pending_remove(struct stream_edit *ed, struct stream_group *g, struct stream_id id)
{
	struct stream_pending *p = stream_pending_find(g, id);
	if (p == NULL)
		return false;
	renew(ed);
	stream_pending_remove(ed->sh, g, id, p);
	if (is_wanted(ed)) {
		struct effect effect = group_effect(ed, EFFECT_PENDING_REMOVE, g, NULL);
		effect.id = id;
		mut_emit(ed->sh, &effect);
	}
	return true;
}

/* ---- idempotency ----------------------------------------------------------------------------- */

void mut_idmp_set(struct stream_edit *ed, const struct stream_idmp_facts *facts, bool clears)
{
	renew(ed);
	if (clears)
		stream_idmp_drop(ed->sh, ed->stream);
	if (!clears || facts->dot != STREAM_IDMP_GONE)
		stream_idmp_set(ed->sh, ed->stream, facts);
	struct effect effect = effect_of(ed, EFFECT_IDMP_SET);
	stream_tell_idmp_facts(&effect, facts, clears);
	mut_emit(ed->sh, &effect);
}

void mut_idmp_drop(struct stream_edit *ed)
{
	struct stream_idmp_facts facts = stream_idmp_facts_of(ed->sh, NULL);
	facts.dot = STREAM_IDMP_GONE;
	mut_idmp_set(ed, &facts, true);
}

void mut_idmp_put(struct stream_edit *ed, const struct stream_idmp_record *r)
{
	renew(ed);
	stream_idmp_put(ed->sh, ed->stream, r);
	struct effect effect = effect_of(ed, EFFECT_IDMP_PUT);
	stream_tell_idmp_record(&effect, r);
	mut_emit(ed->sh, &effect);
}

bool mut_idmp_remove(struct stream_edit *ed, const struct stream_idmp_record *r)
{
	struct stream_idmp_record stored;
	if (!stream_idmp_find(ed->stream, r, &stored))
		return false;
	renew(ed);
	struct effect effect = effect_of(ed, EFFECT_IDMP_REMOVE);
	stream_tell_idmp_record(&effect, &stored); /* freed blocks stay until the commit */
	(void)stream_idmp_remove(ed->sh, ed->stream, &stored);
	mut_emit(ed->sh, &effect);
	return true;
}

void mut_idmp_add(struct stream_edit *ed, const struct stream_idmp_record *r)
{
	struct stream_idmp_facts facts = stream_idmp_facts_of(ed->sh, ed->stream);
	facts.added++;
	mut_idmp_set(ed, &facts, false);
	mut_idmp_put(ed, r);
	for (uint64_t n = stream_idmp_count_of(ed->stream, r->producer); n > facts.max_size; n--) {
		const struct stream_idmp_record oldest =
			stream_idmp_oldest_of(ed->stream, r->producer);
		(void)mut_idmp_remove(ed, &oldest);
	}
}

void mut_idmp_expire(struct stream_edit *ed)
{
	enum { STEP = 8 };
	for (unsigned i = 0; i < STEP && stream_idmp_count(ed->stream) > 0; i++) {
		const struct stream_idmp_record oldest =
			stream_idmp_at(ed->stream, IDMP_BY_ENTRY, 0);
		if (!stream_idmp_has_expired(ed->sh, ed->stream, oldest.id))
			return;
		(void)mut_idmp_remove(ed, &oldest);
	}
}
