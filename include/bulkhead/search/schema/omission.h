/* Why an index lacks a document that may belong to it. Redis would have indexed such a document, so
 * the searches of that index fail instead of missing it. */
#ifndef BULKHEAD_SEARCH_SCHEMA_OMISSION_H
#define BULKHEAD_SEARCH_SCHEMA_OMISSION_H

enum search_omission {
	OMISSION_NONE,
	OMISSION_TOO_LARGE,   /* or its JSON paths take too much work */
	OMISSION_NO_MEMORY,   /* it is indexed once there is room */
	OMISSION_QUARANTINED, /* indexing it has crashed the search process */
};

#endif
