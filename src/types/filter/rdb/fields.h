/* What the RDB readers and writers of the four filter types share. */
#ifndef BULKHEAD_TYPES_FILTER_RDB_FIELDS_H
#define BULKHEAD_TYPES_FILTER_RDB_FIELDS_H

#include "type.h"
#include "types/filter/store/mutate_filter.h"

/* Appends the head of a string field; so many bytes must follow. */
void filter_rdb_put_string_head(struct buf *out, uint64_t len);
/* Appends a table as a string field. */
void filter_rdb_put_table(struct buf *out, const struct filter *f, uint64_t table);

/* Like rdb_get_field_string(), for a string of exactly `len` bytes. */
bool filter_rdb_get_string(struct rdb_reader *r, uint64_t len, struct rdb_string *ret);
/* Reads a string field into an unwritten table of the same size. */
bool filter_rdb_get_table(struct rdb_reader *r, struct filter_editor *ed, uint64_t table);
/* Returns false for 0 bytes, and for more than fit into memory, which it notes in the target. */
bool filter_rdb_may_reserve(struct rdb_reader *r, uint64_t bytes);
/* Runs `load` with an editor of the target's key. */
bool filter_rdb_read(struct rdb_target *t, struct rdb_reader *r,
		     bool (*load)(struct rdb_reader *r, struct filter_editor *ed));

/* Hands over the first chunk, or the chunks of the next table. */
void filter_rdb_send_header(struct rdb_chunks *c, const char *command, const struct buf *header);
void filter_rdb_send_table(struct rdb_chunks *c, const struct rdb_string *table);

#endif
