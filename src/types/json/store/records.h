/* The container for a document's replication metadata: a map from bytes to bytes, sorted by key, in
 * which each record has a weight. It exists only in hidden databases, and not without a record. */
#ifndef BULKHEAD_TYPES_JSON_STORE_RECORDS_H
#define BULKHEAD_TYPES_JSON_STORE_RECORDS_H

#include "types/json/store/document.h"
#include "types/json/store/rope.h"

struct json_record {
	struct rope_link link;
	uint32_t key_len, value_len;
	char bytes[];
};

static inline struct json_bytes json_record_key(const struct json_record *r)
{
	return (struct json_bytes){ r->bytes, r->key_len };
}

static inline struct json_bytes json_record_value(const struct json_record *r)
{
	return (struct json_bytes){ r->bytes + r->key_len, r->value_len };
}

static inline bool json_is_records(const struct entry *e)
{
	return e->type_enc == (TYPE_JSON << 4 | JSON_ENCODING_RECORDS);
}

/* In both, `e` may be NULL. The second returns the first record from `key` on, or NULL. */
const struct rope *json_records(const struct entry *e);
struct json_record *json_records_from(const struct entry *e, struct json_bytes key);
/* Returns the change that creates the record. */
struct json_change json_record_change(const struct json_record *r);

/* A record that these replace or remove keeps its key readable until the transaction ends. */
void mut_json_put(struct json_key *k, struct json_bytes key, uint32_t weight,
		  struct json_bytes value);
/* Removes the records in [first, end), if there are any. */
void mut_json_erase(struct json_key *k, struct json_bytes first, struct json_bytes end);

#endif
