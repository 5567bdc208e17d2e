/* A compiled Lua 5.3 function, read from the output of lua_dump(). Raises no Lua errors. */
#ifndef BULKHEAD_SCRIPT_BYTECODE_H
#define BULKHEAD_SCRIPT_BYTECODE_H

#include <lua.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/command/table.h"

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

#endif
