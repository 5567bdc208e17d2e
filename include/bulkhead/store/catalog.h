/* The definitions of search indexes and aliases (ADR 130). Each is stored as a library without
 * functions, so it is logged, archived and replicated like one (ADR 75).
 *
 *   name            code
 *   index:NAME      struct catalog_head | its stamps | the schema's stored form
 *   alias:NAME      the name of an index
 *
 * No function library has a colon in its name. This format is part of files and of the peer
 * protocol. Any process.
 */
#ifndef BULKHEAD_STORE_CATALOG_H
#define BULKHEAD_STORE_CATALOG_H

#include <string.h>

#include "bulkhead/base/arg.h"
#include "bulkhead/store/scripts.h"

enum { CATALOG_ENTRIES_MAX = 4096 }; /* indexes and aliases that commands may create */

enum catalog_kind { CATALOG_NONE, CATALOG_INDEX, CATALOG_ALIAS };

struct catalog_head {
	uint64_t lineage; /* random; FT.ALTER keeps it */
	/* SKIPINITIALSCAN: the index leaves out keys whose stamp is below this. */
	uint64_t first_stamp;
	/* The same for fields that FT.ALTER has added: 8 bytes for each of the last names of the
	 * schema's selection. */
	uint64_t stamp_count;
};

/* It points into the library. */
struct catalog_entry {
	enum catalog_kind kind;
	struct arg name;
	struct arg text; /* for schema_load(), or an alias's index */
	struct catalog_head head;
	const uint8_t *stamps;
};

/* Classifies the name of a library. */
enum catalog_kind catalog_kind_of(const void *name, size_t len);

static inline bool library_is_of_search(const struct library *lib)
{
	return catalog_kind_of(lib->data, lib->name_len) != CATALOG_NONE;
}

/* A removal under one of these names stands for a flush of all function libraries, or of all
 * indexes and aliases (ADR 187). No library has such a name, and both sort before any index or
 * alias. */
static inline struct arg library_flush_name(bool of_search)
{
	const char *name = of_search ? ":indexes" : ":functions";
	return (struct arg){ (const uint8_t *)name, (uint32_t)strlen(name) };
}

/* A primary that flushes only its own partitions leaves a *flush mark*: a removal whose name is
 * this prefix and a bit for each of them. Its version is that of the newest index or alias at the
 * time, and later changes of those take a higher one (ADR 187). */
#define CATALOG_MARK_PREFIX ":flushed:"

/* In the open transaction. */
void catalog_mark_flush(struct shard *sh, const bool is_flushed[BH_PARTITIONS]);
bool catalog_is_mark(const void *name, size_t len);
/* Returns the highest version of a mark, or 0. */
uint64_t catalog_newest_mark(const struct shard *sh);
/* Returns true if every partition was flushed after the last change of an index or alias. */
bool catalog_is_flushed(const struct shard *sh);

/* Returns true if both are states of one index, which differ only by FT.ALTER. */
static inline bool catalog_is_same_index(const struct catalog_entry *a,
					 const struct catalog_entry *b)
{
	return a->kind == CATALOG_INDEX && b->kind == CATALOG_INDEX &&
	       a->head.lineage == b->head.lineage;
}

/* Decodes a library's name and code. Returns false for a function library and malformed bytes. */
bool catalog_decode(struct arg name, struct arg code, struct catalog_entry *ret);
bool catalog_read(const struct library *lib, struct catalog_entry *ret);
/* Appends the library's name and code, and returns the length of the name. */
uint32_t catalog_encode(const struct catalog_entry *entry, struct buf *out);
/* Returns the stamp of the entry's last SKIPINITIALSCAN, or 0. */
uint64_t catalog_skip_stamp(const struct catalog_entry *entry);
/* Returns true if an index skips a key with the stamp `low`, or some of its fields, that it would
 * take with `high`. */
bool catalog_skips_between(const struct shard *sh, uint64_t low, uint64_t high);
/* Returns the library of that entry, or NULL. */
const struct library *catalog_find(const struct shard *sh, enum catalog_kind kind, struct arg name,
				   struct catalog_entry *ret);
/* Returns the version of that entry or of its removal, or NULL. */
const struct library_version *catalog_find_version(const struct shard *sh, enum catalog_kind kind,
						   struct arg name);

#endif
