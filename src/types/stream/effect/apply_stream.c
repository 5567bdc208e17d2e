/* Applying effects to streams and their groups. */
#include "apply-local.h"
#include "bulkhead/store/replicated.h"
#include "types/stream/store/stream_idmp.h"

static struct stream_name group_name(const struct effect *e)
{
	return (struct stream_name){ e->member, (uint32_t)e->member_len };
}

static struct stream_name consumer_name(const struct effect *e)
{
	return (struct stream_name){ e->value, (uint32_t)e->value_len };
}

/* ---- entries ---- */

static bool takes_id(const struct stream *s, const struct effect *e)
{
	if (stream_id_compare(e->id, s != NULL ? s->last : STREAM_ID_MIN) > 0)
		return true;
	return e->kind == EFFECT_STREAM_INSERT && stream_id_compare(e->id, STREAM_ID_MIN) > 0 &&
	       !stream_has_entry(s, e->id);
}

static bool add(struct stream_edit *ed, const struct effect *e)
{
	struct stream_fields f = { .elements = e->value, .bytes = e->value_len };
	if (!takes_id(ed->stream, e) || e->value_len > STREAM_ENTRY_BYTES_MAX ||
	    !pack_check(f.elements, f.bytes, &f.fields) || f.fields == 0 || f.fields % 2 != 0)
		return false;
	f.fields /= 2;
	mut_stream_add(ed, e->id, &f);
	return true;
}

static bool trim(struct stream_edit *ed, const struct effect *e)
{
	if (ed->stream == NULL || e->count == 0 || e->count > ed->stream->length)
		return false;
	mut_stream_trim(ed, e->count);
	return true;
}

static bool set_id(struct stream_edit *ed, const struct effect *e)
{
	if (ed->stream != NULL && stream_id_compare(e->id, stream_last_id(ed->stream)) < 0)
		return false;
	mut_stream_set_id(ed, e->id, e->id2, e->offset);
	return true;
}

/* ---- groups ---- */

static bool set_group(struct stream_edit *ed, const struct effect *e)
{
	if (e->offset > (uint64_t)INT64_MAX + 1)
		return false;
	(void)mut_group_set(ed, group_name(e), e->id, (int64_t)(e->offset - 1));
	return true;
}

static bool set_consumer(struct stream_edit *ed, const struct effect *e, struct stream_group *g)
{
	if (e->offset > (uint64_t)INT64_MAX + 1)
		return false;
	(void)mut_consumer_set(ed, g, consumer_name(e), (int64_t)e->expire_ms,
			       (int64_t)(e->offset - 1));
	return true;
}

/* Effects on a consumer that is there. */
static bool apply_to_consumer(struct stream_edit *ed, const struct effect *e,
			      struct stream_group *g)
{
	struct stream_consumer *c = stream_consumer_find(g, consumer_name(e));
	if (c == NULL)
		return false;
	if (e->kind == EFFECT_CONSUMER_REMOVE)
		mut_consumer_remove(ed, g, c);
	else
		mut_pending_set(ed, g, c, e->id, e->expire_ms, e->count);
	return true;
}

/* Effects on a group that is there. */
static bool apply_to_group(struct stream_edit *ed, const struct effect *e)
{
	struct stream_group *g = stream_group_find(ed->stream, group_name(e));
	if (g == NULL)
		return false;
	switch (e->kind) {
	case EFFECT_GROUP_REMOVE:
		mut_group_remove(ed, g);
		return true;
	case EFFECT_CONSUMER_SET:
		return set_consumer(ed, e, g);
	case EFFECT_PENDING_REMOVE:
		return mut_pending_remove(ed, g, e->id);
	default:
		return apply_to_consumer(ed, e, g);
	}
}

/* ---- idempotency ---- */

static bool apply_to_idmp(struct stream_edit *ed, const struct effect *e)
{
	const struct stream_idmp_record r = { group_name(e), consumer_name(e), e->id, e->offset };
	const struct stream_idmp_facts facts = { e->id.ms, e->id.seq, e->offset, e->id2.ms,
						 e->id2.seq };
	if (e->kind == EFFECT_IDMP_REMOVE)
		return mut_idmp_remove(ed, &r);
	if (e->kind == EFFECT_IDMP_SET && stream_idmp_facts_are_valid(&facts) && e->count <= 1)
		mut_idmp_set(ed, &facts, e->count != 0);
	else if (e->kind == EFFECT_IDMP_PUT && ed->stream->idmp != NULL && r.producer.len > 0 &&
		 r.iid.len > 0)
		mut_idmp_put(ed, &r);
	else
		return false;
	return true;
}

static bool apply(struct stream_edit *ed, const struct effect *e)
{
	switch (e->kind) {
	case EFFECT_STREAM_ADD:
	case EFFECT_STREAM_INSERT:
		return add(ed, e);
	case EFFECT_STREAM_REMOVE:
		return mut_stream_remove(ed, e->id);
	case EFFECT_STREAM_TRIM:
		return trim(ed, e);
	case EFFECT_STREAM_SET_ID:
		return set_id(ed, e);
	default:
		break;
	}
	/* The rest needs the stream, and carries names. */
	if (ed->stream == NULL || e->member_len > UINT32_MAX || e->value_len > UINT32_MAX)
		return false;
	if (effect_is_of_idmp(e))
		return apply_to_idmp(ed, e);
	return e->kind == EFFECT_GROUP_SET ? set_group(ed, e) : apply_to_group(ed, e);
}

bool apply_stream(struct shard *sh, const struct effect *e, const struct key *k, struct entry *old)
{
	struct stream_edit ed;
	mut_stream_open(&ed, sh, e->db, k, old);
	return apply(&ed, e) && apply_stamp(sh, ed.entry, e);
}
