/* An item is three varints (the name's length, the value's length and the deadline), the name and
 * the value. */
#include "bulkhead/search/schema/document.h"

#include "bulkhead/base/bytes.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/search/schema/arguments.h"

uint32_t document_selection_add(struct document_selection *s, struct arg name)
{
	for (uint32_t i = 0; i < s->count; i++)
		if (word_equals(s->names[i], name))
			return i;
	struct arg *names = mem_realloc((void *)s->names, (s->count + 1) * sizeof(name));
	names[s->count] = name;
	s->names = names;
	return s->count++;
}

void document_selection_fini(struct document_selection *s)
{
	mem_free((void *)s->names);
}

void document_append_head(struct buf *out, struct arg name, uint32_t value_len,
			  uint64_t deadline_ms)
{
	uint8_t head[30];
	size_t len = varint_encode(head, name.len);
	len += varint_encode(head + len, value_len);
	len += varint_encode(head + len, deadline_ms);
	buf_append(out, head, len);
	buf_append(out, name.ptr, name.len);
}

void document_append(struct buf *out, const struct document_item *item)
{
	document_append_head(out, item->name, item->value.len, item->deadline_ms);
	buf_append(out, item->value.ptr, item->value.len);
}

static inline bool read_varint(struct arg *rest, uint64_t *ret)
{
	uint64_t value = 0;
	for (unsigned shift = 0; shift < 64 && rest->len > 0; shift += 7) {
		uint8_t byte = *rest->ptr++;
		rest->len--;
		value |= (uint64_t)(byte & 0x7f) << shift;
		if (byte < 0x80) {
			*ret = value;
			return true;
		}
	}
	return false;
}

static inline bool next_item(struct arg *rest, struct document_item *ret)
{
	struct arg at = *rest;
	uint64_t name_len, value_len, deadline_ms;
	if (!read_varint(&at, &name_len) || !read_varint(&at, &value_len) ||
	    !read_varint(&at, &deadline_ms) || name_len > at.len || value_len > at.len - name_len)
		return false;
	uint32_t len = (uint32_t)(name_len + value_len);
	*ret = (struct document_item){ .name = { at.ptr, (uint32_t)name_len },
				       .value = { at.ptr + name_len, (uint32_t)value_len },
				       .deadline_ms = deadline_ms };
	*rest = (struct arg){ at.ptr + len, at.len - len };
	return true;
}

bool document_next(struct arg *rest, struct document_item *ret)
{
	return next_item(rest, ret);
}

bool document_find(struct arg document, struct arg name, struct arg *ret)
{
	for (struct document_item item; next_item(&document, &item);) {
		if (word_equals(item.name, name)) {
			*ret = item.value;
			return true;
		}
	}
	return false;
}
