/* Sums up any number of keys by their prefixes, in a fixed amount of memory. No I/O. */
#ifndef BULKHEAD_CTL_PREFIX_TABLE_H
#define BULKHEAD_CTL_PREFIX_TABLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
	PREFIX_SYMBOLS_MAX = 1 + 96, /* the database, and then the start of the name */
	PREFIX_ROWS_MAX = 1 << 15,
	PREFIX_ID = 256, /* the symbol that stands for an id; the lower ones are bytes */
};

struct key_sum {
	uint64_t keys, bytes;
	uint64_t keys_without_ttl, bytes_without_ttl;
};

struct prefix_row {
	struct key_sum sum;
	bool is_open; /* more may follow the symbols */
	uint8_t len;  /* 0: the row is for the remaining keys of all databases */
	uint16_t symbols[PREFIX_SYMBOLS_MAX];
};

/* All zero when empty. Each key is counted in exactly one row. */
struct prefix_table {
	struct key_sum total;
	size_t count;
	struct prefix_row rows[PREFIX_ROWS_MAX];
};

void prefix_table_add(struct prefix_table *t, unsigned db, const uint8_t *key, size_t len,
		      const struct key_sum *sum);
/* Merges the table into at most `rows_max` rows, at least 1, and sorts them by falling size. */
void prefix_table_finish(struct prefix_table *t, size_t rows_max);

#endif
