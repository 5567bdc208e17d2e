/* The bytes that begin a value of MessagePack (github.com/msgpack/msgpack, spec.md). */
#ifndef BULKHEAD_SCRIPT_CMSGPACK_H
#define BULKHEAD_SCRIPT_CMSGPACK_H

#include "script-local.h"

enum cmsgpack_byte {
	MSGPACK_FIXMAP = 0x80,   /* and the number of pairs in 4 bits */
	MSGPACK_FIXARRAY = 0x90, /* and the number of elements in 4 bits */
	MSGPACK_FIXSTR = 0xa0,   /* and the length in 5 bits */
	MSGPACK_NIL = 0xc0,
	MSGPACK_FALSE = 0xc2,
	MSGPACK_TRUE = 0xc3,
	MSGPACK_FLOAT32 = 0xca,
	MSGPACK_FLOAT64 = 0xcb,
	MSGPACK_UINT8 = 0xcc, /* then 16, 32, 64 */
	MSGPACK_UINT64 = 0xcf,
	MSGPACK_INT8 = 0xd0, /* then 16, 32, 64 */
	MSGPACK_INT64 = 0xd3,
	MSGPACK_STR8 = 0xd9, /* then 16, 32 */
	MSGPACK_STR16 = 0xda,
	MSGPACK_STR32 = 0xdb,
	MSGPACK_ARRAY16 = 0xdc, /* then 32 */
	MSGPACK_ARRAY32 = 0xdd,
	MSGPACK_MAP16 = 0xde, /* then 32 */
	MSGPACK_MAP32 = 0xdf,
	MSGPACK_FIXINT_NEGATIVE = 0xe0, /* and more: -32 to -1 */
};

int cmsgpack_unpack(lua_State *L);
int cmsgpack_unpack_one(lua_State *L);
int cmsgpack_unpack_limit(lua_State *L);

#endif
