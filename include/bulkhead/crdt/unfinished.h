/* A saved value can span several files of unsent writes (ADR 197). While its commands are replayed,
 * it is a member of this set in database 0. So the set tells of a replay that ended within one. */
#ifndef BULKHEAD_CRDT_UNFINISHED_H
#define BULKHEAD_CRDT_UNFINISHED_H

#define UNFINISHED_KEY "bulkhead:unsent:unfinished"
#define UNFINISHED_SECONDS "604800"

#endif
