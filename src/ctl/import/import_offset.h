/* A second connection to a live source, which asks for the offset that the source has reached. */
#ifndef BULKHEAD_CTL_IMPORT_IMPORT_OFFSET_H
#define BULKHEAD_CTL_IMPORT_IMPORT_OFFSET_H

#include "import/import-local.h"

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
