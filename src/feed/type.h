/* What each type defines as FOLDER_feed, in src/types/FOLDER/feed: its changes as Redis commands.
 *
 * A command must succeed on a replica that has the previous state, and give exactly the new one. So
 * it uses absolute times, and no random choice. Worker only, in the open transaction.
 */
#ifndef BULKHEAD_FEED_TYPE_H
#define BULKHEAD_FEED_TYPE_H

#include "bulkhead/feed/reader.h"
#include "bulkhead/store/effect.h"
#include "bulkhead/store/entry.h"

struct feed;

struct feed_type {
	/* Writes the commands for one of the type's effects. feed_resend() is always correct. */
	void (*translate)(struct feed *f, const struct effect *e);

	/* The rest is optional. */

	/* For a type that Redis has as a module: one of its read commands that takes only a key. */
	const char *probe;
	/* Replaces feed_restore(). `e` only names the key. */
	void (*restore)(struct feed *f, const struct effect *e, const struct entry *entry);
};

#define FEED_METHODS(translate_) .translate = &(translate_)

#define TYPE(number, id, folder, ...) extern const struct feed_type folder##_feed;
#include "types/types.def"
#undef TYPE

/* Begins `name KEY` or `name sub KEY` for the effect's key. Exactly `more` arguments follow. */
void feed_command(struct feed *f, const struct effect *e, const char *name, uint64_t more);
void feed_subcommand(struct feed *f, const struct effect *e, const char *name, const char *sub,
		     uint64_t more);
/* Like feed_command(), for one element of a command such as SADD, which takes any number of them.
 * It extends the previous command if it can. feed_end_element() follows the arguments. */
void feed_element(struct feed *f, const struct effect *e, enum feed_optional_command name,
		  uint64_t more);
void feed_end_element(struct feed *f);
void feed_bytes(struct feed *f, const void *bytes, uint64_t len);
void feed_text(struct feed *f, const char *text);
void feed_int(struct feed *f, int64_t value);
/* Writes an argument that is the same each time, and that no client can have stored. */
void feed_marker(struct feed *f);

/* Declares that a command for this type is missing in Redis 7.0 or in Valkey. A replica that lacks
 * it is disconnected. A type with a probe need not call this. */
void feed_require(struct feed *f, enum value_type type);
/* The same for one command, which is due for all but a module's. Returns its name. */
const char *feed_optional(struct feed *f, enum feed_optional_command command);
/* Disconnects every Redis for lack of this, before it applies any of the batch. */
void feed_refuse(struct feed *f, enum feed_optional_command lack);

/* Returns the key's entry, or NULL. Its mutator decides whether it shows the change yet. */
const struct entry *feed_entry(const struct feed *f, const struct effect *e);
/* Sends the key's whole value at the next cut, instead of this and later changes. */
void feed_resend(struct feed *f, const struct effect *e);

/* Replace the replica's key: with RESTORE, or by translating the effects that build the value. */
void feed_restore(struct feed *f, const struct effect *e, const struct entry *entry);
void feed_rebuild(struct feed *f, const struct effect *e);

#endif
