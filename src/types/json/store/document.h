/* Reads and changes stored documents (ADR 127). What store/mutate.h says holds here too.
 *
 * A mutator takes canonical text without a source, which must not lie in the document, and the
 * caller has checked its depth. It returns false, with nothing changed, if the change does not fit
 * the document. Otherwise it invalidates all views of the document, and emits one effect, under a
 * stamp of its own, after the change is complete.
 */
#ifndef BULKHEAD_TYPES_JSON_STORE_DOCUMENT_H
#define BULKHEAD_TYPES_JSON_STORE_DOCUMENT_H

#include "bulkhead/json/location.h"
#include "bulkhead/store/mutate.h"

enum json_encoding {
	JSON_ENCODING_TEXT = ENCODING_PRIVATE,
	JSON_ENCODING_TREE,
	JSON_ENCODING_RECORDS
};

/* Replication keeps the losers of conflicts as members of one more object. */
enum { JSON_STORED_DEPTH_MAX = JSON_DEPTH_MAX + 1 };

/* The operations of EFFECT_TYPE_OP. Their numbers are part of files.
 *
 *               member                  offset       value
 *   SET         location                             the new text
 *   INCREMENT   location                             [old number,new number]
 *   INSERT      container's location    json_range   the children, in a container of that kind
 *   REMOVE      container's location    json_range   the name of the first child
 *   PUT         key of a record         its weight   its value
 *   ERASE       first key of a range                 the key after the range
 */
enum json_operation {
	JSON_OP_SET,
	JSON_OP_INCREMENT,
	JSON_OP_INSERT,
	JSON_OP_REMOVE,
	JSON_OP_PUT,
	JSON_OP_ERASE
};

struct json_range {
	uint32_t first, count;
};

static inline uint64_t json_range_encode(struct json_range range)
{
	return (uint64_t)range.count << 32 | range.first;
}

/* The fields of such an effect. */
struct json_change {
	enum json_operation operation;
	struct json_bytes member, value;
	struct json_range range; /* a weight is its `first` */
};

struct json_change json_change_of(const struct effect *e);
struct effect json_effect(const struct effect *base, struct json_change change);
/* Returns the old (0) or new (1) number of an increment whose value is canonical, or null. */
struct json_value json_increment_number(const struct json_change *change, uint32_t which);

static inline struct json_bytes json_text_bytes(struct json_value text)
{
	return (struct json_bytes){ text.text, text.len };
}

/* The entry may belong to another shard. */
struct json_value json_root(const struct entry *e);
/* Returns the memory that a part of a document takes. */
uint64_t json_memory_bytes(const struct shard *sh, struct json_value v);

struct json_key {
	struct shard *sh;
	unsigned db;
	const struct key *key;
	struct entry *entry; /* NULL: absent; mutators keep it up to date */
};

/* Replaces a value. At the root it also creates the key, and keeps its TTL. */
bool mut_json_set(struct json_key *k, struct json_bytes location, struct json_value text);
/* The same for a number, whose change adds up with concurrent ones. */
bool mut_json_increment(struct json_key *k, struct json_bytes location, struct json_value result);
/* Inserts the children of `text` before child `index` of a container of the same kind. Their names
 * must be new. The children of a string are its decoded bytes. */
bool mut_json_insert(struct json_key *k, struct json_bytes location, uint32_t index,
		     struct json_value text);
/* The same for one child. Its name is empty in an array. */
bool mut_json_add(struct json_key *k, struct json_bytes location, const struct json_child *child);
bool mut_json_remove(struct json_key *k, struct json_bytes location, struct json_range range);

#endif
