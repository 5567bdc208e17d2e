/* Case folding of UTF-8 text. Any thread. */
#ifndef BULKHEAD_SEARCH_ENGINE_TEXT_FOLD_H
#define BULKHEAD_SEARCH_ENGINE_TEXT_FOLD_H

#include "bulkhead/base/arg.h"
#include "bulkhead/base/buf.h"

/* Appends the text in lower case. Bytes that are not valid UTF-8 stay as they are. */
void text_fold(struct arg text, struct buf *out);

#endif
