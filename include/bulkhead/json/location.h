/* A location names one value in a document by the steps from the root, whose own location is empty.
 * Effects contain locations, so this encoding is part of files:
 *
 *   step:  index varint | length of the name varint | name, as in struct json_child
 *
 * A member has an index too, so that locations can be ordered without the document.
 * Any process and thread; malformed locations are safe.
 */
#ifndef BULKHEAD_JSON_LOCATION_H
#define BULKHEAD_JSON_LOCATION_H

#include "bulkhead/json/value.h"

#define JSON_ROOT ((struct json_bytes){ "", 0 })

struct json_step {
	uint32_t index;
	struct json_bytes name;
};

void json_location_push(struct buf *location, uint32_t index, struct json_bytes name);
/* Takes the first step off. Returns false, with nothing changed, if there is no whole step. */
bool json_location_next(struct json_bytes *location, struct json_step *ret);
/* Takes the last step off. Returns false for the root and for a malformed location. */
bool json_location_pop(struct json_bytes *location, struct json_step *ret);
unsigned json_location_depth(struct json_bytes location);
/* Compares in document order, in which a container precedes its children. */
int json_location_compare(struct json_bytes a, struct json_bytes b);
/* Returns true if `inner` is `outer` or lies inside it. */
bool json_location_contains(struct json_bytes outer, struct json_bytes inner);

/* Returns false unless the document has a value there, under the same indexes and names. */
bool json_locate(struct json_value root, struct json_bytes location, struct json_value *ret);

#endif
