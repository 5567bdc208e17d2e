/* Keyspace events: what happens to keys, published on the channels __keyspace@<db>__:<key> and
 * __keyevent@<db>__:<event> by the shard of the key, in the transaction that does it.
 *
 * Mutators tell what follows from what they are given (new, del, expired, evicted, hexpired, and
 * keymiss); commands tell the rest, each event by the name that Redis gives it.
 *
 * Worker only, in the open transaction.
 */
#ifndef BULKHEAD_STORE_NOTIFY_H
#define BULKHEAD_STORE_NOTIFY_H

#include "bulkhead/base/settings.h"
#include "bulkhead/store/keyspace.h"

/* notify(), when somebody may want the event. */
void notify_post(struct shard *sh, unsigned db, const struct key *k, unsigned class,
		 const char *event);

/* Publishes the event if its class (enum settings_notify) is wanted; else it costs a comparison. */
static inline void notify(struct shard *sh, unsigned db, const struct key *k, unsigned class,
			  const char *event)
{
	if (__builtin_expect((sh->notify & class) != 0, 0))
		notify_post(sh, db, k, class, event);
}

/* What was posted from here on is behind everything else: a mark for the next two. */
static inline size_t notify_mark(const struct shard *sh)
{
	return sh->post.letters.len;
}
/* The events since the mark are not told after all. Other messages are. */
void notify_drop(struct shard *sh, size_t mark);
/* The same as notify(), but in front of all that was posted since the mark. */
void notify_first(struct shard *sh, size_t mark, unsigned db, const struct key *k, unsigned class,
		  const char *event);

enum { NOTIFY_NO_TYPE = -1 };
static inline int notify_type_of(const struct entry *e)
{
	return e != NULL ? (int)entry_type(e) : NOTIFY_NO_TYPE;
}
/* A key gets a whole value of `type`; `old_type` is notify_type_of() from before. */
static inline void notify_overwritten(struct shard *sh, unsigned db, const struct key *k,
				      int old_type, enum value_type type)
{
	if (old_type == NOTIFY_NO_TYPE)
		return;
	notify(sh, db, k, NOTIFY_OVERWRITTEN, "overwritten");
	if (old_type != (int)type)
		notify(sh, db, k, NOTIFY_TYPE_CHANGED, "type_changed");
}

/* ---- events of hashes, which name their fields on the subkey channels ----
 *
 * Fields are collected on a stack, because some may expire while a command collects its own. */

static inline bool notify_wants_subkeys(const struct shard *sh)
{
	return __builtin_expect((sh->notify & NOTIFY_SUBKEY_CHANNELS) != 0, 0) &&
	       (sh->notify & NOTIFY_HASH) != 0;
}
static inline size_t notify_subkey_mark(const struct shard *sh)
{
	return sh->post.subkeys.len;
}
static inline void notify_subkey(struct shard *sh, const void *field, uint64_t len)
{
	if (!notify_wants_subkeys(sh))
		return;
	buf_append(&sh->post.subkeys, &len, sizeof(len));
	buf_append(&sh->post.subkeys, field, len);
}
/* Takes the fields collected since the mark `subkeys`, and publishes the event with them, in front
 * of all that was posted since `mark`. Uses only the subkey channels. */
void notify_subkeys(struct shard *sh, size_t mark, size_t subkeys, unsigned db, const struct key *k,
		    const char *event);
/* The same on all channels. */
static inline void notify_hash(struct shard *sh, size_t mark, size_t subkeys, unsigned db,
			       const struct key *k, const char *event)
{
	if (__builtin_expect((sh->notify & NOTIFY_HASH) == 0, 1))
		return;
	notify_subkeys(sh, mark, subkeys, db, k, event);
	notify_first(sh, mark, db, k, NOTIFY_HASH, event);
}

/* Returns true if notify-keyspace-events has a class of events that clients' writes raise. */
bool notify_covers_writes(const struct shard *sh);

#endif
