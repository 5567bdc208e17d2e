/* Data-flow analysis of a script's bytecode: is every key of every redis.call() taken from KEYS?
 *
 * Each register has an abstract value before each instruction, and the values are iterated to a
 * fixed point. The proof rests on three rules:
 *
 *   - The guarded values (the globals, `redis`, `redis.call` and KEYS) stay in registers and
 *     upvalues. So every call of a command is visible here, and nothing can modify KEYS.
 *   - A script uses only globals that cannot return a guarded value or install a metatable.
 *   - A variable that a closure captures is either never assigned again, or counts as V_OTHER.
 *
 * Anything else ends the analysis without a proof, which costs speed but not correctness.
 */
#include "script-local.h"

#include <string.h>

#include "bulkhead/base/mem.h"

enum {
	REGISTERS_MAX = 256,
	STATE_CELLS_MAX = 1 << 20, /* instructions times registers, of one function */
	WORK_CELLS_MAX = 1 << 22,  /* visited in the whole analysis: some milliseconds */
};

enum value {
	V_OTHER, /* anything that is not guarded */
	V_NIL,
	V_KEY,       /* an element of KEYS, or nil */
	V_EXTENDED,  /* the same, possibly with a suffix */
	V_MANY,      /* the first of any number of values */
	V_MANY_KEYS, /* the same, and all are V_KEY */
	V_PAIRS,     /* pairs() or ipairs() */
	V_ITERATOR,  /* the function that they return */
	V_UNPACK,
	V_GLOBALS, /* guarded from here ... */
	V_REDIS,
	V_CALL,
	V_KEYS,
	V_CONFLICT,          /* ... to here: may be guarded, depending on the path */
	V_COMMAND,           /* plus the id of the command that this string names */
	V_CAPTURED = 1 << 15 /* flag: the register is an open upvalue */
};
_Static_assert(V_COMMAND + COMMAND__COUNT < V_CAPTURED, "a value has 16 bits");

struct analysis {
	uint64_t work;
	bool has_failed;
	bool uses_suffixes;
};

/* One function. */
struct flow {
	struct analysis *analysis;
	const struct prototype *p;
	const uint16_t *upvalues;
	uint16_t *states; /* p->registers values before each instruction */
	bool *is_reached;
	bool has_changed;
	uint16_t now[REGISTERS_MAX]; /* during the current instruction */
};

/* ---- values ---- */

static void require(struct flow *f, bool condition)
{
	f->analysis->has_failed |= !condition;
}

static bool is_guarded(unsigned v)
{
	return v >= V_GLOBALS && v <= V_CONFLICT;
}

static bool is_key(unsigned v)
{
	return v >= V_NIL && v <= V_EXTENDED;
}

static unsigned get(const struct flow *f, unsigned operand)
{
	return operand >= OPERAND_CONSTANT ? V_OTHER : f->now[operand] & (V_CAPTURED - 1u);
}

/* The value goes where the analysis does not follow it. */
static void escape(struct flow *f, unsigned v)
{
	require(f, !is_guarded(v));
}

static void set(struct flow *f, unsigned reg, unsigned v)
{
	if (f->now[reg] & V_CAPTURED) {
		require(f, get(f, reg) == V_OTHER);
		escape(f, v);
	} else {
		f->now[reg] = (uint16_t)v;
	}
}

static void set_range(struct flow *f, unsigned first, unsigned end, unsigned v)
{
	for (unsigned reg = first; reg < end && reg < f->p->registers; reg++)
		set(f, reg, v);
}

static uint16_t join(uint16_t x, uint16_t y)
{
	unsigned captured = (x | y) & V_CAPTURED;
	unsigned a = x & (V_CAPTURED - 1u), b = y & (V_CAPTURED - 1u);
	if (a == b)
		return x | y;
	if (captured || is_guarded(a) || is_guarded(b))
		return (uint16_t)(captured | V_CONFLICT);
	return is_key(a) && is_key(b) ? (uint16_t)(a > b ? a : b) : V_OTHER;
}

/* Execution may continue at `pc` with the current values. */
static void flow_to(struct flow *f, uint32_t pc)
{
	uint16_t *state = f->states + (size_t)pc * f->p->registers;
	for (unsigned reg = 0; reg < f->p->registers; reg++) {
		uint16_t v = f->is_reached[pc] ? join(state[reg], f->now[reg]) : f->now[reg];
		f->has_changed |= v != state[reg] || !f->is_reached[pc];
		state[reg] = v;
	}
	f->is_reached[pc] = true;
}

/* ---- names ---- */

static unsigned global_value(const struct arg *name)
{
	static const struct {
		const char *name;
		enum value value;
	} globals[] = {
		{ "redis", V_REDIS },    { "KEYS", V_KEYS },      { "ARGV", V_OTHER },
		{ "ipairs", V_PAIRS },   { "pairs", V_PAIRS },    { "unpack", V_UNPACK },
		{ "assert", V_OTHER },   { "bit", V_OTHER },      { "cjson", V_OTHER },
		{ "cmsgpack", V_OTHER }, { "error", V_OTHER },    { "math", V_OTHER },
		{ "next", V_OTHER },     { "os", V_OTHER },       { "pcall", V_OTHER },
		{ "select", V_OTHER },   { "string", V_OTHER },   { "struct", V_OTHER },
		{ "table", V_OTHER },    { "tonumber", V_OTHER }, { "tostring", V_OTHER },
		{ "type", V_OTHER },     { "xpcall", V_OTHER },   { "server", V_REDIS },
	};
	for (size_t i = 0; i < sizeof(globals) / sizeof(globals[0]); i++) {
		if (arg_equals(name, globals[i].name))
			return globals[i].value;
	}
	return V_CONFLICT;
}

static unsigned field_value(struct flow *f, unsigned table, unsigned operand)
{
	if (table == V_KEYS)
		return V_KEY;
	if (!is_guarded(table))
		return V_OTHER;
	unsigned v = V_CONFLICT;
	if (operand >= OPERAND_CONSTANT) {
		const struct arg *name = &f->p->constants[operand - OPERAND_CONSTANT];
		if (table == V_GLOBALS)
			v = global_value(name);
		else if (table == V_REDIS)
			v = arg_equals(name, "call") || arg_equals(name, "pcall") ? V_CALL
										  : V_OTHER;
	}
	require(f, v != V_CONFLICT);
	return v;
}

static unsigned constant_value(const struct arg *text)
{
	bool is_unknown_sub;
	const struct command *cmd = text->len > 0 ? command_find(1, text, &is_unknown_sub) : NULL;
	return cmd ? V_COMMAND + cmd->id : V_OTHER;
}

/* ---- calls ---- */

/* Returns the end of the values from register `first` on. An operand of 0 means that they end with
 * an open list; otherwise there are `operand` - 1. */
static unsigned list_end(struct flow *f, unsigned first, unsigned operand)
{
	if (operand != 0)
		return first + operand - 1;
	for (unsigned reg = first; reg < f->p->registers; reg++) {
		if (get(f, reg) == V_MANY || get(f, reg) == V_MANY_KEYS)
			return reg + 1;
	}
	require(f, false);
	return first;
}

static void escape_range(struct flow *f, unsigned first, unsigned end)
{
	for (unsigned reg = first; reg < end; reg++)
		escape(f, get(f, reg));
}

static bool uses_no_shard(const struct command *cmd)
{
	return cmd->traits & TRAIT_NO_SHARD;
}

static bool has_fixed_keys(const struct command *cmd)
{
	return (cmd->where == RUN_ONE || cmd->where == RUN_SPLIT || cmd->where == RUN_HOME) &&
	       cmd->first_key > 0 && !(cmd->flags & CMD_MOVABLEKEYS);
}

/* redis.call() with the arguments in the registers from `first` to before `end`. */
static void check_command(struct flow *f, unsigned first, unsigned end)
{
	if (first == end || get(f, first) < V_COMMAND) {
		require(f, false);
		return;
	}
	const struct command *cmd = &command_table[get(f, first) - V_COMMAND];
	if (!has_fixed_keys(cmd)) {
		require(f, uses_no_shard(cmd));
		return;
	}
	for (int i = 1; first + (unsigned)i < end; i++) {
		unsigned v = get(f, first + (unsigned)i);
		if (cmd->last_key > 0 && i > cmd->last_key)
			break;
		require(f, v != V_MANY);
		if (i < cmd->first_key || (i - cmd->first_key) % cmd->key_step != 0)
			continue;
		require(f, is_key(v) || v == V_MANY_KEYS);
		f->analysis->uses_suffixes |= v == V_EXTENDED;
	}
}

static void call(struct flow *f, unsigned base, unsigned arguments, unsigned results)
{
	unsigned function = get(f, base), first = base + 1, end = list_end(f, first, arguments);
	bool takes_keys = (function == V_PAIRS || function == V_UNPACK) && first < end &&
			  get(f, first) == V_KEYS;
	if (function == V_CALL)
		check_command(f, first, end);
	else
		escape(f, function);
	escape_range(f, first + takes_keys, end);
	set_range(f, base, REGISTERS_MAX, V_OTHER);
	if (takes_keys && function == V_PAIRS) {
		require(f, results > 2);
		set(f, base, V_ITERATOR);
		set(f, base + 1, V_KEYS);
	} else if (results == 0) {
		set(f, base, takes_keys ? V_MANY_KEYS : V_MANY);
	} else if (takes_keys) {
		set_range(f, base, base + results - 1, V_KEY);
	}
}

/* The call of a generic `for`: iterator, state and control variable are at `base`. */
static void iterate(struct flow *f, unsigned base)
{
	bool is_over_keys = get(f, base) == V_ITERATOR && get(f, base + 1) == V_KEYS;
	escape_range(f, is_over_keys ? base + 2 : base, base + 3);
	set_range(f, base + 3, REGISTERS_MAX, V_OTHER);
	if (is_over_keys)
		set(f, base + 4, V_KEY);
}

static void capture(struct flow *f, const struct prototype *child)
{
	for (uint32_t i = 0; i < child->capture_count; i++) {
		if (!child->captures[i].is_register)
			continue;
		unsigned reg = child->captures[i].index, v = get(f, reg);
		/* Closures often assign to variables that begin as nil or a string. */
		f->now[reg] = (uint16_t)(V_CAPTURED | (v == V_NIL || v >= V_COMMAND ? V_OTHER : v));
	}
}

/* ---- instructions ---- */

static void concatenate(struct flow *f, const struct instruction *i)
{
	unsigned v = is_key(get(f, i->b)) ? V_EXTENDED : V_OTHER;
	escape_range(f, i->b, i->c + 1);
	set_range(f, i->b, i->c + 1, V_OTHER);
	set(f, i->a, v);
}

/* An instruction that stores into a table or an upvalue, or returns. */
static void store(struct flow *f, const struct instruction *i)
{
	switch (i->op) {
	case OP_SETUPVAL:
		require(f, f->upvalues[i->b] == V_OTHER);
		escape(f, get(f, i->a));
		break;
	case OP_SETLIST:
		escape_range(f, i->a, list_end(f, i->a + 1, i->b == 0 ? 0 : i->b + 1));
		set_range(f, i->a + 1, REGISTERS_MAX, V_OTHER);
		break;
	case OP_RETURN:
		escape_range(f, i->a, list_end(f, i->a, i->b));
		break;
	default:
		escape(f, i->op == OP_SETTABUP ? f->upvalues[i->a] : get(f, i->a));
		escape(f, get(f, i->b));
		escape(f, get(f, i->c));
		break;
	}
}

/* An instruction that does not branch. Operators and indexing run no Lua code, because scripts
 * with a proof have no metatables of their own. */
static void compute(struct flow *f, const struct instruction *i)
{
	switch (i->op) {
	case OP_MOVE:
		set(f, i->a, get(f, i->b));
		break;
	case OP_LOADK:
		set(f, i->a, constant_value(&f->p->constants[i->bx]));
		break;
	case OP_LOADNIL:
		set_range(f, i->a, i->a + i->b + 1, V_NIL);
		break;
	case OP_GETUPVAL:
		set(f, i->a, f->upvalues[i->b]);
		break;
	case OP_GETTABUP:
		set(f, i->a, field_value(f, f->upvalues[i->b], i->c));
		break;
	case OP_GETTABLE:
		set(f, i->a, field_value(f, get(f, i->b), i->c));
		break;
	case OP_SETTABUP ... OP_SETTABLE:
	case OP_SETLIST:
		store(f, i);
		break;
	case OP_SELF:
		escape(f, get(f, i->b));
		set_range(f, i->a, i->a + 2, V_OTHER);
		break;
	case OP_LOADKX:
	case OP_NEWTABLE:
	case OP_ADD ... OP_LEN:
		set(f, i->a, V_OTHER);
		break;
	case OP_CONCAT:
		concatenate(f, i);
		break;
	case OP_CALL:
	case OP_TAILCALL:
		call(f, i->a, i->b, i->op == OP_CALL ? i->c : 0);
		break;
	case OP_TFORCALL:
		iterate(f, i->a);
		break;
	case OP_CLOSURE:
		set(f, i->a, V_OTHER);
		capture(f, &f->p->children[i->bx]);
		break;
	case OP_VARARG:
		set_range(f, i->a, i->a + (i->b == 0 ? 1 : i->b - 1), i->b == 0 ? V_MANY : V_OTHER);
		break;
	default:
		require(f, i->op == OP_EXTRAARG);
		break;
	}
}

static void step(struct flow *f, uint32_t pc)
{
	const struct instruction i = bytecode_at(f->p, pc);
	uint32_t next = pc + 1, target = next + (uint32_t)i.jump;
	switch (i.op) {
	case OP_RETURN:
		store(f, &i);
		return;
	case OP_JMP:
		for (unsigned reg = i.a - 1; i.a > 0 && reg < f->p->registers; reg++)
			f->now[reg] = (uint16_t)get(f, reg); /* closes the upvalue */
		next = target;
		break;
	case OP_LOADBOOL:
		set(f, i.a, V_OTHER);
		next += i.c != 0;
		break;
	case OP_EQ ... OP_TEST:
		flow_to(f, next + 1);
		break;
	case OP_TESTSET:
		flow_to(f, next + 1);
		set(f, i.a, get(f, i.b));
		break;
	case OP_FORPREP:
		set_range(f, i.a, i.a + 3, V_OTHER);
		next = target;
		break;
	case OP_FORLOOP:
		flow_to(f, next);
		set(f, i.a + 3, V_OTHER);
		next = target;
		break;
	case OP_TFORLOOP:
		set(f, i.a, V_OTHER);
		flow_to(f, target);
		break;
	default:
		compute(f, &i);
		break;
	}
	flow_to(f, next);
}

/* ---- functions ---- */

static void load_state(struct flow *f, uint32_t pc)
{
	memcpy(f->now, f->states + (size_t)pc * f->p->registers, f->p->registers * sizeof(*f->now));
	f->analysis->work += f->p->registers;
	require(f, f->analysis->work <= WORK_CELLS_MAX);
}

static void analyse(struct analysis *a, const struct prototype *p, const uint16_t *upvalues);

static void analyse_closure(struct flow *f, uint32_t pc)
{
	const struct instruction i = bytecode_at(f->p, pc);
	uint16_t upvalues[REGISTERS_MAX];
	if (i.op != OP_CLOSURE || !f->is_reached[pc])
		return;
	const struct prototype *child = &f->p->children[i.bx];
	load_state(f, pc);
	compute(f, &i);
	for (uint32_t k = 0; k < child->capture_count; k++) {
		const struct capture *c = &child->captures[k];
		upvalues[k] = c->is_register ? (uint16_t)get(f, c->index) : f->upvalues[c->index];
	}
	analyse(f->analysis, child, upvalues);
}

static void analyse(struct analysis *a, const struct prototype *p, const uint16_t *upvalues)
{
	struct flow f = { .analysis = a, .p = p, .upvalues = upvalues };
	size_t cells = (size_t)p->code_count * p->registers;
	require(&f, cells <= STATE_CELLS_MAX);
	if (a->has_failed)
		return;
	f.states = mem_calloc(cells, sizeof(*f.states));
	f.is_reached = mem_calloc(p->code_count, sizeof(*f.is_reached));
	flow_to(&f, 0);
	while (f.has_changed && !a->has_failed) {
		f.has_changed = false;
		for (uint32_t pc = 0; pc < p->code_count && !a->has_failed; pc++) {
			load_state(&f, pc);
			if (f.is_reached[pc])
				step(&f, pc);
		}
	}
	for (uint32_t pc = 0; pc < p->code_count && !a->has_failed; pc++)
		analyse_closure(&f, pc);
	mem_free(f.is_reached);
	mem_free(f.states);
}

enum script_reach reach_analyse(lua_State *L)
{
	const uint16_t environment = V_GLOBALS;
	struct analysis a = { 0 };
	struct bytecode code;
	bytecode_init(&code, L);
	analyse(&a, &code.main, &environment);
	bytecode_fini(&code);
	if (a.has_failed)
		return SCRIPT_REACH_ANY;
	return a.uses_suffixes ? SCRIPT_REACH_TAGS : SCRIPT_REACH_KEYS;
}
