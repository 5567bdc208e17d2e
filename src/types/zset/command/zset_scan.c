/* ZSCAN. */
#include "bulkhead/base/num.h"
#include "bulkhead/resp/writer.h"
#include "exec/handlers.h"
#include "types/zset/command/zset_args.h"
#include "util/collection_scan.h"

static void visit(const struct zset_element *element, void *arg)
{
	struct collection_scan *s = arg;
	char text[NUM_DOUBLE_MAX];
	if (!collection_scan_takes(s, element->bytes, element->len))
		return;
	collection_scan_put(s, element->bytes, element->len);
	if (!s->no_values)
		collection_scan_put(s, text, num_format_double(text, element->score));
}

static uint64_t step(const struct entry *e, uint64_t cursor, struct collection_scan *s)
{
	return zset_scan(e, cursor, visit, s);
}

void run_zscan(struct exec *x)
{
	uint64_t cursor;
	struct entry *e;
	if (exec_cursor(x, 2, &cursor) && lookup_read(x, 1, TYPE_ZSET, &e))
		collection_scan(x, e, cursor, step, "noscores");
}
