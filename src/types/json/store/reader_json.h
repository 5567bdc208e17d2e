#ifndef BULKHEAD_TYPES_JSON_STORE_READER_JSON_H
#define BULKHEAD_TYPES_JSON_STORE_READER_JSON_H

#include "bulkhead/store/reader.h"

/* Locates the text of a document that is one block, for a direct read. Returns false for any other
 * value. */
bool json_direct_text(const struct read_entry *e, struct read_text *ret);

#endif
