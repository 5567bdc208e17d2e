/* What the files of this folder share. All of it may raise Lua errors; none of it blocks. */
#ifndef BULKHEAD_SCRIPT_SCRIPT_LOCAL_H
#define BULKHEAD_SCRIPT_SCRIPT_LOCAL_H

#include <lauxlib.h>
#include <lua.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/command/exec.h"
#include "bulkhead/command/table.h"

/* ---- shared by all files ---- */

/* Numbers, numbers.c. */
#define SCRIPT_NUMBER_MAX 32
#define SCRIPT_NUMBER_DIGITS 14
/* Like strtod(3), but faster for whole numbers. */
double script_parse_number(const char *text, char **end);
/* Writes `number` as Lua 5.1 does, terminated; returns the length. Raises nothing. */
size_t script_format_number(char text[SCRIPT_NUMBER_MAX], double number);
/* `number` without its fraction; what does not fit becomes INT64_MIN, as x86-64's conversion does
 * it, on which Lua 5.1 relies. */
int64_t script_truncate(double number);
/* Panics if Lua was linked without the functions of numbers.c. */
void script_numbers_check(lua_State *L);

/* Call frames, frame.c. */
/* In a C function: returns true if it was called as a statement. Raises nothing. */
bool script_is_result_unused(lua_State *L);
/* Returns true if the script ends by returning the running C function's result. L is the engine's
 * main thread. */
bool script_is_tail_call(lua_State *L);
/* Panics if the function above does not work with the linked Lua. */
void script_frame_check(lua_State *L);

/* The coroutine that runs, or the main thread; NULL: no script runs. Read by a signal handler.
 * coroutine.c */
extern lua_State *volatile script_thread;

/* Protected tables, protect.c. */
/*
 * If the value at `index` is a protected table, pushes the table that it stands for and returns
 * true; else pushes nothing.
 */
bool script_push_protected(lua_State *L, int index);
/* Raises "Attempt to modify a readonly table", without a position, as Redis does from C functions.
 */
int script_raise_readonly(lua_State *L);

/*
 * How deep data may be nested that a C function follows by recursion, whatever a script asks for:
 * it keeps the C stack below a megabyte. Redis' limits come from its Lua's stack, and are lower.
 */
#define SCRIPT_NESTING_MAX 4000

/* Bytes in the making, in a userdata of the state: an error leaves nothing behind. */
struct outbuf {
	lua_State *L;
	char *data;
	size_t len;
	size_t cap;
	int slot; /* the stack index of the userdata */
};

/* Pushes the userdata, which has to stay at its place in the stack as long as the buffer is used.
 */
void outbuf_init(struct outbuf *b, lua_State *L);
/* Makes room for `n` bytes more; returns where to write them. The caller adds to `len`. */
char *outbuf_reserve(struct outbuf *b, size_t n);
void outbuf_add(struct outbuf *b, const void *bytes, size_t n);
static inline void outbuf_add_byte(struct outbuf *b, int byte)
{
	if (b->len == b->cap)
		outbuf_reserve(b, 1);
	b->data[b->len++] = (char)byte;
}
/* Pushes the bytes as a string. */
void outbuf_push(const struct outbuf *b);

/* The libraries. Each pushes its table. */
void script_open_base(lua_State *L);
void script_open_coroutine(lua_State *L);
void script_open_table(lua_State *L);
void script_open_string(lua_State *L);
void script_open_math(lua_State *L);
void script_open_bit(lua_State *L);
void script_open_struct(lua_State *L);
void script_open_cjson(lua_State *L);
void script_open_cmsgpack(lua_State *L);

/*
 * Calls Lua's opener of a library and pushes a table with those of its members that `names`, which
 * a NULL ends, lists, and with the functions of `own`.
 */
void script_pick(lua_State *L, lua_CFunction opener, const char *const *names, const luaL_Reg *own);

/* string.format() as Lua 5.1 has it. */
int script_format(lua_State *L);
/* string.gsub() and string.gmatch() likewise. Their upvalue is Lua's string.find(). */
int script_gsub(lua_State *L);
int script_gmatch(lua_State *L);

/* ---- bytecode.c ---- */

/* A compiled Lua 5.3 function, read from the output of lua_dump(). Raises no Lua errors. */

/* clang-format off */
enum opcode {
	OP_MOVE, OP_LOADK, OP_LOADKX, OP_LOADBOOL, OP_LOADNIL, OP_GETUPVAL, OP_GETTABUP,
	OP_GETTABLE, OP_SETTABUP, OP_SETUPVAL, OP_SETTABLE, OP_NEWTABLE, OP_SELF, OP_ADD, OP_SUB,
	OP_MUL, OP_MOD, OP_POW, OP_DIV, OP_IDIV, OP_BAND, OP_BOR, OP_BXOR, OP_SHL, OP_SHR, OP_UNM,
	OP_BNOT, OP_NOT, OP_LEN, OP_CONCAT, OP_JMP, OP_EQ, OP_LT, OP_LE, OP_TEST, OP_TESTSET,
	OP_CALL, OP_TAILCALL, OP_RETURN, OP_FORLOOP, OP_FORPREP, OP_TFORCALL, OP_TFORLOOP,
	OP_SETLIST, OP_CLOSURE, OP_VARARG, OP_EXTRAARG,
};
/* clang-format on */

/* An operand B or C from here on is the index of a constant, plus this. */
enum { OPERAND_CONSTANT = 256 };

struct instruction {
	enum opcode op;
	unsigned a, b, c, bx;
	int jump; /* relative to the next instruction */
};

/* Where a closure finds an upvalue in the enclosing function. */
struct capture {
	uint8_t is_register, index;
};

struct prototype {
	unsigned registers;
	uint32_t code_count, constant_count, capture_count, child_count;
	const uint8_t *code;
	struct arg *constants; /* empty unless a string */
	const struct capture *captures;
	struct prototype *children;
};

struct bytecode {
	struct buf dump; /* `main` points into it */
	struct prototype main;
};

/* Reads the Lua function at the top of the stack, and leaves it there. */
void bytecode_init(struct bytecode *b, lua_State *L);
void bytecode_fini(struct bytecode *b);

struct instruction bytecode_at(const struct prototype *p, uint32_t pc);

/* ---- cjson.c ---- */

/* The settings of one instance of cjson, upvalue 1 of all its functions. */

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

/* ---- cmsgpack.c ---- */

/* The bytes that begin a value of MessagePack (github.com/msgpack/msgpack, spec.md). */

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

/* ---- reach.c ---- */

/* Proves that a script can access only the shards of its declared keys (ADR 48). */

/* Analyses the compiled script at the top of the stack, and leaves it there. Raises no Lua errors.
 * SCRIPT_REACH_ANY means that there is no proof. */
enum script_reach reach_analyse(lua_State *L);

#endif
