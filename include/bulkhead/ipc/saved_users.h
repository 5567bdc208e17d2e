/* The files of the replicated users, which the supervisor and the archiver share (ADR 153). Both
 * are in the data directory. */
#ifndef BULKHEAD_IPC_SAVED_USERS_H
#define BULKHEAD_IPC_SAVED_USERS_H

#define USERS_FILE_NAME "bulkhead.users"
/* Copies of that file from an archive, as byte strings (crdt/wire.h). The next start merges them
 * like the users of peers, and removes this file. */
#define USERS_RESTORED_NAME "bulkhead.users.restored"

enum { USERS_FILE_BYTES_MAX = 256 << 20 };

#endif
