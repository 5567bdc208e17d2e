/* The memory of the Lua states and of loaded code. Worker only.
 *
 * A heap is limited by script-memory and by what is left of node-memory. At either limit Lua
 * collects its garbage, tries once more, and raises its own memory error. A script that fails for
 * lack of node-memory is undone (engine.c).
 *
 * Garbage is collected between requests. It is collected right after the script if the next request
 * might need the memory.
 */
#include <string.h>
#include <sys/param.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/pools.h"
#include "bulkhead/script/sandbox.h"
#include "bulkhead/script/script.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/scripts.h"
#include "engine.h"

#define ERR_OOM_CODE \
	"OOM loaded scripts and functions would take more than an eighth of 'node-memory'. Use " \
	"SCRIPT FLUSH or FUNCTION DELETE."

enum {
	STEP_BYTES = 256 << 10, /* of growth between two looks at node-memory */
	SMALL_BYTES = 1 << 20,  /* of growth are always allowed, so that a full node runs scripts */
	OVERHEAD_SHARE = 8,     /* malloc's headers add about 1/n to Lua's small objects */
	GARBAGE_BYTES = 1 << 20, /* are left where they are */
	GARBAGE_SHARE = 8,       /* garbage above 1/n of the room is collected at once */
	COLLECTOR_STEPS = 32,    /* at a time */
};

/* ---- blocks ---- */

/* Scripts make many small strings and tables, which the collector frees in bursts that overflow
 * malloc's own cache. Lua tells the size of what it frees, so a list per size keeps them for reuse.
 *
 * Invariant: a small block has all the bytes of its size class.
 */
enum { CLASS_BYTES = 16, CLASSES = 17, SMALL_MAX = CLASS_BYTES * (CLASSES - 1) };
#ifdef __SANITIZE_ADDRESS__
enum { KEPT_BYTES_MAX = 0 }; /* the sanitizer must see every free */
#else
enum { KEPT_BYTES_MAX = 256 << 10 };
#endif

struct free_block {
	struct free_block *next;
};

static struct free_block *kept[CLASSES];
static size_t kept_bytes;

static size_t class_of(size_t size)
{
	return (size + CLASS_BYTES - 1) / CLASS_BYTES;
}

static void *take(size_t size)
{
	if (size > SMALL_MAX)
		return mem_alloc(size);
	const size_t number = class_of(size);
	struct free_block *block = kept[number];
	if (block == NULL)
		return mem_alloc(number * CLASS_BYTES);
	kept[number] = block->next;
	kept_bytes -= number * CLASS_BYTES;
	return block;
}

static void give(struct free_block *block, size_t size)
{
	const size_t number = class_of(size);
	if (size > SMALL_MAX || kept_bytes + number * CLASS_BYTES > KEPT_BYTES_MAX) {
		mem_free(block);
		return;
	}
	block->next = kept[number];
	kept[number] = block;
	kept_bytes += number * CLASS_BYTES;
}

__attribute__((noinline)) static void *move(void *block, size_t old_size, size_t size)
{
	if (old_size > SMALL_MAX && size > SMALL_MAX)
		return mem_realloc(block, size);
	if (class_of(old_size) == class_of(size))
		return block;
	void *moved = take(size);
	memcpy(moved, block, old_size < size ? old_size : size);
	give(block, old_size);
	return moved;
}

/* Like mem_realloc(). `old_size` is that of the last request, or 0 for NULL. Size 0 frees. */
static void *blocks_resize(void *block, size_t old_size, size_t size)
{
	if (size > 0)
		return block == NULL ? take(size) : move(block, old_size, size);
	if (block != NULL)
		give(block, old_size);
	return NULL;
}

static void blocks_trim(void)
{
	for (size_t number = 0; number < CLASSES; number++) {
		while (kept[number] != NULL)
			mem_free(take(number * CLASS_BYTES));
	}
}

/* ---- limits ---- */

static uint64_t bytes_max = 256ull << 20;

void script_set_memory(uint64_t bytes)
{
	bytes_max = bytes;
}

static uint64_t garbage_bytes(const struct engine *e)
{
	return e->bytes > e->live_bytes ? e->bytes - e->live_bytes : 0;
}

static uint64_t refused; /* Lua's second attempt asks for the same again */

static bool may_grow(struct engine *e, uint64_t more)
{
	struct script_run *run = &script_run;
	if (more > bytes_max || e->bytes > bytes_max - more)
		return false;
	bool is_allowed = !run->x || e->bytes + more <= e->allowed_bytes + SMALL_BYTES;
	if (!is_allowed &&
	    memory_allows_heap(run->x->sh, more + STEP_BYTES + garbage_bytes(e) / OVERHEAD_SHARE)) {
		e->allowed_bytes = e->bytes + more + STEP_BYTES - SMALL_BYTES;
		is_allowed = true;
	}
	if (!is_allowed)
		refused = more;
	if (more == refused)
		run->lacks_memory = !is_allowed;
	return is_allowed;
}

static void *resize(struct engine *e, void *block, size_t old_size, size_t size)
{
	e->bytes = e->bytes - old_size + size;
	return blocks_resize(block, old_size, size);
}

__attribute__((noinline)) static void *grow(struct engine *e, void *block, size_t old_size,
					    size_t size)
{
	return may_grow(e, size - old_size) ? resize(e, block, old_size, size) : NULL;
}

void *heap_allocate(void *arg, void *block, size_t old_size, size_t size)
{
	struct engine *e = arg;
	const size_t old = block ? old_size : 0; /* without a block it is a type */
	const uint64_t limit = MIN(bytes_max, e->allowed_bytes + SMALL_BYTES);
	if (size > old && (size > limit || e->bytes > limit - size || size - old == refused))
		return grow(e, block, old, size);
	return resize(e, block, old, size);
}

static int clear_arguments(lua_State *L)
{
	lua_pushnil(L);
	script_sandbox_set_global(L, "KEYS");
	lua_pushnil(L);
	script_sandbox_set_global(L, "ARGV");
	return 0;
}

/* Those of the last script. */
static void forget_arguments(lua_State *L)
{
	lua_pushcfunction(L, clear_arguments);
	if (lua_pcall(L, 0, 0, 0) != LUA_OK)
		lua_pop(L, 1); /* there is no memory, even for that */
}

/* Each cycle halves Lua's table of short strings, so one may not be enough. */
void heap_collect(struct engine *e)
{
	uint64_t before;
	forget_arguments(e->L);
	do {
		before = e->bytes;
		lua_gc(e->L, LUA_GCCOLLECT, 0);
	} while (e->bytes < before - before / 4);
	blocks_trim();
	e->live_bytes = e->bytes;
}

void heap_rest(struct engine *e, const struct shard *sh)
{
	uint64_t garbage = garbage_bytes(e);
	if (e->bytes > bytes_max / 2 ||
	    (garbage > GARBAGE_BYTES && garbage > memory_room(sh) / GARBAGE_SHARE))
		heap_collect(e);
	if (e->allowed_bytes > e->bytes)
		e->allowed_bytes = e->bytes;
}

static bool evicts_keys(const struct shard *sh)
{
	return sh->policy != EVICT_NONE;
}

/* Within its share code is accepted by a node that is full of data, whose clients may need a script
 * to delete some. Beyond it, code competes with data, unless that would evict keys. */
bool heap_may_keep_code(struct exec *x, uint64_t bytes)
{
	const struct shard *sh = x->sh;
	if (scripts_fit_share(sh, bytes))
		return true;
	if (evicts_keys(sh))
		exec_error(x, ERR_OOM_CODE);
	else if (memory_data_bytes(sh) + x->shards * bytes > sh->node_limit)
		exec_error(x, ERR_OOM_NODE);
	else
		return true;
	return false;
}

/* A new state for functions loses the variables of libraries, so only a cache's keys justify it. */
bool heap_is_crowded(const struct engine *e, const struct shard *sh)
{
	const uint64_t bytes = e->live_bytes > SMALL_BYTES ? e->live_bytes - SMALL_BYTES : 0;
	if (e == &function_engine)
		return evicts_keys(sh) &&
		       bytes > pool_limit(POOL_FUNCTION_HEAP, sh->node_part_bytes);
	if (e->live_bytes > bytes_max / 2)
		return true;
	return bytes > pool_limit(POOL_EVAL_HEAP, sh->node_part_bytes);
}

/* False: there is little garbage. */
static bool collect_some(struct engine *e)
{
	if (!e->L || garbage_bytes(e) < GARBAGE_BYTES)
		return false;
	forget_arguments(e->L);
	for (unsigned i = 0; i < COLLECTOR_STEPS; i++) {
		if (lua_gc(e->L, LUA_GCSTEP, 0) == 0)
			continue;
		/* The first cycle may have begun before there was garbage. */
		if (++e->cycles >= 2)
			e->live_bytes = e->bytes;
		break;
	}
	if (e->allowed_bytes > e->bytes)
		e->allowed_bytes = e->bytes;
	return true;
}

bool script_idle_step(void)
{
	bool more = collect_some(&script_engine);
	return collect_some(&function_engine) || more;
}
