/* Keeps a process's heartbeat going during the digests of keyspace.h, which read all the data. */
#ifndef BULKHEAD_STORE_DIGEST_H
#define BULKHEAD_STORE_DIGEST_H

/* From now on, they call progress(arg) after each key and each element. */
void digest_set_progress(void (*progress)(void *arg), void *arg);

#endif
