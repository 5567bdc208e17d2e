/* Each record is read once or twice, however many places the transaction has. */
#include "bulkhead/search/changes/overlay.h"

#include <sys/param.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/search/schema/arguments.h"
#include "bulkhead/search/schema/definition.h"
#include "projection-local.h"
#include "protocol.h"

enum { CONTENT_BYTES_MAX = 1 << 30, BUCKETS_MIN = 16 };

static struct wire wire_of_word(struct arg word)
{
	return wire_of((struct slice){ word.ptr, word.len });
}

bool overlay_open(struct overlay *o, const uint8_t *bytes, struct arg head)
{
	struct wire in = wire_of_word(head);
	struct search_error error;
	*o = (struct overlay){ .bytes = bytes, .now_ms = wire_u64(&in) };
	o->definition.head.first_stamp = wire_u64(&in);
	const struct slice stamps = wire_bytes(&in);
	o->definition.stamps = stamps.ptr;
	o->definition.head.stamp_count = stamps.len / sizeof(uint64_t);
	o->definition.text = word_of_slice(wire_take(&in, in.left));
	if (o->definition.text.len > 0)
		o->schema = schema_load(o->definition.text, &error);
	return !in.is_bad;
}

void overlay_close(struct overlay *o)
{
	for (size_t at = 0; at < o->blocks.len; at += sizeof(void *))
		mem_free(*(void **)(void *)(o->blocks.data + at));
	buf_free(&o->blocks);
	mem_free(o->buckets);
	schema_release(o->schema);
}

/* Frees the block with the overlay. */
static void *own(struct overlay *o, void *block)
{
	buf_append(&o->blocks, &block, sizeof(block));
	return block;
}

/* ---- keys ---- */

static struct overlay_key **bucket_of(const struct overlay *o, struct arg name)
{
	return &o->buckets[hash_bytes(name.ptr, name.len) & (o->bucket_count - 1)];
}

static void insert(const struct overlay *o, struct overlay_key *k)
{
	struct overlay_key **bucket = bucket_of(o, k->name);
	k->next_in_bucket = *bucket;
	*bucket = k;
}

static struct overlay_key *find(const struct overlay *o, struct arg name)
{
	struct overlay_key *k = o->count > 0 ? *bucket_of(o, name) : NULL;
	while (k != NULL && !word_equals(k->name, name))
		k = k->next_in_bucket;
	return k;
}

static struct overlay_key *find_or_add(struct overlay *o, struct arg name)
{
	struct overlay_key *k = find(o, name);
	if (k != NULL)
		return k;
	if (o->count == o->bucket_count) {
		o->bucket_count = MAX(2 * o->count, BUCKETS_MIN);
		mem_free(o->buckets);
		o->buckets = mem_calloc(o->bucket_count, sizeof(void *));
		for (k = o->keys; k != NULL; k = k->next)
			insert(o, k);
	}
	k = own(o, mem_alloc(sizeof(*k)));
	*k = (struct overlay_key){ .name = name, .next = o->keys };
	insert(o, k);
	o->keys = k;
	o->count++;
	return k;
}

void overlay_mark_changed(struct overlay *o, struct overlay_key *k)
{
	if (k->is_changed)
		return;
	k->is_changed = true;
	k->next_changed = o->changed;
	o->changed = k;
}

struct overlay_key *overlay_take_changed(struct overlay *o)
{
	struct overlay_key *k = o->changed;
	if (k != NULL) {
		o->changed = k->next_changed;
		k->is_changed = false;
	}
	return k;
}

const struct overlay_record *overlay_find(const struct overlay *o, struct arg name)
{
	const struct overlay_key *k = find(o, name);
	if (k == NULL || k->own == NULL)
		return k != NULL ? k->kept : NULL;
	return k->needed_at != NULL && k->needed_at == o->content.ptr ? &k->needed : k->own;
}

/* ---- the transaction's records ---- */

static struct arg read_record(const struct overlay *o, struct wire *in, struct overlay_record *ret)
{
	const struct arg name = read_word(in);
	const enum overlay_kind kind = wire_u8(in);
	*ret = (struct overlay_record){ .exists = kind != OVERLAY_ABSENT,
					.source = kind != OVERLAY_SPARED ? ret : NULL };
	ret->document = packed_read(in, o->bytes);
	ret->has = wire_u8(in);
	ret->value = packed_read(in, o->bytes);
	return name;
}

static void set_own(struct overlay *o, struct overlay_key *k, struct overlay_record *r)
{
	const struct overlay_record *before = overlay_document(k);
	k->own = r;
	if (overlay_document(k) != before)
		overlay_mark_changed(o, k);
}

static struct wire between(const uint8_t *from, const uint8_t *to)
{
	return wire_of((struct slice){ from, (size_t)(to - from) });
}

void overlay_pass_earlier(struct overlay *o, struct arg records)
{
	struct wire in = between(o->at != NULL ? o->at : records.ptr, records.ptr + records.len);
	while (in.left > 0) {
		struct overlay_record *r = own(o, mem_alloc(sizeof(*r)));
		struct overlay_key *k = find_or_add(o, read_record(o, &in, r));
		if (r->source == NULL && k->own != NULL)
			r->source = k->own->source;
		set_own(o, k, r);
	}
	o->at = records.ptr + records.len;
}

static void chain_later(struct overlay *o, struct arg records)
{
	for (struct wire in = wire_of_word(records); in.left > 0;) {
		struct overlay_record *r = own(o, mem_alloc(sizeof(*r)));
		struct overlay_key *k = find_or_add(o, read_record(o, &in, r));
		*(k->own != NULL ? &k->last->next : &k->own) = r;
		k->last = r;
		k->sourceless = k->sourceless != NULL ? k->sourceless : r;
		for (; r->source != NULL && k->sourceless != NULL;
		     k->sourceless = k->sourceless->next)
			k->sourceless->source = r;
		if (r->source != NULL)
			overlay_mark_changed(o, k);
	}
	o->at = records.ptr;
}

void overlay_pass_later(struct overlay *o, struct arg records)
{
	struct overlay_record passed;
	if (o->at == NULL)
		chain_later(o, records);
	for (struct wire in = between(o->at, records.ptr); in.left > 0;) {
		struct overlay_key *k = find_or_add(o, read_record(o, &in, &passed));
		set_own(o, k, k->own != NULL ? k->own->next : NULL);
	}
	o->at = records.ptr;
}

/* ---- needs ---- */

void overlay_take_content(struct overlay *o, struct arg records)
{
	o->content = records.len > 0 ? records : (struct arg){ 0 };
	for (struct wire in = wire_of_word(records); in.left > 0;) {
		struct overlay_record r;
		struct overlay_key *k = find_or_add(o, read_record(o, &in, &r));
		k->needed = (struct overlay_record){ .is_needed = true,
						     .has = r.has,
						     .value = r.value };
		k->needed_at = records.ptr;
	}
}

void overlay_write_needs(const struct overlay *o, const struct document_selection *selection,
			 struct buf *out)
{
	static const struct document_selection nothing;
	struct overlay_record r;
	wire_put_u64(out, hash_bytes(o->definition.text.ptr, o->definition.text.len));
	put_selection(out, selection != NULL ? selection : &nothing);
	for (struct wire in = wire_of_word(o->content); in.left > 0;)
		put_word(out, read_record(o, &in, &r));
}

void overlay_write_needed_key(struct arg key, struct buf *out)
{
	put_word(out, key);
}

/* ---- the snapshot's records (snapshot_log.c) ---- */

/* Sets the document from the image. Returns false if a path takes too much work. */
static bool project(struct overlay *o, const struct projection *p, uint32_t omitted_names,
		    struct arg image, struct overlay_record *r)
{
	const struct projected_value value = { .image = image, .now_ms = o->now_ms };
	struct projection exact = *p;
	struct buf document = { 0 };
	exact.selection.count -= MIN(omitted_names, exact.selection.count);
	r->exists =
		projection_write(&exact, &value, CONTENT_BYTES_MAX, &document) <= CONTENT_BYTES_MAX;
	buf_append(&document, "", 1);
	r->document = packed_plain((struct arg){ own(o, mem_memdup(document.data, document.len)),
						 (uint32_t)document.len - 1 });
	buf_free(&document);
	return r->exists;
}

static bool find_document(const struct overlay *o, struct wire documents, struct overlay_record *r)
{
	const uint64_t wanted = hash_bytes(o->definition.text.ptr, o->definition.text.len);
	while (documents.left > 0 && !r->exists) {
		r->exists = wire_u64(&documents) == wanted;
		r->document = packed_plain(word_of_slice(wire_section(&documents)));
	}
	return r->exists;
}

/* Returns false if the record lacks a state that the overlay needs. */
static bool read_kept(struct overlay *o, const struct projection *p, struct wire *in)
{
	const struct arg name = read_word(in);
	struct overlay_record r = { .is_kept = true };
	struct entry head = { 0 };
	struct projected_value stored = { 0 };
	struct wire documents = { 0 };
	if (wire_u8(in) != 0) {
		head.type_enc = (uint8_t)wire_u8(in);
		head.stamp = wire_u64(in);
		const uint64_t deadline_ms = wire_u64(in);
		stored.entry = deadline_ms == 0 || deadline_ms > o->now_ms ? &head : NULL;
		r.value = packed_plain(word_of_slice(wire_section(in)));
		r.has = r.value.len > 0 ? OVERLAY_WHOLE_VALUE : OVERLAY_NO_VALUE;
		documents = wire_of(wire_section(in));
	}
	struct overlay_key *k = schema_covers(o->schema, name) ? find_or_add(o, name) : NULL;
	if (k == NULL || k->kept != NULL)
		return true;
	k->kept = own(o, mem_memdup(&r, sizeof(r)));
	if (overlay_document(k) == k->kept)
		overlay_mark_changed(o, k);
	if (!definition_admits(&o->definition, p, &stored))
		return true;
	if (r.value.len > 0)
		return project(o, p, stored.omitted_names, r.value.bytes, k->kept);
	if (!find_document(o, documents, k->kept))
		return false;
	/* Projecting a hash again leaves out its expired fields. */
	return p->is_json || project(o, p, stored.omitted_names, k->kept->document.bytes, k->kept);
}

bool overlay_take_kept(struct overlay *o, struct buf *records)
{
	bool is_exact = true;
	if (records->len == 0)
		return true;
	struct projection *p = projection_create(&o->schema->selection, o->schema->is_json);
	struct wire in = wire_of(
		(struct slice){ own(o, mem_memdup(records->data, records->len)), records->len });
	buf_free(records);
	while (in.left > 0 && is_exact)
		is_exact = read_kept(o, p, &in);
	projection_destroy(p);
	return is_exact;
}

bool overlay_content(const struct overlay *o, const struct overlay_record *record,
		     const struct projection *p, struct buf *out)
{
	struct buf room = { 0 };
	const struct projected_value value = { .image = packed_expand(record->value, &room),
					       .now_ms = o->now_ms };
	bool is_found = record->has == OVERLAY_SELECTED;
	if (record->has == OVERLAY_WHOLE_VALUE)
		is_found = projection_write(p, &value, CONTENT_BYTES_MAX, out) <= CONTENT_BYTES_MAX;
	else
		buf_append(out, value.image.ptr, value.image.len);
	buf_free(&room);
	return is_found;
}
