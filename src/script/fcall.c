/* FCALL and FCALL_RO. */
#include <string.h>
#include <sys/param.h>

#include "bulkhead/store/scripts.h"
#include "engine.h"

enum { NAME_SHOWN_MAX = 256, FOUND_PLACES = 4096 };

static const struct library *library_called;

/* Results of searches, which read all libraries. An edit changes `edits`, and its rollback
 * `changes`, so the pair never returns. */
static struct found {
	const struct shard *sh;
	uint64_t name_hash, edits, changes;
	const struct library *library;
	uint32_t flags;
} found[FOUND_PLACES];

static const struct library *find(const struct shard *sh, const struct arg *name,
				  uint32_t *ret_flags)
{
	const uint64_t hash = hash_bytes(name->ptr, name->len);
	const uint64_t changes = scripts_of(sh)->library_changes;
	struct found *f = &found[hash % FOUND_PLACES];
	if (!f->library || f->sh != sh || f->name_hash != hash || f->edits != sh->library_edits ||
	    f->changes != changes) {
		struct library_function function = { 0 };
		const struct library *library =
			libraries_find_function(sh, name->ptr, name->len, &function);
		*f =
			(struct found){ sh,      hash,    sh->library_edits,
					changes, library, function.flags };
	}
	*ret_flags = f->flags;
	return f->library;
}

static int push_function(lua_State *L)
{
	const struct exec *x = script_run.x;
	library_push_function(L, library_called, x->argv[1].ptr, x->argv[1].len);
	engine_push_keys(L);
	engine_push_values(L);
	return 2;
}

void script_run_fcall(struct exec *x)
{
	const struct arg *a = &x->argv[1];
	char name[NAME_SHOWN_MAX];
	uint32_t keys, flags;
	library_called = find(x->sh, a, &flags);
	if (!library_called && script_find_again(x))
		library_called = find(x->sh, a, &flags);
	if (x->needs_all)
		return;
	if (!library_called) {
		exec_error(x, "ERR Function not found");
		return;
	}
	*(char *)mempcpy(name, a->ptr, MIN(a->len, sizeof(name) - 1)) = '\0';
	if (!script_read_numkeys(x, "ERR Bad number of keys provided", &keys) ||
	    !script_prepare(x, &function_engine, name, flags))
		return;
	script_run.keys = keys;
	engine_run(push_function);
}
