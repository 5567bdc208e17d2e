/* HSCAN. */
#include "bulkhead/resp/writer.h"
#include "exec/handlers.h"
#include "types/hash/command/hash-local.h"
#include "util/collection_scan.h"

static void visit(const struct hash_item *item, void *arg)
{
	struct collection_scan *s = arg;
	if (!collection_scan_takes(s, item->field, item->field_len))
		return;
	collection_scan_put(s, item->field, item->field_len);
	if (!s->no_values)
		collection_scan_put(s, hash_item_value(item, NULL), item->value_len);
}

static uint64_t step(const struct entry *e, uint64_t cursor, struct collection_scan *s)
{
	return hash_scan(e, s->now_ms, cursor, visit, s);
}

void run_hscan(struct exec *x)
{
	uint64_t cursor;
	struct entry *e;
	if (exec_cursor(x, 2, &cursor) && lookup_read(x, 1, TYPE_HASH, &e))
		collection_scan(x, e, cursor, step, "novalues");
}
