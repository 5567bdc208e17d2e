/* Collections whose contents follow from a version, for checking direct reads. The version is kept
 * in the key's expiry, and chooses the type and the encoding too. */
#ifndef BULKHEAD_TESTS_UNIT_READ_COLLECTION_H
#define BULKHEAD_TESTS_UNIT_READ_COLLECTION_H

#include <stdio.h>

#include "bulkhead/store/mutate.h"
#include "bulkhead/store/reader.h"
#include "types/hash/store/mutate_hash.h"
#include "types/list/store/mutate_list.h"
#include "types/set/store/mutate_set.h"
#include "types/zset/store/mutate_zset.h"

#define VERSION_BASE_MS (1ull << 44)

enum collection_check { COLLECTION_RIGHT, COLLECTION_WRONG, COLLECTION_ASK };

struct element_name {
	char text[48];
	uint32_t len;
};

static inline enum value_type collection_type(uint64_t version)
{
	return (enum value_type[]){ TYPE_HASH, TYPE_SET, TYPE_ZSET, TYPE_LIST }[version / 2 % 4];
}

static inline unsigned collection_count(uint64_t version)
{
	return (unsigned[]){ 1, 3, 20, 60, 140 }[version % 5];
}

/* Numbers, short texts, and texts that are too long for a pack with the limits below. */
static inline struct element_name element_name(uint64_t version, unsigned i)
{
	struct element_name name;
	const char *prefix = version % 7 < 3 ? "" : version % 7 < 5 ? "m" : "a-longer-member-";
	name.len = (uint32_t)snprintf(name.text, sizeof(name.text), "%s%lld", prefix,
				      (long long)(version * version + i - 70));
	return name;
}

/* Replaces the key in the open transaction. */
static inline struct entry *write_collection(struct shard *sh, const struct key *k,
					     uint64_t version)
{
	struct entry *e = mut_lookup_write(sh, 0, k);
	if (e)
		mut_key_remove(sh, 0, k, e, REMOVE_DELETED);
	e = NULL;
	sh->limits = ENCODING_LIMITS_DEFAULT;
	sh->limits.hash_listpack_value = sh->limits.set_listpack_value =
		sh->limits.zset_listpack_value = 16;
	sh->limits.list_listpack_size = 20;
	for (unsigned i = 0; i < collection_count(version); i++) {
		struct element_name name = element_name(version, i),
				    value = element_name(version, i + 1);
		struct set_member member = set_member_of(name.text, name.len);
		struct set_edit edit;
		double score = (double)version + i / 4.0;
		if (collection_type(version) == TYPE_HASH) {
			e = mut_hash_set(sh, 0, k, e, name.text, name.len, value.text, value.len, 0,
					 &(bool){ false });
		} else if (collection_type(version) == TYPE_ZSET) {
			e = mut_zset_add(sh, 0, k, e, name.text, name.len, 0, &score,
					 &(enum zset_added){ 0 });
		} else if (collection_type(version) == TYPE_LIST) {
			struct list_edit list;
			mut_list_open(&list, sh, 0, k, e);
			mut_list_push(&list, false, name.text, name.len);
			e = mut_list_close(&list, LIST_FIT_NOT);
		} else {
			mut_set_open(&edit, sh, 0, k, e);
			(void)mut_set_add(&edit, &member);
			e = mut_set_close(&edit);
		}
	}
	return mut_ttl_set(sh, 0, k, e, VERSION_BASE_MS + version);
}

static inline enum collection_check check_element(const struct read_collection *c, uint64_t version,
						  unsigned i)
{
	struct element_name name = element_name(version, i), value = element_name(version, i + 1);
	const uint8_t *bytes = (const uint8_t *)name.text;
	enum read_result result;
	bool is_equal = true;
	if (c->entry->type == TYPE_HASH) {
		static struct buf copy;
		struct read_text text;
		buf_clear(&copy);
		result = arena_read_field(c, bytes, name.len, &text);
		is_equal = result == READ_FOUND && arena_read_append(&text, &copy) &&
			   copy.len == value.len && memcmp(copy.data, value.text, value.len) == 0;
	} else if (c->entry->type == TYPE_ZSET) {
		double score = -1;
		result = arena_read_score(c, bytes, name.len, &score);
		is_equal = score == (double)version + i / 4.0;
	} else {
		result = arena_read_member(c, bytes, name.len);
	}
	if (result == READ_ASK)
		return COLLECTION_ASK;
	bool is_right = i < collection_count(version) ? result == READ_FOUND && is_equal
						      : result == READ_ABSENT;
	return is_right ? COLLECTION_RIGHT : COLLECTION_WRONG;
}

/* Checks up to 40 elements of a list or sorted set, and the rank of the first. */
static inline enum collection_check check_range(const struct read_entry *e, uint64_t version,
						unsigned first)
{
	static struct read_element elements[40];
	static struct buf copy;
	const unsigned left = collection_count(version) - first;
	const struct read_range range = { first, left < 40 ? left : 40, e->type == TYPE_ZSET };
	struct element_name name = element_name(version, first);
	const struct read_bound bound = { (double)version + first / 4.0, (const uint8_t *)name.text,
					  name.len, false };
	uint64_t rank = first;
	const bool has_rank = e->type == TYPE_LIST || arena_read_rank(e, &bound, &rank);
	if (!arena_read_range(e, &range, elements) || !has_rank)
		return COLLECTION_ASK;
	bool is_right = rank == first;
	for (unsigned i = 0; i < range.count; i++) {
		name = element_name(version, first + i);
		buf_clear(&copy);
		is_right &= arena_read_append(&elements[i].text, &copy) && copy.len == name.len &&
			    memcmp(copy.data, name.text, name.len) == 0 &&
			    (!range.with_scores || elements[i].score == bound.score + i / 4.0);
	}
	return is_right ? COLLECTION_RIGHT : COLLECTION_WRONG;
}

/* Checks the count, the element that `choice` selects, and one that must be absent. The result is
 * not validated against the sequence lock. */
static inline enum collection_check check_collection(const struct arena_view *view,
						     const struct key *k, uint64_t choice,
						     uint64_t *ret_version)
{
	struct read_entry e;
	struct read_collection c;
	uint64_t count;
	enum read_result result = arena_read_entry(view, 0, k, 0, &e);
	if (result == READ_ABSENT)
		return COLLECTION_WRONG;
	if (result == READ_ASK || !arena_read_count(&e, &count) || !arena_read_open(&e, &c))
		return COLLECTION_ASK;
	uint64_t version = e.expire_ms - VERSION_BASE_MS;
	*ret_version = version;
	const unsigned chosen = (unsigned)(choice % collection_count(version));
	enum collection_check check = COLLECTION_RIGHT;
	if (e.type == TYPE_LIST || e.type == TYPE_ZSET)
		check = check_range(&e, version, chosen);
	if (check == COLLECTION_RIGHT && e.type != TYPE_LIST)
		check = check_element(&c, version, chosen);
	if (check == COLLECTION_RIGHT && e.type != TYPE_LIST)
		check = check_element(&c, version, collection_count(version));
	if (e.type != collection_type(version) || count != collection_count(version))
		return COLLECTION_WRONG;
	return check;
}

#endif
