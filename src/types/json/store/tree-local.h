/* A document of up to TEXT_BYTES_MAX is one block of canonical text. A longer array, object or
 * string is a node: a rope of runs (json/value.h), weighted by json_count(). Short children lie in
 * the text of a run, and a long child is a nested node with a run of its own:
 *
 *   node {} ─ run {"id":7,"tags":["a"]} ─ run {"rows":0} ─ run {"done":true}
 *                                                    └ node [] ─ run [1,2,…] ─ run […,9000]
 *
 * So a change rewrites one short text, and adjusts the lengths in the nodes above it.
 *
 * Invariants: no run is empty. A node stays a node until it is replaced or loses all its children.
 */
#ifndef BULKHEAD_TYPES_JSON_STORE_TREE_LOCAL_H
#define BULKHEAD_TYPES_JSON_STORE_TREE_LOCAL_H

#include "bulkhead/store/otree.h"
#include "keyspace/mutate-local.h"
#include "types/json/store/document.h"
#include "types/json/store/rope.h"

enum {
	TEXT_BYTES_MAX = 2048, /* a run exceeds it only if it has a single child */
	RUN_FILL_BYTES = 764,  /* of a new run, which so fits a size class and has room to grow */
	TREE_TYPE_ENC = TYPE_JSON << 4 | JSON_ENCODING_TREE,
	OPENER_SHEDDING = 0x64656164,
};

struct text_block {
	uint32_t len;
	char bytes[];
};

struct run {
	struct rope_link link;
	struct text_block *text;
	struct node *nested; /* or NULL */
};

struct node {
	struct value_head head; /* so that a subtree is freed in the background like a value */
	struct rope runs;
	struct otree names; /* of an object; names.c */
	uint64_t len;       /* of the whole text */
	uint32_t opener;    /* its first character, or OPENER_SHEDDING */
	uint32_t defrag_position;
};

/* Replaces `len` bytes at `at` with the two parts. */
struct splice {
	const char *at;
	size_t len;
	struct json_bytes parts[2];
};

static inline int64_t splice_growth(const struct splice *s)
{
	return (int64_t)(s->parts[0].len + s->parts[1].len) - (int64_t)s->len;
}

static inline struct json_value text_view(const struct text_block *b)
{
	return json_text(b->bytes, b->len);
}

/* ---- text.c ---- */

/* A longer run is one member with a long name. Its block has room for any value that is no node. */
enum { LONG_RUN_BYTES = 16 * TEXT_BYTES_MAX };

/* The caller writes the text. */
struct text_block *json_block_alloc(struct shard *sh, size_t len);
struct text_block *json_block_create(struct shard *sh, struct json_value text);
/* Applies the splice in place, or returns a new block and frees the old one. */
struct text_block *json_block_splice(struct shard *sh, struct text_block *b,
				     const struct splice *s);
/* Returns the result in private memory, valid until the next call. */
struct json_value json_splice_copy(struct json_value text, const struct splice *s);
/* These return the splice for an insertion into a text, or a removal from it. */
struct splice json_splice_insert(struct json_value text, uint32_t index,
				 struct json_value children);
struct splice json_splice_remove(struct json_value text, struct json_range range);

/* ---- tree.c: the changes leave node.len to the caller ---- */

struct json_value json_node_view(const struct node *n);
struct node *json_node_create(struct shard *sh, struct json_value text);
struct node *json_node_copy(struct shard *sh, const struct node *from);
/* Changes the value of one child. A nested node is released, and the splice replaces its 0. */
void json_node_splice(struct shard *sh, struct node *n, struct run *run, const struct splice *s);
void json_node_insert(struct shard *sh, struct node *n, struct json_range range,
		      struct json_value children);
/* Some child must remain. Returns the number of bytes removed. */
uint64_t json_node_remove(struct shard *sh, struct node *n, struct json_range range);

/* ---- names.c: all but the lookup ignore nodes that are not objects ---- */

extern const struct otree_type json_names_type;

void json_names_build(struct shard *sh, struct node *n);
/* The run's text changes from `before` to `after`. */
void json_names_update(struct shard *sh, struct node *n, const struct run *run,
		       struct json_value before, struct json_value after);
bool json_names_find(const void *node, struct json_bytes name, struct json_child *ret);
/* Returns true if the index has exactly the names of the runs. Both are otherwise valid. */
bool json_names_agree(const struct node *n);

extern const struct value_ops json_records_ops;

/* Emits a change to the key, whose entry has its new stamp. */
void json_emit(const struct json_key *k, struct json_change change);

#endif
