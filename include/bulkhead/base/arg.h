/* One argument of a command: bytes that belong to somebody else, without a terminator. */
#ifndef BULKHEAD_BASE_ARG_H
#define BULKHEAD_BASE_ARG_H

#include <stdint.h>

struct arg {
	const uint8_t *ptr;
	uint32_t len;
};

#endif
