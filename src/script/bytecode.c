/* Reads Lua 5.3's dump format. The input comes from the linked compiler, never from a client, so a
 * malformed dump is a panic. */
#include "script-local.h"

#include <string.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"

_Static_assert(LUA_VERSION_NUM == 503, "the dump format and the opcodes are those of Lua 5.3");

/* Signature, version, format, check bytes, five sizes, two sample numbers, number of upvalues. */
enum { HEADER_BYTES = 4 + 2 + 6 + 5 + sizeof(lua_Integer) + sizeof(lua_Number) + 1 };
enum { TYPE_MASK = 15, LONG_STRING = 255, JUMP_BIAS = (1 << 17) - 1 };

struct reader {
	const uint8_t *at, *end;
};

static const uint8_t *take(struct reader *r, size_t n)
{
	BH_ASSERT(n <= (size_t)(r->end - r->at));
	r->at += n;
	return r->at - n;
}

static uint32_t take_count(struct reader *r)
{
	uint32_t n;
	memcpy(&n, take(r, sizeof(n)), sizeof(n));
	return n;
}

static struct arg take_string(struct reader *r)
{
	size_t size = *take(r, 1); /* includes a terminator that is not stored; 0: no string */
	if (size == LONG_STRING)
		memcpy(&size, take(r, sizeof(size)), sizeof(size));
	size -= size > 0;
	return (struct arg){ take(r, size), (uint32_t)size };
}

static struct arg take_constant(struct reader *r)
{
	unsigned type = *take(r, 1) & TYPE_MASK;
	if (type == LUA_TSTRING)
		return take_string(r);
	size_t bytes = type == LUA_TNUMBER ? sizeof(lua_Number) : type == LUA_TBOOLEAN;
	return (struct arg){ take(r, bytes), 0 };
}

/* The compiler limits the nesting of functions to 200. */
static void take_prototype(struct reader *r, struct prototype *p)
{
	(void)take_string(r);               /* the source's name */
	(void)take(r, 2 * sizeof(int) + 2); /* first and last line, parameters, vararg flag */
	p->registers = *take(r, 1);
	p->code_count = take_count(r);
	p->code = take(r, p->code_count * sizeof(uint32_t));
	p->constant_count = take_count(r);
	p->constants = mem_calloc(p->constant_count + 1, sizeof(*p->constants));
	for (uint32_t i = 0; i < p->constant_count; i++)
		p->constants[i] = take_constant(r);
	p->capture_count = take_count(r);
	p->captures = (const struct capture *)take(r, p->capture_count * sizeof(*p->captures));
	p->child_count = take_count(r);
	p->children = mem_calloc(p->child_count + 1, sizeof(*p->children));
	for (uint32_t i = 0; i < p->child_count; i++)
		take_prototype(r, &p->children[i]);
	(void)take(r, 3 * sizeof(int)); /* empty lists of debug information */
}

static int append(lua_State *L, const void *bytes, size_t n, void *dump)
{
	(void)L;
	buf_append(dump, bytes, n);
	return 0;
}

void bytecode_init(struct bytecode *b, lua_State *L)
{
	*b = (struct bytecode){ 0 };
	(void)lua_dump(L, append, &b->dump, true);
	const uint8_t *dump = (const uint8_t *)b->dump.data;
	struct reader r = { dump, dump + b->dump.len };
	(void)take(&r, HEADER_BYTES);
	take_prototype(&r, &b->main);
	BH_ASSERT(r.at == r.end);
}

static void free_prototype(struct prototype *p)
{
	for (uint32_t i = 0; i < p->child_count; i++)
		free_prototype(&p->children[i]);
	mem_free(p->children);
	mem_free(p->constants);
}

void bytecode_fini(struct bytecode *b)
{
	free_prototype(&b->main);
	buf_free(&b->dump);
}

struct instruction bytecode_at(const struct prototype *p, uint32_t pc)
{
	uint32_t word;
	memcpy(&word, p->code + (size_t)pc * sizeof(word), sizeof(word));
	return (struct instruction){ .op = (enum opcode)(word & 63),
				     .a = word >> 6 & 255,
				     .b = word >> 23,
				     .c = word >> 14 & 511,
				     .bx = word >> 14,
				     .jump = (int)(word >> 14) - JUMP_BIAS };
}
