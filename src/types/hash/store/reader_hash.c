/* Direct reads of hashes, by the rules in keyspace/reader.c. Proxy. */
#include "keyspace/reader-local.h"
#include "types/hash/store/hash-local.h"

enum { TABLE = offsetof(struct hash_table, fields) };

bool hash_direct_count(const struct read_entry *e, uint64_t *ret)
{
	if (e->encoding == ENCODING_LISTPACK)
		return reader_count_pack(e, 2, ret);
	return e->encoding == ENCODING_HASHTABLE && reader_count_table(e, TABLE, ret);
}

/* Locates the name and the stored value of a field. */
static inline bool locate_field(const struct arena_view *view, const struct hash_field *f,
				struct read_text *name, struct read_text *value,
				bool *ret_is_compressed)
{
	struct hash_field head;
	if (!reader_may_load(view, f, sizeof(*f)))
		return false;
	const uint64_t word = reader_word(f);
	memcpy(&head, &word, sizeof(head));
	name->len = head.field_len;
	value->len = hash_field_value_len(&head);
	*ret_is_compressed = head.is_compressed;
	const uint64_t bytes =
		hash_field_bytes(name->len, value->len, (head.value_len & FIELD_TTL) != 0);
	if (!reader_may_load(view, f, bytes))
		return false;
	value->bytes = (const uint8_t *)f + bytes - value->len;
	name->bytes = value->bytes - name->len;
	return true;
}

static enum read_result match_field(const void *item, void *arg)
{
	struct reader_search *s = arg;
	struct read_text name;
	bool is_compressed;
	if (!locate_field(s->view, item, &name, s->value, &is_compressed))
		return READ_ASK;
	if (name.len != s->len || !reader_equal(name.bytes, s->name, s->len))
		return READ_ABSENT;
	return !is_compressed || reader_expand(s->view, s->value) ? READ_FOUND : READ_ASK;
}

struct field_walk {
	const struct arena_view *view;
	read_field_fn visit;
	void *arg;
};

static enum read_result visit_field(const void *item, void *walk)
{
	const struct field_walk *w = walk;
	struct read_text name, value;
	bool is_compressed;
	if (!locate_field(w->view, item, &name, &value, &is_compressed) ||
	    (is_compressed && !reader_expand(w->view, &value)))
		return READ_ASK;
	return w->visit(&name, &value, w->arg) ? READ_ABSENT : READ_ASK;
}

bool arena_read_fields(const struct read_collection *c, read_field_fn visit, void *arg)
{
	const struct read_entry *e = c->entry;
	if (e->encoding == ENCODING_HASHTABLE) {
		const struct hash_table *t = e->block;
		struct field_walk w = { e->view, visit, arg };
		return reader_may_load(e->view, t, sizeof(*t)) &&
		       reader_each(e->view, &t->fields, visit_field, &w) == READ_ABSENT;
	}
	struct read_text name, value;
	enum read_result result;
	for (uint32_t at = 0; (result = arena_read_next(c, &at, &name)) == READ_FOUND;) {
		if (arena_read_next(c, &at, &value) != READ_FOUND || !visit(&name, &value, arg))
			return false;
	}
	return result == READ_ABSENT;
}

enum read_result arena_read_field(const struct read_collection *c, const uint8_t *name,
				  uint32_t len, struct read_text *ret)
{
	if (c->entry->encoding != ENCODING_LISTPACK) {
		struct reader_search s = { c->entry->view, name, len, .value = ret };
		return reader_find_in_table(c->entry, TABLE, match_field, &s);
	}
	const uint8_t *value = NULL;
	enum read_result result = reader_find_in_pack(c, name, len, &value);
	if (result == READ_FOUND)
		ret->bytes = pack_text(value, ret->digits, &ret->len);
	return result;
}
