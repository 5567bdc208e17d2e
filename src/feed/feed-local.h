/* What the files of the writer share. Each calls only those that are listed after it.
 *
 *   writer.c     start, cut and end
 *   spans.c      dropping commands that their transaction has made obsolete
 *   translate.c  effects as commands
 *   indexes.c    search indexes as commands
 *   stale.c      the keys that are sent whole at the next cut
 *   command.c    commands as bytes
 *   segment.c    the ring and its limits
 */
#ifndef BULKHEAD_FEED_FEED_LOCAL_H
#define BULKHEAD_FEED_FEED_LOCAL_H

#include "bulkhead/feed/writer.h"
#include "type.h"

static inline struct feed_words *feed_words(const struct feed *f)
{
	return &f->sh->page->feed;
}

static inline bool feed_is_on(const struct feed *f)
{
	return atomic_load_explicit(&feed_words(f)->id, memory_order_relaxed) != 0;
}

/* Returns what the commands since the last cut need. */
static inline uint64_t feed_needed_bits(const struct feed *f)
{
	return feed_words(f)->tail.needs.types | (uint64_t)feed_words(f)->more_needs << 32;
}

/* ---- spans.c ---- */

struct feed_span {
	uint64_t begin, end;
	uint64_t name_at; /* in feed.names: the key, then the source of a move */
	uint32_t key_len, source_len;
	uint64_t needs, first_needs; /* of feed_needed_bits(); those that the batch lacked before */
	uint16_t db;
	uint8_t partition;
	uint8_t action; /* enum prune_action */
};

/* feed_translate() for a transaction with a scope. */
void feed_translate_prunable(struct feed *f, const struct effect *e);
/* The `prune` of feed.log. */
uint64_t feed_prune(struct tx_log *log, const struct tx_savepoint *since);

/* ---- translate.c ---- */

void feed_translate(struct feed *f, const struct effect *e);
/* Writes the present state of the key that `e` names. */
void feed_translate_key(struct feed *f, const struct effect *e);

/* ---- indexes.c ---- */

/* Translates the change of a library if that is a search index or alias. Returns false
 * otherwise. */
bool feed_translate_catalog(struct feed *f, const struct effect *e);
/* Writes all indexes and aliases. A replica that has them does not change. */
void feed_write_catalog(struct feed *f);

/* ---- stale.c ---- */

bool feed_is_stale(const struct feed *f, const struct effect *e);
/* Returns an effect that names a stale key. `index` is below feed_tail.stale_keys. */
struct effect feed_stale_key(const struct feed *f, uint32_t index);

/* ---- command.c ---- */

/* Begins a command without a key. */
void feed_begin(struct feed *f, const char *name, uint64_t more);
void feed_select(struct feed *f, unsigned db);
void feed_require_db(struct feed *f, unsigned db);

/* ---- segment.c ---- */

/* Returns the tail, saved for a rollback. */
struct feed_tail *feed_edit_tail(struct feed *f);
void feed_set_needed_bits(struct feed *f, uint64_t bits);
/* Returns true if the feed may take so many more bytes, and ends it otherwise. */
bool feed_has_room(struct feed *f, uint64_t bytes);
/* Before an effect with so many bytes. Aborts a large request whose commands would not fit in the
 * node's memory, if it may be refused and would otherwise cost a connected replica a full sync. */
void feed_reserve(struct feed *f, uint64_t bytes);
/* These two do nothing once the feed has ended. The guard is the last bytes that were appended. */
void feed_append(struct feed *f, const void *bytes, uint64_t len);
void feed_close_segment(struct feed *f, bool is_cut, uint32_t guard_len);
/* Frees the segments that no proxy pins. Returns false if no proxy wants the feed. */
bool feed_trim(struct feed *f);
/* Frees all memory. The feed must have ended. */
void feed_release(struct feed *f);
/* A rollback does not undo this. */
void feed_end(struct feed *f, enum feed_end why);

#endif
