/* All that search knows about how hashes and JSON values are stored. */
#ifndef BULKHEAD_SEARCH_CHANGES_PROJECTION_LOCAL_H
#define BULKHEAD_SEARCH_CHANGES_PROJECTION_LOCAL_H

#include "bulkhead/search/changes/projection.h"
#include "bulkhead/store/catalog.h"
#include "bulkhead/store/effect.h"
#include "bulkhead/store/reader.h"

struct projection {
	struct document_selection selection;
	bool is_json;
	struct projected_path *paths; /* of JSON: one for each name */
};

/* A value in an arena that nobody is changing, or else an image from projection_copy(). */
struct projected_value {
	const struct entry *entry;
	struct arg image;
	uint64_t now_ms;        /* hides expired fields; 0: none */
	uint32_t omitted_names; /* at the end of the selection */
	int64_t *work;          /* optional: is lowered by the bytes that paths read */
};

/* Appends the document, unless it is longer than `bytes_max`. Returns its length either way, or
 * UINT64_MAX if a path takes too much work. */
uint64_t projection_write(const struct projection *p, const struct projected_value *v,
			  uint64_t bytes_max, struct buf *out);
/* The same for the image of a whole value. Beyond `bytes_max` the length is only a lower bound. */
uint64_t projection_copy(const struct entry *e, uint64_t bytes_max, struct buf *out);
/* A direct read (store/reader.h) that began with `seq`. Returns true if it has appended the
 * document; otherwise it may have appended anything. */
bool projection_read(const struct projection *p, const struct read_entry *e, unsigned partition,
		     uint64_t seq, struct buf *out);

/* Returns true if the entry exists and has the projection's type. */
bool projection_fits(const struct projection *p, const struct entry *e);
/* Returns false if the key has another type, or SKIPINITIALSCAN leaves it out. Only the stored key
 * decides that, because the ring also has the names of writes that were undone. */
bool definition_admits(const struct catalog_entry *definition, const struct projection *p,
		       struct projected_value *value);
/* Returns false if the effect only changes parts of an existing value that are not selected. */
bool projection_sees(const struct projection *p, const struct effect *e);
/* Returns true if a command of the value's type, with these arguments after the key, can neither
 * change the document nor remove the key. */
bool projection_is_spared(const struct projection *p, const struct projected_value *v,
			  const struct arg *words, uint32_t count);
/* Returns false for a hash whose fields have all expired. */
bool projection_is_alive(const struct projected_value *v);
/* Returns when a value expires, by its key's TTL or with its last field; 0: never. */
uint64_t projection_deadline(const struct entry *e, int64_t *work);

static inline bool type_is_indexable(int type)
{
	return type == TYPE_HASH || type == TYPE_JSON;
}

#endif
