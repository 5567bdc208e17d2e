/* Streams as the effects that make them. Worker only; changes nothing. */
#include "types/stream/store/stream-local.h"

#include "bulkhead/base/buf.h"
#include "types/common/store/methods.h"

void stream_tell_entry(struct effect_sink *to, const struct effect *base, struct stream_entry *e,
		       struct buf *scratch)
{
	struct effect add = value_effect(base, EFFECT_STREAM_ADD);
	stream_entry_copy_fields(e, scratch);
	add.id = e->id;
	add.value = (const uint8_t *)scratch->data;
	add.value_len = scratch->len;
	to->emit(to, &add);
}

void stream_tell_ids(struct effect_sink *to, const struct effect *base, const struct stream *s)
{
	struct effect set = value_effect(base, EFFECT_STREAM_SET_ID);
	set.offset = s->added;
	set.id = s->last;
	set.id2 = s->max_deleted;
	to->emit(to, &set);
}

void stream_tell_idmp_facts(struct effect *effect, const struct stream_idmp_facts *f, bool clears)
{
	effect->offset = f->dot;
	effect->count = clears;
	effect->id = (struct stream_id){ f->duration_s, f->max_size };
	effect->id2 = (struct stream_id){ f->added, f->duplicates };
}

void stream_tell_idmp_record(struct effect *effect, const struct stream_idmp_record *r)
{
	if (effect->kind == EFFECT_IDMP_PUT) {
		effect->offset = r->dot;
		effect->id = r->id;
	}
	effect->member = r->producer.bytes;
	effect->member_len = r->producer.len;
	effect->value = r->iid.bytes;
	effect->value_len = r->iid.len;
}

void stream_tell_idmp(struct effect_sink *to, const struct effect *base, const struct stream *s)
{
	if (s->idmp == NULL)
		return;
	struct effect effect = value_effect(base, EFFECT_IDMP_SET);
	stream_tell_idmp_facts(&effect, &s->idmp->facts, true);
	to->emit(to, &effect);
	for (uint64_t i = 0; i < stream_idmp_count(s); i++) {
		const struct stream_idmp_record r = stream_idmp_at(s, IDMP_BY_NAME, i);
		effect = value_effect(base, EFFECT_IDMP_PUT);
		stream_tell_idmp_record(&effect, &r);
		to->emit(to, &effect);
	}
}

void stream_tell_whose(struct effect *effect, const struct stream_group *g,
		       const struct stream_consumer *c)
{
	effect->member = g->name;
	effect->member_len = g->name_len;
	if (c != NULL) {
		effect->value = c->name;
		effect->value_len = c->name_len;
	}
}

static struct effect group_effect(const struct effect *base, enum effect_kind kind,
				  const struct stream_group *g, const struct stream_consumer *c)
{
	struct effect effect = value_effect(base, kind);
	stream_tell_whose(&effect, g, c);
	return effect;
}

void stream_tell_group(struct effect_sink *to, const struct effect *base,
		       const struct stream_group *g)
{
	struct effect effect = group_effect(base, EFFECT_GROUP_SET, g, NULL);
	effect.id = g->last;
	effect.offset = (uint64_t)g->entries_read + 1;
	to->emit(to, &effect);
	OTREE_EACH (pos, &g->consumers) {
		const struct stream_consumer *c = stream_consumer_at(pos);
		effect = group_effect(base, EFFECT_CONSUMER_SET, g, c);
		effect.expire_ms = (uint64_t)c->seen_ms;
		effect.offset = (uint64_t)c->active_ms + 1;
		to->emit(to, &effect);
	}
}

void stream_tell_pending(struct effect_sink *to, const struct effect *base,
			 const struct stream_group *g, const struct stream_item *item)
{
	const struct stream_pending *p = item->ptr;
	struct effect effect = group_effect(base, EFFECT_PENDING_SET, g, p->consumer);
	effect.id = item->id;
	effect.expire_ms = p->time_ms;
	effect.count = p->count;
	to->emit(to, &effect);
}

void stream_tell_rest(struct effect_sink *to, const struct effect *base, const struct stream *s)
{
	const struct stream_group *g;
	stream_tell_ids(to, base, s);
	stream_tell_idmp(to, base, s);
	STREAM_EACH_GROUP (g, s) {
		stream_tell_group(to, base, g);
		OTREE_EACH (pos, &g->pending)
			stream_tell_pending(to, base, g, otree_item(&stream_item_type, pos));
	}
}
