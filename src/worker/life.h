/* Shows the other processes whether this worker lives, without the supervisor (ADR 164). */
#ifndef BULKHEAD_WORKER_LIFE_H
#define BULKHEAD_WORKER_LIFE_H

struct fence_words;

/* Asks the kernel to mark `life` when the calling thread ends. Call it before the sandbox. */
void life_prepare(struct fence_words *own);
/* Shows that this worker serves the shard from now on. Call it before the first request. */
void life_begin(struct fence_words *own);

#endif
