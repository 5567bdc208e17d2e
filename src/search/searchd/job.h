/* One request of a client, and the parts of it that run without the mutex. */
#ifndef BULKHEAD_SEARCH_SEARCHD_JOB_H
#define BULKHEAD_SEARCH_SEARCHD_JOB_H

#include "bulkhead/command/table.h"
#include "bulkhead/ipc/search_link.h"
#include "overlays.h"

struct job {
	struct list link;
	unsigned proxy;
	uint64_t id;
	struct search_request_head head;
	const struct command *cmd;
	uint8_t *payload; /* the next four point into it */
	struct arg selectors, index_name, followers;
	struct arg *argv;
	uint32_t argc;
	bool may_page, is_early, expects_held;
	struct search_overlay place; /* in its transaction */
	struct view *view;           /* NULL: it has no overlay, or goes without */
	_Atomic bool is_cancelled;

	/* Scheduling: jobs.c. */
	bool is_running;
	bool is_large; /* it has failed with a small part of the memory, and now gets a large one */
	bool needs_index; /* for FT.CURSOR, as an attempt has found out */
	uint32_t short_pages;
	uint32_t needed_fields; /* of the index, as far as an attempt has found out */
	uint64_t mark, waiting_since_ms;
	struct changes_pin pin;
	struct index *index; /* while it is one of its readers, unless its view is */

	/* The present attempt. */
	bool is_overlaid;
	const char *view_error;
	struct schema *schema;
	struct search_index *engine; /* during the match: the index's, or a whole overlay's */
	struct search_progress progress;
	uint32_t exact_fields;
	uint64_t bytes_max;
	struct changes_wanted wanted;
	struct search_request *request;
	struct changes_load *load;
	struct buf follower_replies;
	uint32_t follower_count; /* of those */
	uint64_t deadline_ms;    /* of a follower; monotonic */
	uint64_t run_ms;         /* of all attempts */

	enum {
		JOB_OPEN,
		JOB_ANSWERED,
		JOB_NO_MEMORY,
		JOB_TIMED_OUT,
		JOB_DENIED,
		JOB_AGAIN, /* it needs another attempt */
	} outcome;
	struct buf reply;
};

/* Copies the payload of a FRAME_REQUEST. Returns NULL if it is malformed. */
struct job *job_create(struct arg payload);
void job_destroy(struct job *job);

/* Checks the user's rights, and does all that needs job->index or its view. */
void job_match(struct job *job);
/* After that, while it still has the index: answers its first followers from the same state, as
 * long as they are quick and small and need no load. */
void job_answer_followers(struct job *job, uint64_t begun_ms);
/* Makes this thread's crash the job's fault. */
void job_blame(const struct job *job);
/* Returns the record that replaces a hit's content in this attempt, or NULL. */
const struct overlay_record *job_overlaid(const struct job *job, struct arg key);
/* Supplies the content of hits, and writes the reply. The job stays open if it needs a load. */
void job_complete(struct job *job);
/* Frees what these two have built, except for the reply. */
void job_clear(struct job *job);

#endif
