/* Regular expressions in filters. */
#ifndef BULKHEAD_JSON_PATTERN_H
#define BULKHEAD_JSON_PATTERN_H

#include "bulkhead/json/value.h"

/* The compiled patterns of one selection. */
struct json_patterns;

/* Matches are charged to *work, which becomes negative if one exceeds any limit. */
struct json_patterns *json_patterns_create(int64_t *work);
void json_patterns_destroy(struct json_patterns *p);
/* Both texts are valid UTF-8. As in Redis, an invalid pattern matches nothing. */
bool json_patterns_match(struct json_patterns *p, struct json_bytes text, bool is_anchored,
			 struct json_bytes subject);

#endif
