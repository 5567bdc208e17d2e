/* The settings of one instance of cjson, upvalue 1 of all its functions. */
#ifndef BULKHEAD_SCRIPT_CJSON_H
#define BULKHEAD_SCRIPT_CJSON_H

#include "script-local.h"

enum cjson_invalid { CJSON_INVALID_ERROR, CJSON_INVALID_ALLOWED, CJSON_INVALID_NULL };

struct cjson {
	bool converts_sparse; /* an excessively sparse array becomes an object */
	int sparse_ratio;     /* 0: no array is excessively sparse */
	int sparse_safe;      /* one that is no longer than this is not, either */
	int encode_depth;
	int decode_depth;
	int precision;
	bool keeps_buffer; /* kept for the answer only: there is no buffer between two calls */
	enum cjson_invalid encode_invalid;
	bool decodes_invalid;
	bool marks_arrays; /* decoded arrays get a metatable with CJSON_ARRAY_FIELD */
};

/* A table whose metatable has this field is encoded as an array, even if it is empty. */
#define CJSON_ARRAY_FIELD "__is_cjson_array"

static inline struct cjson *cjson_settings(lua_State *L)
{
	return lua_touserdata(L, lua_upvalueindex(1));
}

int cjson_encode(lua_State *L);
int cjson_decode(lua_State *L);

#endif
