/* Reads edits from untrusted bytes, or from a value. Pure. */

#include "types/bloom/store/bloom.h"
#include "types/cms/store/cms.h"
#include "types/filter/store/filter-local.h"

enum filter_rule filter_rule(enum value_type type, uint64_t table)
{
	if (type == TYPE_BLOOM)
		return table == BLOOM_COUNTS ? FILTER_SUM_64 : FILTER_OR;
	if (type != TYPE_CMS)
		return FILTER_OVERWRITE;
	if (table == FILTER_HEADER)
		return FILTER_OR;
	return table == CMS_TOTAL ? FILTER_SUM_64 : FILTER_SUM_32;
}

uint64_t filter_trim(const uint8_t *bytes, uint64_t len)
{
	static const uint8_t zeros[16];
	while (len >= sizeof(zeros) &&
	       memcmp(bytes + len - sizeof(zeros), zeros, sizeof(zeros)) == 0)
		len -= sizeof(zeros);
	while (len > 0 && bytes[len - 1] == 0)
		len--;
	return len;
}

static bool get_number(struct filter_edits *it, uint64_t max, uint64_t *ret)
{
	*ret = 0;
	for (unsigned shift = 0; shift < 63 && it->left > 0; shift += 7) {
		const uint64_t byte = *it->at++;
		it->left--;
		*ret |= (byte & 127) << shift;
		if (byte < 128)
			return *ret <= max;
	}
	return false;
}

static bool next_encoded(struct filter_edits *it, struct filter_edit *ret)
{
	uint64_t kind;
	if (!get_number(it, FILTER_COMBINE, &kind) ||
	    !get_number(it, FILTER_TABLES_MAX - 1, &ret->table) ||
	    !get_number(it, FILTER_TABLE_BYTES_MAX, &ret->offset) ||
	    !get_number(it, FILTER_PAGE_BYTES, &ret->len) || ret->len > it->left)
		return false;
	ret->kind = (enum filter_edit_kind)kind;
	ret->bytes = it->at;
	it->at += ret->len;
	it->left -= ret->len;
	return true;
}

/* Step 0 of a table is its size, and step n its page n - 1. */
static bool next_of_value(struct filter_edits *it, struct filter_edit *ret)
{
	for (; it->table < it->value->count; it->table++, it->step = 0) {
		const struct filter_table *t = &it->value->tables[it->table];
		if (it->step == 0 && t->bytes > 0) {
			*ret = (struct filter_edit){ FILTER_GROW, it->table, t->bytes, NULL, 0 };
			it->step++;
			return true;
		}
		while (it->step > 0 && it->step <= table_pages(t)) {
			const uint64_t page = it->step++ - 1;
			const uint8_t *bytes = *table_slot(t, page);
			if (bytes == NULL)
				continue;
			*ret = (struct filter_edit){ FILTER_COMBINE, it->table,
						     page * FILTER_PAGE_BYTES, bytes,
						     table_page_bytes(t, page) };
			return true;
		}
	}
	return false;
}

bool filter_edits_next(struct filter_edits *it, struct filter_edit *ret)
{
	return it->value != NULL ? next_of_value(it, ret) : next_encoded(it, ret);
}

bool filter_edits_are_valid(struct filter_edits it)
{
	for (struct filter_edit edit; it.left > 0;) {
		if (!next_encoded(&it, &edit))
			return false;
	}
	return true;
}

bool filter_batch_fill(struct filter_batch *b, struct filter_edits *it, enum filter_edit_kind kind)
{
	struct filter_edit edit;
	for (b->len = 0; !filter_batch_is_full(b);) {
		if (!filter_edits_next(it, &edit))
			return false;
		if (edit.kind == FILTER_COMBINE)
			edit.kind = kind;
		b->len += filter_edit_encode(&edit, b->bytes + b->len);
	}
	return true;
}
