/* A worker's exchange with bulkhead-trainer (ipc/trainer.h). Nothing here blocks. */
#ifndef BULKHEAD_WORKER_MEMORY_TRAINING_H
#define BULKHEAD_WORKER_MEMORY_TRAINING_H

#include "bulkhead/base/buf.h"
#include "bulkhead/ipc/trainer.h"
#include "bulkhead/store/compressed.h"

enum training_state {
	TRAINING_NONE,
	TRAINING_ASKED, /* the supervisor has yet to send the socket */
	TRAINING_LINKED,
	TRAINING_DONE, /* `result` and training_dictionary() are valid */
	TRAINING_FAILED,
};

struct training {
	enum training_state state;
	int link;
	struct buf head, records; /* the request; `head` then takes the result */
	size_t sent;
	struct trainer_result result;
};

/* Takes over the records. `current` may be NULL. */
void training_begin(struct training *t, uint32_t generation, const struct dictionary *current,
		    struct buf *records);
/* Takes over the supervisor's answer: the trainer's socket, or -1. */
void training_link(struct training *t, int fd);
/* Takes that answer if it is the next control message, for a caller that cannot handle others. */
void training_take_link(struct training *t);
/* Sends and receives what it can. */
void training_go_on(struct training *t);
const void *training_dictionary(const struct training *t);
/* In any state. */
void training_end(struct training *t);

#endif
