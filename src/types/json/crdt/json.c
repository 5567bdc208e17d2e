/* Documents as replicated objects; document-local.h has the rules. */

#include "bulkhead/json/print.h"
#include "bulkhead/store/notify.h"
#include "types/json/crdt/document-local.h"

static void drop_metadata(struct object *o)
{
	struct document d;
	(void)json_open(&d, o);
	json_drop_metadata(&d);
}

static void digest_text(const struct object *o, struct digest *d, uint64_t hash,
			struct json_value v)
{
	d->bytes += v.len;
	d->work += v.len / DIGEST_BYTES_PER_WORK;
	digest_add(d, o, digest_mix(hash, json_checksum(v)));
}

/* The parts are the document, its losers, and its records. */
static bool digest_piece(struct object *o, struct digest *d)
{
	const uint64_t limit = d->work + DIGEST_PIECE;
	struct digest_cursor *at = &d->cursor;
	struct json_iterator losers;
	struct document doc;
	(void)json_open(&doc, o);
	if (at->part++ == 0 && doc.data.entry != NULL)
		digest_text(o, d, 0, json_root(doc.data.entry));
	json_iterate(&losers,
		     doc.losers.entry != NULL ? json_root(doc.losers.entry) : json_empty('{'),
		     (uint32_t)at->minor);
	for (; d->work < limit && json_next(&losers); at->minor++)
		digest_text(o, d, digest_bytes(d, 0, slice_of(losers.child.name)),
			    losers.child.value);
	for (const struct json_record *r = rope_at(json_records(doc.meta.entry), at->at);
	     d->work < limit && r != NULL; r = rope_next(r), at->at++) {
		const uint64_t hash = digest_bytes(d, r->link.weight, slice_of(json_record_key(r)));
		digest_add(d, o, digest_bytes(d, hash, slice_of(json_record_value(r))));
	}
	return d->work < limit;
}

static bool convert(struct object *o, struct conversion *c)
{
	struct document d;
	const struct scope top = json_open(&d, o);
	(void)c;
	json_record_root(&top);
	return true;
}

static bool outlives_removal(const struct effect *e)
{
	return e->operation == JSON_OP_SET && e->member_len == 0;
}

static void name_event(struct object *o, const struct effect *e, unsigned hint)
{
	static const char *const events[] = { [JSON_OP_SET] = "json.set",
					      [JSON_OP_INCREMENT] = "json.numincrby",
					      [JSON_OP_INSERT] = "json.arrinsert",
					      [JSON_OP_REMOVE] = "json.del" };
	(void)hint;
	o->event = e->operation <= JSON_OP_REMOVE ? events[e->operation] : NULL;
	o->event_class = NOTIFY_MODULE;
}

const struct object_type json_object = {
	OBJECT_METHODS(json_record_effect, drop_metadata, json_apply, json_dump, json_merge,
		       digest_piece, convert, outlives_removal),
	.windows = &json_windows,
	.drop_derived = drop_metadata,
	.name_event = name_event,
};
