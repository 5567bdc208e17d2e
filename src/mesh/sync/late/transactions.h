#ifndef BULKHEAD_MESH_SYNC_LATE_TRANSACTIONS_H
#define BULKHEAD_MESH_SYNC_LATE_TRANSACTIONS_H

#include "state/late.h"

/* Fills an empty list from encoded writes. Returns false, with an empty list, if one is
 * malformed. */
bool transactions_read(struct unsent_list *list, struct slice writes);
void transactions_free(struct unsent_list *list);

/* Rejects the transaction with that number, if there is one, and all that fall with it. Adds their
 * partitions to `changed`. */
void transactions_reject(struct unsent_list *list, uint64_t number, struct partset *changed);
/* The same for each transaction that wrote the partition. Returns false, and rejects none, if such
 * a write lacks its commands. */
bool transactions_reject_partition(struct unsent_list *list, unsigned partition,
				   struct partset *changed);
/* Appends each write to `out` of its partition, unless that is NULL. The sequence is the number of
 * its transaction, and the commands are left out. */
void transactions_put_writes(const struct unsent_list *list, struct buf *const out[BH_PARTITIONS]);

/* Appends the commands of the rejected transactions that no earlier call has, and of the writes in
 * `strays`, as one transaction each. Returns the number of transactions. */
uint64_t transactions_put_commands(struct unsent_list *list, struct slice strays, struct buf *out);

#endif
