/* Single elements of vectors. The rest of element.c is declared in bulkhead/vector/index.h. */
#ifndef BULKHEAD_VECTOR_ELEMENT_H
#define BULKHEAD_VECTOR_ELEMENT_H

#include "bulkhead/vector/index.h"

/* Returns element `i` of an aligned array of finite elements. */
double vector_element(enum vector_type type, const void *elements, size_t i);

#endif
