/* Script texts and libraries of functions. Every shard has all of them in its arena, so that any
 * shard can be home of a script, and so that a new generation of its worker has them at once.
 *
 * Texts that only EVAL brought are dropped, the least recently used first, when there are too many;
 * those of SCRIPT LOAD and libraries stay until they are removed.
 * Texts that EVALSHA has called have a list and a limit of their own. Their callers may be waiting
 * for one shard while the others take any number of new texts.
 *
 * Worker only. Functions that take a struct shard without const change it, in the open transaction;
 * memory for what they store has been asked for before.
 */
#ifndef BULKHEAD_STORE_SCRIPTS_H
#define BULKHEAD_STORE_SCRIPTS_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/store/dict.h"
#include "bulkhead/store/shard.h"

enum {
	SCRIPTS_TRANSIENT_MAX = 500, /* texts that only EVAL brought, per list */
	/* Dropped together, because proxies then have to find out again which texts are known. */
	SCRIPTS_DROP = 50,
	SCRIPT_BYTES_MAX = 16 << 20,             /* of one text or library */
	LIBRARY_REPLICATED_BYTES_MAX = 24 << 20, /* of its data and once more its name */
	LIBRARY_SET_BYTES_MAX = 4 << 20,         /* strong mode: of all libraries together */
	FUNCTIONS_MAX = 65536,                   /* of one library */
};

struct script_text {
	struct script_text *prev, *next; /* unless is_kept: by last use */
	uint8_t sha[HASH_SHA1_SIZE];
	uint32_t len;
	bool is_kept;   /* SCRIPT LOAD brought it */
	bool is_called; /* the index of its list */
	uint8_t bytes[];
};

struct script_list {
	struct script_text *oldest, *newest;
	uint64_t count, bytes;
};

/* In a library's `data`, behind name and code: these, each followed by its name and
 * description. */
struct library_function {
	uint32_t flags; /* enum script_flag of src/script */
	uint32_t name_len;
	uint32_t text_len; /* of the description */
	uint32_t has_text;
};

struct library {
	struct library *next;
	uint64_t data_len;
	uint64_t serial;             /* library_changes after it was stored */
	uint8_t sha[HASH_SHA1_SIZE]; /* of the code */
	uint32_t name_len, code_len, functions;
	uint8_t data[];
};

/* On a cluster member: what orders the changes to a name (crdt/library.h). A library without one
 * has version 0. */
struct library_version {
	struct library_version *next;
	uint64_t version;
	uint64_t removed_ms; /* 0: the library is there */
	uint64_t serial;     /* library_changes after it was set */
	uint64_t arrived_ms; /* when it came from a peer, or 0; not logged */
	uint32_t name_len;
	uint8_t name[];
};

/* Part of the keyspace's root; all [tx], all 0 at the begin. */
struct scripts {
	struct dict texts;
	struct script_list lists[2]; /* of those that are not kept */
	uint64_t flushes;    /* SCRIPT FLUSHes that the texts reflect; comparable between shards */
	uint64_t text_bytes; /* of all texts' blocks */
	struct library *libraries; /* the newest first */
	uint64_t library_count, function_count, library_bytes;
	uint64_t index_count, alias_count; /* among the libraries: store/catalog.h */
	uint64_t library_changes;          /* ever, with those of versions */
	struct library_version *versions;  /* the newest first */
	struct dict libraries_by_name, versions_by_name;
};

const struct scripts *scripts_of(const struct shard *sh);
extern const struct dict_type script_dict_type, library_dict_type, library_version_dict_type;

/* The text of this hash, or NULL. */
const struct script_text *scripts_find(const struct shard *sh, const uint8_t sha[HASH_SHA1_SIZE]);
/* Stores the text, or uses or keeps from now on what is there already. Returns true if proxies must
 * report their scripts again: old texts were dropped, or another tenth of the room is taken. */
bool scripts_put(struct shard *sh, const uint8_t sha[HASH_SHA1_SIZE], const void *text,
		 uint32_t len, bool is_kept);
/* Returns true if the open transaction has flushed the texts. */
bool scripts_were_just_flushed(const struct shard *sh);
/* For EVALSHA: makes the text the last to be dropped. */
void scripts_use(struct shard *sh, const struct script_text *text);
void scripts_flush(struct shard *sh);
/* Replaces all texts by those of another shard, which must be paused. */
void scripts_copy(struct shard *sh, const struct scripts *from);
/* Copies a text that this shard lacks from one of the `shards` that has it. A shard lacks texts
 * after a cold start, and those that arrived while it was unavailable. */
bool scripts_borrow(const struct shard *sh, unsigned shards, const uint8_t sha[HASH_SHA1_SIZE],
		    struct buf *ret);

/* Returns true if loaded code, which eviction cannot remove, fits its pool with so many bytes more:
 * libraries and the texts of SCRIPT LOAD. */
bool scripts_fit_share(const struct shard *sh, uint64_t bytes);

const uint8_t *library_name(const struct library *lib);
const uint8_t *library_code(const struct library *lib);
/* Walks through the functions: *at is 0 at the begin. False: there are no more. */
bool library_next(const struct library *lib, uint64_t *at, struct library_function *ret,
		  const uint8_t **ret_name, const uint8_t **ret_text);

/* Do the bytes describe a library as libraries_put() takes it? Trusts nothing. */
bool library_is_valid(uint32_t name_len, uint32_t code_len, uint32_t functions, const void *data,
		      uint64_t data_len);

/* The library of this name (exactly), or NULL. */
const struct library *libraries_find(const struct shard *sh, const void *name, size_t len);
/* The library with this function, whose name is compared without regard to case, or NULL. If
 * concurrent loads on two nodes have left several, it is the first by name. */
const struct library *libraries_find_function(const struct shard *sh, const void *name, size_t len,
					      struct library_function *ret);
/* Stores a library whose `functions` are described by `data` as above (the name, the code, the
 * functions), in place of one of the same name. */
void libraries_put(struct shard *sh, uint32_t name_len, uint32_t code_len, uint32_t functions,
		   const void *data, uint64_t data_len);
void libraries_remove(struct shard *sh, const struct library *lib);
/* Removes the versions too. */
void libraries_flush(struct shard *sh);

const struct library_version *library_version_find(const struct shard *sh, const void *name,
						   size_t len);
/* Version 0 removes the record. */
void library_version_set(struct shard *sh, const void *name, uint32_t len, uint64_t version,
			 uint64_t removed_ms);
void library_version_set_arrival(struct shard *sh, const struct library_version *v, uint64_t ms);

#endif
