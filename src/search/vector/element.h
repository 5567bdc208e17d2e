/* Single elements of vectors. The rest of element.c is declared in search/vector/index.h. */
#ifndef BULKHEAD_SEARCH_VECTOR_ELEMENT_H
#define BULKHEAD_SEARCH_VECTOR_ELEMENT_H

#include "bulkhead/search/vector/index.h"

/* Returns element `i` of an aligned array of finite elements. */
double vector_element(enum vector_type type, const void *elements, size_t i);

#endif
