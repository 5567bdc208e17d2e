#ifndef BULKHEAD_MESH_SYNC_LATE_TRANSACTIONS_H
#define BULKHEAD_MESH_SYNC_LATE_TRANSACTIONS_H

#include "state/late.h"

/* Fills an empty list from encoded writes. Returns false, with an empty list, if one is
 * malformed. */
bool transactions_read(struct unsent_list *list, struct slice writes);
/* Appends where the commands of the next page begin. For an empty list, that is the first page. */
void transactions_put_page(struct unsent_list *list, struct buf *out);
/* Takes that page's commands. Returns false, with a list that can only be freed, if it has other
 * writes. */
bool transactions_read_page(struct unsent_list *list, struct slice writes);
void transactions_free(struct unsent_list *list);

/* Rejects the transaction with that number, if there is one, and all that fall with it. Adds their
 * partitions to `changed`. */
void transactions_reject(struct unsent_list *list, uint64_t number, struct partset *changed);
/* The same for the writes that WORKER_JUDGED lists. A void one spares its key only if the list
 * `is_complete` and has that write's own commands. */
void transactions_reject_conflicts(struct unsent_list *list, struct slice conflicts,
				   bool is_complete, struct partset *changed);
/* The same for each transaction that wrote the partition. */
void transactions_reject_partition(struct unsent_list *list, unsigned partition,
				   struct partset *changed);
/* The same for each that wrote both sets, unless a part of it has been merged. */
void transactions_reject_between(struct unsent_list *list, const struct partset *some,
				 const struct partset *others, struct partset *changed);
/* The same for each with a write that has one of these tags (mesh/unsent.h). A write that a file
 * has is not saved again. Returns true if there is one. */
bool transactions_recall(struct unsent_list *list, struct slice tags, struct partset *changed);
/* The writes to the partition are in some node's files already. */
void transactions_recall_partition(struct unsent_list *list, unsigned partition);
/* These partitions go to their workers, with the present verdicts. */
void transactions_note_fed(struct unsent_list *list, const struct partset *partitions);
void transactions_note_merged(struct unsent_list *list, unsigned partition);
/* Appends each write that is not void to `out` of its partition, unless that is NULL. The order is
 * its number, the sequence that of its transaction, and the commands are left out. */
void transactions_put_writes(const struct unsent_list *list, struct buf *const out[BH_PARTITIONS]);

/* Writes the text of the rejected transactions that no earlier call has, and of the writes in
 * `strays`, as one transaction each. Its tags begin with `terms`. Returns the number of
 * transactions with commands. With `has_pages`, it stops at one that needs another page, and sets
 * `wanted`. Adds to `unsaved`. */
uint64_t transactions_put_commands(struct unsent_list *list, bool has_pages, struct slice strays,
				   struct slice terms, struct buf *out);
/* Returns true if those calls have appended every write to the partition. */
bool transactions_are_saved(const struct unsent_list *list, unsigned partition);

#endif
