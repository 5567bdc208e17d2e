/* The storage that Bloom filters, cuckoo filters, count-min sketches and top-k lists share
 * (ADR 128). A value is a list of tables. A table is an array of bytes, in pages that are allocated
 * when they are first written. Each type gives its tables their meaning.
 *
 * Outside a table, bytes read as zero and writes are ignored. So no contents, not even those
 * of a value that is half loaded, can lead to an access outside it.
 */
#ifndef BULKHEAD_TYPES_FILTER_STORE_FILTER_H
#define BULKHEAD_TYPES_FILTER_STORE_FILTER_H

#include "bulkhead/store/entry.h"
#include "bulkhead/store/shard.h"

enum { FILTER_PAGE_BYTES = 4096, FILTER_TABLES_MAX = 1 << 20 };
#define FILTER_TABLE_BYTES_MAX (8ull << 30)

/* Every type has its parameters in this table. Two values can be merged if it starts with the same
 * FILTER_SHAPE_BYTES, so those are written first. */
enum { FILTER_HEADER, FILTER_SHAPE_BYTES = 56 };

struct filter_table {
	uint64_t bytes;
	union {
		uint8_t *page;   /* up to FILTER_PAGE_BYTES */
		uint8_t **pages; /* NULL stands for a page of zeros; the last one may be short */
	};
};

struct filter {
	uint64_t head[2]; /* struct value_head */
	struct filter_table *tables;
	uint32_t count; /* up to the last table that has bytes */
	uint32_t type;  /* enum value_type */
};

static inline const struct filter *filter_of(const struct entry *e)
{
	return e != NULL ? entry_value(e) : NULL;
}

static inline uint64_t filter_table_bytes(const struct filter *f, uint64_t table)
{
	return table < f->count ? f->tables[table].bytes : 0;
}

/* Returns the address of a byte, which the rest of its page follows; NULL if all those are zero. */
static inline uint8_t *filter_peek(const struct filter *f, uint64_t table, uint64_t offset)
{
	if (offset >= filter_table_bytes(f, table))
		return NULL;
	const struct filter_table *t = &f->tables[table];
	uint8_t *page =
		t->bytes <= FILTER_PAGE_BYTES ? t->page : t->pages[offset / FILTER_PAGE_BYTES];
	return page != NULL ? page + offset % FILTER_PAGE_BYTES : NULL;
}

static inline uint8_t filter_byte(const struct filter *f, uint64_t table, uint64_t offset)
{
	const uint8_t *byte = filter_peek(f, table, offset);
	return byte != NULL ? *byte : 0;
}

void filter_read_any(const struct filter *f, uint64_t table, uint64_t offset, uint64_t len,
		     void *ret);

/* Copies bytes out of a table. */
static inline void filter_read(const struct filter *f, uint64_t table, uint64_t offset,
			       uint64_t len, void *ret)
{
	const uint8_t *at = filter_peek(f, table, offset);
	if (at != NULL && offset % FILTER_PAGE_BYTES + len <= FILTER_PAGE_BYTES &&
	    offset + len <= f->tables[table].bytes)
		memcpy(ret, at, len);
	else
		filter_read_any(f, table, offset, len, ret);
}

/* The same, to the end of a buffer. */
void filter_append(const struct filter *f, uint64_t table, uint64_t offset, uint64_t len,
		   struct buf *out);
/* Returns the bytes of all tables from `first` on. */
uint64_t filter_bytes_from(const struct filter *f, uint64_t first);
/* Returns true if tables of so many bytes would fit into memory once they are all written. */
bool filter_fits(struct shard *sh, uint64_t bytes);
/* Likewise, beside the unwritten pages of all other filters. */
bool filter_may_reserve(struct shard *sh, uint64_t bytes);

/* Limits a stored parameter that divides or bounds a loop. */
static inline uint64_t filter_clamp(uint64_t v, uint64_t max)
{
	return v < 1 ? 1 : v > max ? max : v;
}

#endif
