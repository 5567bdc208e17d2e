#include "bulkhead/search/changes/overlay.h"

#include <stdlib.h>

#include "bulkhead/search/schema/arguments.h"
#include "projection-local.h"
#include "protocol.h"

enum { CONTENT_BYTES_MAX = 1 << 30 };

bool overlay_open(struct overlay *o, struct arg bytes)
{
	struct wire in = wire_of((struct slice){ bytes.ptr, bytes.len });
	struct wire head = wire_of(wire_section(&in));
	*o = (struct overlay){ .is_whole = wire_u8(&head) != 0 };
	o->now_ms = wire_u64(&head);
	o->definition = word_of_slice(wire_take(&head, head.left));
	o->earlier = word_of_slice(wire_section(&in));
	o->later = word_of_slice(wire_section(&in));
	return !in.is_bad && !head.is_bad;
}

static void read_records(struct arg records, int32_t rank_step, struct buf *keys)
{
	struct overlay_key key = { 0 };
	for (struct wire in = wire_of((struct slice){ records.ptr, records.len }); in.left > 0;) {
		key.name = read_word(&in);
		key.kind = wire_u8(&in);
		key.document = word_of_slice(wire_section(&in));
		key.value = word_of_slice(wire_section(&in));
		key.rank += rank_step;
		buf_append(keys, &key, sizeof(key));
	}
}

static int compare_names(const void *a, const void *b)
{
	const struct overlay_key *x = a, *y = b;
	return word_compare(x->name, y->name);
}

static int compare_ranks(const void *a, const void *b)
{
	const struct overlay_key *x = a, *y = b;
	const int order = compare_names(a, b);
	return order != 0 ? order : x->rank - y->rank;
}

void overlay_read_keys(struct overlay *o)
{
	struct buf all = { 0 };
	if (o->keys != NULL)
		return;
	buf_reserve(&all, 0);
	read_records(o->earlier, -1, &all);
	read_records(o->later, 1, &all);
	const size_t count = all.len / sizeof(*o->keys);
	o->keys = (void *)all.data;
	qsort(o->keys, count, sizeof(*o->keys), compare_ranks);
	for (size_t i = 0; i < count;) {
		const struct overlay_key first = o->keys[i];
		while (i < count && word_equals(o->keys[i].name, first.name))
			i++;
		if (first.kind != OVERLAY_UNCHANGED)
			o->keys[o->count++] = first;
	}
}

const struct overlay_key *overlay_find(const struct overlay *o, struct arg name)
{
	if (o->count == 0)
		return NULL;
	return bsearch(&(struct overlay_key){ .name = name }, o->keys, o->count, sizeof(*o->keys),
		       compare_names);
}

bool overlay_content(const struct overlay *o, const struct overlay_key *key,
		     const struct projection *p, struct buf *out)
{
	const struct projected_value value = { .image = key->value, .now_ms = o->now_ms };
	return key->value.len > 0 &&
	       projection_write(p, &value, CONTENT_BYTES_MAX, out) <= CONTENT_BYTES_MAX;
}
