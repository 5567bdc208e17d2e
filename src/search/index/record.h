#ifndef BULKHEAD_SEARCH_INDEX_RECORD_H
#define BULKHEAD_SEARCH_INDEX_RECORD_H
#include "bulkhead/search/engine.h"
struct record {
	struct search_key key;
	struct arg document;
};
#endif
