#include "bulkhead/json/location.h"

#include "bulkhead/base/bytes.h"

void json_location_push(struct buf *location, uint32_t index, struct json_bytes name)
{
	uint8_t head[2 * VARINT_BYTES_MAX];
	const size_t len = varint_encode(head, index);
	buf_append(location, head, len + varint_encode(head + len, name.len));
	buf_append(location, name.ptr, name.len);
}

static bool take_varint(struct json_bytes *in, uint32_t *ret)
{
	*ret = 0;
	for (unsigned shift = 0; shift < 32 && in->len > 0; shift += 7) {
		const uint32_t byte = (uint8_t)*in->ptr++;
		in->len--;
		*ret |= (byte & 127) << shift;
		if (byte < 128)
			return true;
	}
	return false;
}

bool json_location_next(struct json_bytes *location, struct json_step *ret)
{
	struct json_bytes in = *location;
	uint32_t index, len;
	if (!take_varint(&in, &index) || !take_varint(&in, &len) || len > in.len)
		return false;
	*ret = (struct json_step){ index, { in.ptr, len } };
	*location = (struct json_bytes){ in.ptr + len, in.len - len };
	return true;
}

bool json_location_pop(struct json_bytes *location, struct json_step *ret)
{
	struct json_bytes rest = *location;
	struct json_step step;
	for (size_t before = rest.len; json_location_next(&rest, &step); before = rest.len) {
		if (rest.len == 0) {
			location->len -= before;
			*ret = step;
			return true;
		}
	}
	return false;
}

unsigned json_location_depth(struct json_bytes location)
{
	unsigned depth = 0;
	for (struct json_step step; json_location_next(&location, &step);)
		depth++;
	return depth;
}

int json_location_compare(struct json_bytes a, struct json_bytes b)
{
	for (struct json_step x, y;;) {
		const bool has_x = json_location_next(&a, &x), has_y = json_location_next(&b, &y);
		if (!has_x || !has_y)
			return has_x - has_y;
		if (x.index != y.index)
			return x.index < y.index ? -1 : 1;
	}
}

bool json_location_contains(struct json_bytes outer, struct json_bytes inner)
{
	return outer.len <= inner.len &&
	       json_bytes_equal(outer, (struct json_bytes){ inner.ptr, outer.len });
}

bool json_locate(struct json_value root, struct json_bytes location, struct json_value *ret)
{
	struct json_child child = { .value = root };
	for (struct json_step step; location.len > 0;) {
		if (!json_location_next(&location, &step) ||
		    !json_child_at(child.value, step.index, &child) ||
		    !json_bytes_equal(child.name, step.name))
			return false;
	}
	*ret = child.value;
	return true;
}
