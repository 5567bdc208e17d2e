/* After a cold start a shard has lost the texts and libraries that all the others still have, and
 * gets them back from one of these: in an operation that all shards take part in, so that the other
 * one is quiet and may be read.
 *
 * Proxies ask for it as soon as the shard is up. Until then, EVALSHA reads its text directly from
 * another shard, because a pipelined one cannot be retried (ADR 48). Other callers are retried with
 * all shards, which fetches everything.
 */
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/scripts.h"
#include "engine.h"

static bool has_lost(const struct shard *sh)
{
	return atomic_load_explicit(&sh->page->scripts_lost, memory_order_acquire) != 0;
}

/* The newest is put last, as it was. */
static void copy_libraries(struct shard *to, const struct scripts *from)
{
	const struct library **all =
		mem_alloc((from->library_count + 1) * sizeof(struct library *));
	uint64_t n = 0;
	for (const struct library *lib = from->libraries; lib; lib = lib->next)
		all[n++] = lib;
	while (n-- > 0)
		libraries_put(to, all[n]->name_len, all[n]->code_len, all[n]->functions,
			      all[n]->data, all[n]->data_len);
	mem_free(all);
	for (const struct library_version *v = from->versions; v; v = v->next)
		library_version_set(to, v->name, v->name_len, v->version, v->removed_ms);
}

static const struct shard *find_source(const struct exec *x)
{
	for (unsigned s = 0; s < x->shards; s++) {
		const struct shard *peer = &x->home->peers[s];
		if (s != x->sh->index && !has_lost(peer))
			return peer;
	}
	return NULL;
}

/* What has come here since then has come to the others, too. */
static void fetch(struct exec *x)
{
	const struct shard *source = find_source(x);
	const struct scripts *from = source ? scripts_of(source) : NULL;
	if (from && !memory_allows(x->sh, from->text_bytes + from->library_bytes)) {
		exec_error(x, ERR_OOM_NODE);
		return;
	}
	if (from) {
		libraries_flush(x->sh);
		scripts_copy(x->sh, from);
		copy_libraries(x->sh, from);
		log_info("reloaded %llu scripts and %llu function libraries",
			 (unsigned long long)from->texts.count,
			 (unsigned long long)from->library_count);
	}
	tx_touch(x->sh, &x->sh->page->scripts_lost, sizeof(x->sh->page->scripts_lost));
	atomic_store_explicit(&x->sh->page->scripts_lost, 0, memory_order_relaxed);
}

static bool has_all(const struct exec *x)
{
	return x->home && (unsigned)__builtin_popcountll(x->home->shards) == x->shards;
}

bool script_find_again(struct exec *x)
{
	if (!has_lost(x->sh))
		return false;
	if (has_all(x))
		fetch(x);
	else
		x->needs_all = true;
	return !x->is_error && !x->needs_all;
}

void script_run_fetch(struct exec *x)
{
	if (has_lost(x->sh) && has_all(x))
		fetch(x);
	if (!x->is_error)
		resp_write_ok(x->reply);
}
