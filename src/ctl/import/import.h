/* The interface of src/ctl/import, with a section for each file. */
#ifndef BULKHEAD_CTL_IMPORT_IMPORT_H
#define BULKHEAD_CTL_IMPORT_IMPORT_H

#include "bulkhead/ipc/feed.h"
#include "import/import-local.h"

/* ---- import_history.c ---- */

/* Which part of its master's stream a replica holds, so that it and the master's other replicas can
 * continue after a failover (ADR 265). Only for REPLICAOF. */

/* All zero is empty; release `backlog` with buf_free(). */
struct import_history {
	struct feed_history at; /* as of the last command outside a transaction */
	struct buf backlog;     /* the last bytes of the stream, those of an open transaction too */
	size_t backlog_max;
	uint64_t open_bytes; /* of the open transaction */
	uint64_t writes;     /* im->writes at at.since */
	bool is_in_test;     /* the open transaction is one that a Redis may discard */
	/* The master is a Redis that has passed from one stream to another. It passes on the tests
	 * that it has failed too, so a test ends the trust in its stream. */
	bool doubts_tests;
};

/* Sends REPLCONF FOLLOW. Returns true, and sets h->at, if the server's data is a copy of a stream.
 * *ret_likely is then the offset to offer to a Redis. */
bool import_history_follow(struct import *im, struct import_history *h, uint64_t *ret_likely);
/* The stream goes on from this offset of this id, which may differ from the last ones. */
void import_history_begin(struct import *im, struct import_history *h, const char *replid,
			  uint64_t offset);
/* Sends REPLCONF RESUMED. Returns true if the data is exactly what the stream has made it. */
bool import_history_resume(struct import *im);
/* Notes the command that was just run. Returns false if the stream cannot be trusted any more. */
bool import_history_add(struct import *im, struct import_history *h, const char *bytes, size_t len,
			bool is_getack);
/* After the link has ended: discards an open transaction, so that h->at is the replica's place.
 * Sends REPLCONF UNFOLLOW if `is_trusted` and nothing was skipped. */
void import_history_end(struct import *im, struct import_history *h, bool is_trusted);

/* ---- import_offset.c ---- */

/* A second connection to a live source, which asks for the offset that the source has reached. */

/* The caller sets the first four fields, and clears the rest. */
struct import_offset {
	struct import *im;
	const char *address, *user, *password; /* the last two may be NULL */
	struct client *client;                 /* NULL: not connected */
	bool is_pending;                       /* a question has been sent */
	bool is_denied;                        /* the user may not run INFO */
	uint64_t asked_ms,
		unanswered_ms; /* of the last attempt, and of the first since an answer */
};

/* Sends the question, unless one is pending. Blocks only to connect. */
void import_offset_ask(struct import_offset *o);
/* Returns true, once, when the answer has come. Never blocks. */
bool import_offset_take(struct import_offset *o, uint64_t *ret);
/* Discards a pending question with its connection. */
void import_offset_close(struct import_offset *o);

#endif
