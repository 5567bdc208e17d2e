/* Of two states of a name, the one with the higher version wins. Every change counts on from the
 * version that the shard has. Besides:
 *
 * - With several writers, a load, FT.CREATE or drop takes at least the time, and so follows the
 *   earlier changes that the shard has not seen (ADR 75, 165).
 * - With primaries, every change takes at least the time at which the latest term began. A sole
 *   primary otherwise only counts, so that its versions stay below that of its successor's term,
 *   however long it goes on writing (ADR 187).
 *
 * Invariant: a version is at least that of the last flush of its kind. That of an index or
 * alias is above those of the flush marks that the shard had.
 */
#include "scripting/scripting.h"

#include <sys/param.h>

#include "bulkhead/store/catalog.h"
#include "bulkhead/store/replicated.h"

static struct library_term (*current_term)(void);

void libraries_set_term(struct library_term (*current)(void))
{
	current_term = current;
}

/* A version that is ahead of the clock would wait on the peers. */
static struct library_term term_of(const struct shard *sh)
{
	struct library_term term = { 0 };
	if (current_term != NULL)
		term = current_term();
	term.since_ms = MIN(term.since_ms, sh->now_ms);
	return term;
}

static uint64_t version_of(const struct shard *sh, struct arg name)
{
	const struct library_version *v = library_version_find(sh, name.ptr, name.len);
	return v != NULL ? v->version : 0;
}

static void raise_version(struct shard *sh, const struct library *lib, bool is_removal,
			  bool replaces_unseen)
{
	const struct library_term term = term_of(sh);
	const struct library_version *old = library_version_find(sh, lib->data, lib->name_len);
	/* A node that unites two states of an index takes the next version, so that is skipped. */
	uint64_t version = (old != NULL ? old->version : 0) + 1 + replaces_unseen;
	version = MAX(version, term.since_ms);
	version = MAX(version, version_of(sh, library_flush_name(library_is_of_search(lib))));
	if (library_is_of_search(lib))
		version = MAX(version, catalog_newest_mark(sh) + 1);
	if (replaces_unseen && !term.has_one_writer)
		version = MAX(version, sh->now_ms);
	/* Other shards may still have a removal that this one has forgotten. */
	if (!is_removal && (old == NULL || old->removed_ms != 0) && term.has_one_writer)
		version = MAX(version, sh->now_ms - term.removals_kept_ms);
	library_version_set(sh, lib->data, lib->name_len, version, is_removal ? sh->now_ms : 0);
}

static bool is_alias_of(const struct catalog_entry *alias, const struct catalog_entry *index)
{
	return alias->kind == CATALOG_ALIAS && index->kind == CATALOG_INDEX &&
	       alias->text.len == index->name.len &&
	       memcmp(alias->text.ptr, index->name.ptr, alias->text.len) == 0;
}

/* A drop removes an index with its aliases. So a change of one of them brings the others into this
 * term, and a former primary's drop removes none. */
static void keep_together(struct shard *sh, const struct catalog_entry *changed)
{
	const uint64_t since_ms = term_of(sh).since_ms;
	struct catalog_entry index = *changed, e;
	if (since_ms == 0 || scripts_of(sh)->alias_count == 0 ||
	    (changed->kind == CATALOG_ALIAS &&
	     catalog_find(sh, CATALOG_INDEX, changed->text, &index) == NULL))
		return;
	for (const struct library *lib = scripts_of(sh)->libraries; lib != NULL; lib = lib->next) {
		if (catalog_read(lib, &e) &&
		    (catalog_is_same_index(&e, &index) || is_alias_of(&e, &index)) &&
		    version_of(sh, (struct arg){ lib->data, lib->name_len }) < since_ms)
			library_version_set(sh, lib->data, lib->name_len, since_ms, 0);
	}
}

void library_versions_note_put(struct shard *sh, const struct library *lib, bool is_altered)
{
	struct catalog_entry entry;
	if (!replicated_merges_libraries(sh))
		return;
	raise_version(sh, lib, false, !is_altered);
	if (catalog_read(lib, &entry))
		keep_together(sh, &entry);
}

/* No FT.ALTER, which only counts on, may undo a drop. */
void library_versions_note_removal(struct shard *sh, const struct library *lib)
{
	if (replicated_merges_libraries(sh))
		raise_version(sh, lib, true,
			      catalog_kind_of(lib->data, lib->name_len) == CATALOG_INDEX);
}

void library_versions_note_flush(struct shard *sh, bool of_search, bool has_removed_any)
{
	const uint64_t since_ms = term_of(sh).since_ms;
	if (!replicated_merges_libraries(sh) || since_ms == 0)
		return;
	const struct arg name = library_flush_name(of_search);
	const uint64_t old = version_of(sh, name);
	if (old < since_ms || has_removed_any)
		library_version_set(sh, name.ptr, name.len, MAX(old, since_ms), sh->now_ms);
}
