#ifndef BULKHEAD_SEARCH_CHANGES_READER_READER_LOCAL_H
#define BULKHEAD_SEARCH_CHANGES_READER_READER_LOCAL_H

#include "bulkhead/base/list.h"
#include "bulkhead/search/changes/reader.h"
#include "bulkhead/store/catalog.h"
#include "protocol.h"
#include "changes.h"

/* A definition that shard 0 has. The masks have a bit per shard. */
struct followed {
	uint64_t id;
	struct catalog_entry entry; /* it points into `bytes` */
	struct buf bytes;           /* the library's name and code */
	uint32_t name_len;
	struct schema *schema; /* NULL: an alias, or unreadable */
	void *index;           /* the host's */
	bool is_listed;
	bool is_steady;        /* it has not been scanned since changes_hold() */
	bool only_adds_fields; /* its scan */
	struct buf kin;     /* until that ends: the ids of its versions before and after FT.ALTER */
	uint64_t noted;     /* shards that note its changes, under its id or one of those */
	uint64_t known;     /* shards that do so under its id */
	uint64_t unscanned; /* 0: the scan has ended */
	uint64_t asked;     /* shards whose FETCH continues its scan */
	struct changes_scope scope, next_scope; /* of its scan, and of the one to follow */
	uint64_t cursor[];
};

struct worker_link {
	unsigned shard;
	int fd; /* -1: none */
	bool awaits_room;
	struct buf in, out;
	struct buf batches; /* received, and not yet applied in full */
	size_t applied;     /* bytes of the first one's records */
	struct buf catalog; /* the ids of the shard's definitions */
	struct snapshot_log snapshots;
	bool is_fetching, has_news;
	bool has_turn; /* it has not fetched since the last cut */
	bool is_in_session;
	uint64_t received, acknowledged; /* ring positions */
	uint64_t held;                   /* `received` at changes_hold() */
	uint64_t goal;                   /* the ring's tail when a cut became wanted */
	uint64_t retry_ms;
	size_t next_scan; /* scans take turns */
};

/* The cut that has been requested. */
struct open_cut {
	uint64_t number; /* 0: none */
	uint64_t missing_shards, deadline_ms;
	bool is_confirmed;
};

struct changes_reader {
	struct changes_host host;
	const struct arena_view *views;
	unsigned shards;
	int epoll_fd;
	uint64_t now_ms;
	uint64_t busy_ms; /* when the workers were last told */

	uint64_t clock; /* the last number of a session or cut */
	uint64_t session, begun_shards, restarts;
	uint64_t last_cut, wanted_cut, retry_ms;
	bool is_at_cut; /* no event has followed the last boundary, except those of scans */
	bool is_holding;
	struct open_cut cut;

	struct followed **by_id, **by_name;
	size_t count;
	struct followed **scans; /* those whose scan has not ended */
	size_t scanning;
	bool may_scan; /* during this step */

	struct changes_pin *pins;
	uint64_t released_cut;
	struct list loads;
	uint64_t last_load;
	struct worker_link links[];
};

static inline uint64_t all_shards(const struct changes_reader *r)
{
	return r->shards < 64 ? (1ull << r->shards) - 1 : UINT64_MAX;
}

/* ---- cuts.c ---- */

/* Returns true if no shard should fetch, because a cut is open or can be requested next. */
bool reader_is_cut_due(const struct changes_reader *r);
/* Requests, completes or abandons the cut. */
void reader_step_cut(struct changes_reader *r);
void reader_abandon_cut(struct changes_reader *r);

/* ---- catalog.c ---- */

/* Also finds it by its kin. */
struct followed *reader_find_index(const struct changes_reader *r, uint64_t id);
void reader_apply_catalog(struct changes_reader *r, struct worker_link *l, struct slice record);
void reader_apply_added(struct changes_reader *r, struct worker_link *l, struct slice record);
/* Takes the definitions of a CATALOG record. A new index is scanned, unless its byte in `steady` is
 * set. */
void reader_replace_definitions(struct changes_reader *r, struct wire in, struct wire steady);
void reader_begin_scan(struct changes_reader *r, struct followed *f);
/* Has each index scan the partition, after its present scan. */
void reader_scan_partition(struct changes_reader *r, unsigned partition);
/* Returns the index whose scan should go on next on this shard, or NULL. */
const struct followed *reader_next_scan(const struct changes_reader *r, struct worker_link *l);
/* Appends the cursor and ids of a FETCH. */
void reader_request_scan(struct changes_reader *r, struct worker_link *l);
void reader_advance_scan(struct changes_reader *r, unsigned shard, uint64_t cursor);

/* ---- snapshot.c ---- */

void reader_take_snapshots(struct worker_link *l, struct wire *message);

/* ---- content.c ---- */

void reader_take_content(struct changes_reader *r, unsigned shard, struct wire *message);
/* Ends the loads that wait for a worker that is gone. */
void reader_fail_loads(struct changes_reader *r, unsigned shard);

#endif
