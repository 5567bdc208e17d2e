/* Keeps indexes current with the shards, and loads the content of hits (ADR 130). Search process.
 * One thread at a time, except for changes_read(). Nothing blocks, and callbacks must not call
 * back.
 *
 * A cut is a point in the order of all transactions. Its number grows and is never 0. A request:
 *
 *   1. takes changes_mark(), and waits until changes_last_cut() has reached that;
 *   2. resolves its index with changes_find();
 *   3. matches while the index is exactly at a boundary from the mark on, with complete fields;
 *   4. gets each hit's content as of that boundary, from changes_read() or else changes_load().
 *
 * After CHANGES_STALE it calls changes_pin(), and starts again.
 */
#ifndef BULKHEAD_SEARCH_CHANGES_READER_H
#define BULKHEAD_SEARCH_CHANGES_READER_H

#include "bulkhead/search/schema/definition.h"
#include "bulkhead/search/schema/omission.h"
#include "bulkhead/store/reader.h"

struct changes_reader;
struct changes_load;
struct projection;

/* The bytes are valid during the callback. */
struct changes_key {
	struct arg name, document;
	uint64_t deadline_ms;          /* 0: never */
	enum search_omission omission; /* why there is no document */
	bool is_deadline_only;         /* the document is unchanged, and left out */
};

/* The partitions that a scan covers. */
struct changes_scope {
	uint64_t words[BH_PARTITIONS / 64];
};

bool changes_scope_is_whole(const struct changes_scope *scope);
bool changes_scope_covers(const struct changes_scope *scope, struct arg key);

/* `index` is what add() has returned. The host may queue the events of an index, in order. */
struct changes_host {
	/* The host retains the schema. scan_begin() follows both. */
	void *(*add)(struct schema *schema);
	void (*alter)(void *index, struct schema *extended);
	void (*drop)(void *index);
	void (*put)(void *index, const struct changes_key *key);
	void (*remove)(void *index, struct arg key);
	/* Every key of the scope is put between these two, so the host removes its other keys at
	 * the end. A scan may begin again before it has ended, with the whole scope. The index is
	 * complete at the next boundary, unless another scan has begun. If `only_adds_fields`, no
	 * change has been lost, so the fields that were complete stay exact at each boundary. */
	void (*scan_begin)(void *index, const struct changes_scope *scope, bool only_adds_fields);
	void (*scan_end)(void *index);
	/* Returns false to stop its scan for this step. Its changes keep coming. */
	bool (*may_scan)(const void *index);
	/* The events so far bring every index that is not being scanned exactly to this cut. */
	void (*boundary)(uint64_t cut);
	/* Has a proxy send `shard_search_cut cut keep`; changes_cut_done() follows later. Returns
	 * false if no proxy is connected. */
	bool (*request_cut)(uint64_t cut, unsigned keep);
};

/* `views` has an element per shard, and must outlive the reader. */
struct changes_reader *changes_create(const struct changes_host *host,
				      const struct arena_view *views, unsigned shards);
/* Takes over the non-blocking socket to a worker, and closes the previous one. */
void changes_connect(struct changes_reader *r, unsigned shard, int fd);
/* Returns an epoll descriptor, which is readable when changes_step() has work. */
int changes_fd(const struct changes_reader *r);

/* What the host has room for. Each includes the ones before it. */
enum changes_intake { CHANGES_TAKE_LOADS, CHANGES_TAKE_WRITES, CHANGES_TAKE_SCANS };

/* Does a bounded amount of work. Returns the milliseconds until the next call is due, or -1. Also
 * call it after a mark that has not been reached, after the functions below that take no const
 * reader, and when the intake has risen. */
int changes_step(struct changes_reader *r, enum changes_intake intake);
void changes_cut_done(struct changes_reader *r, uint64_t cut, bool is_ok);
/* Scans the keys of an index again, for a host that has discarded it or some of its events. */
void changes_rescan(struct changes_reader *r, void *index);

/* For a successor (ADR 200). From now on, the workers keep the names of all changed keys. So an
 * index that has had the events so far, and any of the later ones, can be brought up to date. */
void changes_hold(struct changes_reader *r);
/* After that: appends what a successor needs to go on from there. */
void changes_save(const struct changes_reader *r, struct buf *out);
/* Adds the saved indexes to a new reader, before its first step. No scan_begin() follows for those
 * that can go on; the host calls changes_rescan() for each of them that it has not kept. */
void changes_resume(struct changes_reader *r, struct arg saved);

/* Returns the first cut that includes all writes so far. If no indexed key has changed, that is the
 * last cut, and no other process is woken. Otherwise a boundary follows. */
uint64_t changes_mark(struct changes_reader *r);
/* Returns a cut that has not been requested yet, whose boundary follows. */
uint64_t changes_next_cut(struct changes_reader *r);
uint64_t changes_last_cut(const struct changes_reader *r);
/* Returns the index with this name or alias, or NULL. */
void *changes_find(const struct changes_reader *r, struct arg name);
/* Returns the progress of its scan, from 0 to 1. */
double changes_scanned(const struct changes_reader *r, const void *index);
/* Returns how often the workers have lost track of changes, so that all indexes were scanned. */
uint64_t changes_restarts(const struct changes_reader *r);

/* Makes the workers keep the versions of keys that a request may need. All zero at first. */
struct changes_pin {
	struct changes_pin *next;
	unsigned attempts;
	uint64_t cut;
	bool is_settled;
};

/* Replaces changes_mark() for another attempt. Returns 0 if the request should fail instead. */
uint64_t changes_pin(struct changes_reader *r, struct changes_pin *pin);
/* Names the boundary at which the request matches. These two ignore a pin that is not in use. */
void changes_settle(struct changes_reader *r, struct changes_pin *pin, uint64_t cut);
void changes_unpin(struct changes_reader *r, struct changes_pin *pin);

/* Returns the size of the records that the shards have sent for a snapshot (ADR 141), or -1 if it
 * is not open on all of them. Call it after a cut that follows its opening. */
int64_t changes_snapshot_bytes(const struct changes_reader *r, uint64_t id);
/* Appends those records of an open snapshot that `taken_bytes` does not count yet. That has an
 * element per shard, and starts zeroed. */
void changes_snapshot_read(const struct changes_reader *r, uint64_t id, uint64_t *taken_bytes,
			   struct buf *out);
void changes_snapshot_close(struct changes_reader *r, uint64_t id);

enum changes_result {
	CHANGES_DONE,
	CHANGES_LATER,
	CHANGES_STALE,     /* a key has changed, and its old version was not kept */
	CHANGES_TOO_LARGE, /* for a message, or for the work that a JSON path may take */
	CHANGES_NO_MEMORY, /* for the copies of a document */
};

struct changes_wanted {
	uint64_t cut;
	uint64_t now_ms;               /* fields that have expired by then are left out */
	struct projection *projection; /* changes/projection.h */
};

/* Appends a hit's document from the arena. Returns false, with nothing appended, if it takes
 * changes_load(). Any thread at any time; each needs a projection of its own. */
bool changes_read(const struct changes_reader *r, const struct changes_wanted *wanted,
		  struct arg key, struct buf *out);

enum { CHANGES_LOAD_KEYS_MAX = 256 };

/* Asks the workers for these hits. Copies its arguments. */
struct changes_load *changes_load(struct changes_reader *r, const struct changes_wanted *wanted,
				  const struct arg *keys, uint32_t count);
/* Returns CHANGES_LATER until a changes_step() has completed it. */
enum changes_result changes_load_result(const struct changes_load *load);
/* After CHANGES_DONE, any thread: returns the next document. That succeeds at least once, but large
 * documents end a load early, and the remaining keys need another. */
bool changes_load_next(struct changes_load *load, struct arg *ret);
void changes_load_free(struct changes_reader *r, struct changes_load *load);

#endif
