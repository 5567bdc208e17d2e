#include "bulkhead/json/value.h"

#include "bulkhead/json/number.h"
#include "bulkhead/json/print.h"
#include "scan.h"

int json_bytes_compare(struct json_bytes a, struct json_bytes b)
{
	const size_t common = a.len < b.len ? a.len : b.len;
	const int order = common > 0 ? memcmp(a.ptr, b.ptr, common) : 0;
	return order != 0 ? order : (a.len > b.len) - (a.len < b.len);
}

enum json_kind json_kind(struct json_value v)
{
	switch (v.text[0]) {
	case '{':
		return JSON_KIND_OBJECT;
	case '[':
		return JSON_KIND_ARRAY;
	case '"':
		return JSON_KIND_STRING;
	case 'n':
		return JSON_KIND_NULL;
	case 't':
	case 'f':
		return JSON_KIND_BOOLEAN;
	default:
		return JSON_KIND_NUMBER;
	}
}

struct json_value json_empty(char opener)
{
	return json_text(opener == '[' ? "[]" : opener == '{' ? "{}" : "\"\"", 2);
}

/* ---- scanning ---- */

static inline const char *skip_string(const char *at, const char *end)
{
	for (at++;; at += 2) {
		at = scan_string(at, end, false);
		if (end - at < 2)
			return end;
		if (*at == '"')
			return at + 1;
	}
}

const char *json_skip(const char *at, const char *end)
{
	static const int8_t nesting[256] = { ['['] = 1, ['{'] = 1, [']'] = -1, ['}'] = -1 };
	if (*at == '"')
		return skip_string(at, end);
	int depth = (int)nesting[(uint8_t)*at++];
	if (depth == 0) {
		while (at < end && *at != ',' && nesting[(uint8_t)*at] == 0)
			at++;
	}
	while (depth > 0 && at < end) {
		if (*at == '"')
			at = skip_string(at, end);
		else
			depth += nesting[(uint8_t)*at++];
	}
	return at;
}

/* ---- children ---- */

static void enter_run(struct json_iterator *it)
{
	it->at = it->run.text.text + 1;
	it->end = it->run.text.text + it->run.text.len - 1;
}

void json_iterate(struct json_iterator *it, struct json_value v, uint32_t first)
{
	uint32_t skipped = first;
	it->source = v.source;
	it->run = (struct json_run){ .text = v };
	if (!json_is_container(v) || (v.source && !v.source->seek(v.node, &skipped, &it->run))) {
		it->source = NULL;
		it->run.text = json_empty('[');
	}
	enter_run(it);
	for (; skipped > 0 && it->at < it->end; skipped--) {
		if (*it->end == '}')
			it->at = skip_string(it->at, it->end) + 1;
		it->at = json_skip(it->at, it->end) + 1;
	}
	it->child = (struct json_child){ .index = first - 1 };
}

bool json_next(struct json_iterator *it)
{
	if (it->at >= it->end) {
		if (it->source == NULL || !it->source->next(&it->run))
			return false;
		enter_run(it);
	}
	const char *value = it->at;
	if (*it->end == '}') {
		value = skip_string(it->at, it->end) + 1;
		it->child.name = (struct json_bytes){ it->at, (size_t)(value - 1 - it->at) };
	}
	it->at = json_skip(value, it->end) + 1;
	it->child.value = json_text(value, (size_t)(it->at - 1 - value));
	if (it->run.nested.source != NULL)
		it->child.value = it->run.nested;
	it->child.index++;
	return true;
}

const char *json_seek(struct json_value text, uint32_t index)
{
	const char *at = text.text + 1, *end = text.text + text.len - 1;
	struct json_iterator it;
	if (json_is_container(text)) {
		json_iterate(&it, text, index);
		return it.at < end ? it.at : end;
	}
	for (; index > 0 && at < end; index--)
		at += *at == '\\' ? json_character_bytes(at) : 1;
	return at;
}

static uint32_t count_decoded(struct json_value string)
{
	const char *at = string.text + 1, *end = string.text + string.len - 1;
	size_t count = string.len - 2;
	while ((at = scan_string(at, end, false)) < end) {
		count -= json_character_bytes(at) - 1;
		at += json_character_bytes(at);
	}
	return (uint32_t)count;
}

uint32_t json_count(struct json_value v)
{
	struct json_iterator it;
	uint32_t count = 0;
	if (v.source != NULL)
		return v.source->count(v.node);
	if (json_kind(v) == JSON_KIND_STRING)
		return count_decoded(v);
	for (json_iterate(&it, v, 0); json_next(&it);)
		count++;
	return count;
}

bool json_child_at(struct json_value container, uint32_t index, struct json_child *ret)
{
	struct json_iterator it;
	json_iterate(&it, container, index);
	if (!json_next(&it))
		return false;
	*ret = it.child;
	return true;
}

bool json_find(struct json_value object, struct json_bytes name, struct json_child *ret)
{
	struct json_iterator it;
	if (json_kind(object) != JSON_KIND_OBJECT)
		return false;
	if (object.source != NULL)
		return object.source->find(object.node, name, ret);
	for (json_iterate(&it, object, 0); json_next(&it);) {
		if (json_bytes_equal(it.child.name, name)) {
			*ret = it.child;
			return true;
		}
	}
	return false;
}

/* ---- equality ---- */

enum { VALUE_WORK = 16, RUN_WORK = 512 };

static int64_t scan_work(struct json_value v)
{
	return v.source != NULL ? RUN_WORK : (int64_t)v.len;
}

static bool same_text(struct json_value a, struct json_value b, int64_t *work)
{
	struct buf both = { 0 };
	if (a.len != b.len)
		return false;
	*work -= (int64_t)a.len;
	if (a.source == NULL && b.source == NULL)
		return memcmp(a.text, b.text, a.len) == 0;
	json_print(&both, a);
	json_print(&both, b);
	const bool is_same = memcmp(both.data, both.data + a.len, a.len) == 0;
	buf_free(&both);
	return is_same;
}

static bool same_children(struct json_value a, struct json_value b, bool is_strict, int64_t *work)
{
	struct json_iterator ours, theirs;
	json_iterate(&ours, a, 0);
	for (json_iterate(&theirs, b, 0); json_next(&theirs);) {
		*work -= scan_work(theirs.child.value) + (int64_t)theirs.child.name.len;
		if (!json_next(&ours))
			return false;
		struct json_child own = ours.child;
		*work -= scan_work(own.value) + (int64_t)own.name.len;
		if (!json_bytes_equal(own.name, theirs.child.name)) {
			*work -= scan_work(a);
			if (!json_find(a, theirs.child.name, &own))
				return false;
		}
		if (!json_equals(own.value, theirs.child.value, is_strict, work))
			return false;
	}
	return !json_next(&ours);
}

bool json_equals(struct json_value a, struct json_value b, bool is_strict, int64_t *work)
{
	*work -= VALUE_WORK;
	if (*work < 0 || json_kind(a) != json_kind(b))
		return false;
	if (json_is_container(a))
		return same_children(a, b, is_strict, work);
	if (json_kind(a) != JSON_KIND_NUMBER)
		return same_text(a, b, work);
	const struct json_number x = json_number_read(a), y = json_number_read(b);
	return (!is_strict || x.is_integer == y.is_integer) && json_number_compare(x, y) == 0;
}
