/* The mutators of sets. A command opens the set of a key, makes any number of changes and closes
 * it; what all changes have in common (entry, stamp, counters) is done once.
 *
 * All functions: worker only, in the open transaction; see mutate.h.
 */
#ifndef BULKHEAD_TYPES_SET_STORE_MUTATE_SET_H
#define BULKHEAD_TYPES_SET_STORE_MUTATE_SET_H

#include "bulkhead/store/mutate.h"
#include "types/set/store/set.h"

struct set_edit {
	struct shard *sh;
	const struct key *key;
	struct entry *entry;    /* NULL: the key is absent */
	void *value;            /* NULL: there is none yet */
	struct dot_array *dots; /* of an intset or pack; store/dots.h */
	enum value_encoding encoding;
	unsigned db;
	uint64_t stamp;    /* of the effects; 0: nobody wants them */
	uint64_t expected; /* members to come; 0: not known */
	/* The bytes that those members take in a pack, if the caller knows them, or 0. */
	uint64_t room;
	bool has_changed;
	bool writes_dots; /* each added member gets `stamp` as its dot */
};

/* `e` is the live entry of `k`, a set, or NULL. */
void mut_set_open(struct set_edit *ed, struct shard *sh, unsigned db, const struct key *k,
		  struct entry *e);
/* Returns the key's entry; NULL if no member is left, then the key is gone. */
struct entry *mut_set_close(struct set_edit *ed);

/* Instead of these two: a new value for `k`. What the key holds stays as it is until the new value
 * takes its place, and may be read until then. `old` is the key's live entry of any type, or NULL.
 * Nothing remains of the expiry. Without a member the key is removed. */
void mut_set_open_new(struct set_edit *ed, struct shard *sh, unsigned db, const struct key *k);
struct entry *mut_set_replace(struct set_edit *ed, struct entry *old);

/* Says that up to n members are about to be added: more than its encoding is for, and the first one
 * that is new makes the set a table. */
void mut_set_expect(struct set_edit *ed, uint64_t n);
/* The text may lie anywhere but in this set. False: it is a member already; with dots it
 * gets a new one. */
bool mut_set_add(struct set_edit *ed, struct set_member *m);
/* The text may lie in this set too; then it means nothing afterwards. False: it is no member. */
bool mut_set_remove(struct set_edit *ed, struct set_member *m);
/* Takes out any n members, all equally likely, after showing each to `visit`. There must be so
 * many. Returns false as soon as `visit` does; the transaction must then be rolled back. */
bool mut_set_pop(struct set_edit *ed, uint64_t n, set_visit_fn visit, void *arg);
uint64_t mut_set_count(const struct set_edit *ed);

#endif
