/* The numbers of the data types. Any module may include this. */
#ifndef BULKHEAD_TYPES_TYPES_H
#define BULKHEAD_TYPES_TYPES_H

enum value_type {
#define TYPE(number, id, folder, ...) TYPE_##id,
#include "types/types.def"
#undef TYPE
	TYPE__COUNT
};

#define TYPE(number, id, folder, ...) _Static_assert(TYPE_##id == (number), "rows are in order");
#include "types/types.def"
#undef TYPE

enum {
	/* The core types have effects, database bytes and bits in deltas of their own. All later
	 * ones share a general form of each. */
	CORE_TYPES = 6,
	/* An entry and a delta have four bits for the type, and a delta reserves two values. */
	TYPES_MAX = 14,
};
_Static_assert((int)TYPE__COUNT <= (int)TYPES_MAX, "the type has four bits");

#endif
