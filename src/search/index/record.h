#ifndef SEARCH_INDEX_RECORD_H
#define SEARCH_INDEX_RECORD_H
#include "bulkhead/search/engine.h"
struct record {
	struct search_key key;
	struct arg document;
};
#endif
