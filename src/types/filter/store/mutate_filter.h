/* The mutator of filters. An editor applies edits at once, and emits those that changed something
 * in batches. When it emits a batch of sums, the value has those edits and no later ones.
 *
 *   filter_begin(), filter_clear() if the key is absent, edits, filter_end()
 *
 * Worker only, in the open transaction. An editor owns no private memory.
 */
#ifndef BULKHEAD_TYPES_FILTER_STORE_MUTATE_FILTER_H
#define BULKHEAD_TYPES_FILTER_STORE_MUTATE_FILTER_H

#include "bulkhead/base/arg.h"
#include "bulkhead/store/mutate.h"
#include "types/filter/store/edit.h"

/* The operations of EFFECT_TYPE_OP; part of files. Its value is a batch, and its offset the
 * number of the client's command, or 0. */
enum filter_operation {
	FILTER_OP_CREATE, /* the edits start from nothing; the key keeps its TTL */
	FILTER_OP_EDIT,
};

/* The client's command that makes the edits, if there is one. Their effects have it as context. */
struct filter_cause {
	unsigned number;
	const char *name;       /* NULL if it could have another result on an equal value */
	const struct arg *args; /* after the key */
	uint32_t count;
	bool is_complete;     /* this is its last effect */
	uint64_t old_head[2]; /* without a command: how FILTER_HEADER began before the effect */
};

struct filter_editor {
	struct shard *sh;
	unsigned db;
	const struct key *key;
	struct entry *entry;
	struct filter *value;
	struct filter *replaced;
	struct filter_cause cause; /* the caller may set it */
	enum filter_operation operation;
	bool has_changed;
	struct filter_batch batch;
};

/* `e` is the key's entry, which holds a filter, or NULL. */
void filter_begin(struct filter_editor *ed, struct shard *sh, unsigned db, const struct key *k,
		  struct entry *e);
/* Gives the key a value without tables, before any edit. The old one is readable until the end. */
void filter_clear(struct filter_editor *ed, enum value_type type);
/* Returns true if anything has changed. */
bool filter_end(struct filter_editor *ed);

void filter_edit(struct filter_editor *ed, const struct filter_edit *edit);
/* Applies the edits of the tables that have one of the rules. They must not read the same value. */
void filter_edit_all(struct filter_editor *ed, struct filter_edits edits, unsigned rules);
void filter_grow(struct filter_editor *ed, uint64_t table, uint64_t bytes);
void filter_drop(struct filter_editor *ed, uint64_t table);
/* FILTER_COMBINE of any length: it overwrites, sets bits or adds, by the table's rule. */
void filter_write(struct filter_editor *ed, uint64_t table, uint64_t offset, const void *bytes,
		  uint64_t len);
/* The same for one bit of a table with FILTER_OR. */
void filter_set_bit(struct filter_editor *ed, uint64_t table, uint64_t bit);

/* For a change that may be taken back. Overwrites a byte without an effect, and returns the
 * old one. The caller restores it in the same way, or calls filter_keep_byte(). */
uint8_t filter_swap_byte(struct filter_editor *ed, uint64_t table, uint64_t offset, uint8_t byte);
void filter_keep_byte(struct filter_editor *ed, uint64_t table, uint64_t offset);

/* Returns `base` as the effect that carries the batch. */
struct effect filter_effect(const struct effect *base, const struct filter *f,
			    enum filter_operation operation, const struct filter_batch *batch);

#endif
