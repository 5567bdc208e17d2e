#include "aggregate/aggregate.h"

#include "bulkhead/base/panic.h"
#include "bulkhead/resp/writer.h"

/* What RESP3 puts around each row. */
static const char row_head[] = "%2\r\n+extra_attributes\r\n", row_tail[] = "+values\r\n*0\r\n";

static void write_value(struct buf *out, const struct expr_value *v)
{
	char digits[EXPR_NUMBER_MAX];
	switch (v->type) {
	case EXPR_NUMBER:
		resp_write_bulk(out, digits, expr_format_number(digits, v->number));
		break;
	case EXPR_STRING:
		resp_write_bulk(out, v->ptr, v->len);
		break;
	case EXPR_ARRAY:
		resp_write_array_head(out, v->len);
		for (uint32_t i = 0; i < v->len; i++)
			write_value(out, &v->items[i]);
		break;
	default:
		resp_write_nil(out, 2);
	}
}

static bool is_field(struct arg name, struct arg optional)
{
	return optional.ptr != NULL && word_equals(name, optional);
}

/* Writes the fields of LOAD * that have no column of their own, and returns their number. */
static size_t write_fields(struct buf *out, struct search_request *r, const struct scope *scope,
			   struct arg content)
{
	const struct schema *s = r->schema;
	struct document_item item;
	size_t count = 0;
	while (document_next(&content, &item) && search_budget_spend(&r->budget, scope->count)) {
		if (scope_find(scope, item.name) != NULL || is_field(item.name, s->score_field) ||
		    is_field(item.name, s->language_field) || is_field(item.name, s->payload_field))
			continue;
		resp_write_bulk(out, item.name.ptr, item.name.len);
		resp_write_bulk(out, item.value.ptr, item.value.len);
		count++;
	}
	return count;
}

static uint64_t charged_bytes(const struct reply_rows *rows)
{
	return rows->bytes.len + rows->count * (sizeof(row_head) + sizeof(row_tail));
}

bool reply_rows_add(struct reply_rows *rows, struct search_request *r, const struct scope *scope,
		    const struct expr_value *row)
{
	struct buf *out = &rows->bytes;
	const size_t start = out->len;
	/* Columns can share their bytes, so a row may be far larger than the memory that it has
	 * now. */
	const uint32_t steps = row_steps(row, scope->count);
	const uint64_t estimate = (uint64_t)steps * BYTES_PER_STEP, before = charged_bytes(rows);
	if (!search_budget_reserve(&r->budget, estimate) || !search_budget_spend(&r->budget, steps))
		return false;
	r->budget.bytes -= estimate;
	size_t pairs = 0;
	for (uint32_t i = 0; i < scope->count; i++) {
		const struct column *c = &scope->columns[i];
		if (c->origin == COLUMN_ALL_FIELDS) {
			pairs +=
				write_fields(out, r, scope, (struct arg){ row[i].ptr, row[i].len });
		} else if (!c->is_hidden && row[i].type != EXPR_MISSING) {
			resp_write_bulk(out, c->name.ptr, c->name.len);
			write_value(out, &row[i]);
			pairs++;
		}
	}
	resp_insert_head(out, start, 2, '%', pairs);
	rows->count++;
	return search_budget_reserve(&r->budget, charged_bytes(rows) - before);
}

static struct resp_head take_head(struct reply_rows *rows)
{
	struct resp_head head = { 0 };
	const enum resp_read outcome =
		resp_read_head(rows->bytes.data + rows->sent, rows->bytes.len - rows->sent, &head);
	BH_ASSERT(outcome == RESP_READ_DONE);
	rows->sent += head.bytes;
	return head;
}

static void send_row(struct reply_rows *rows, int resp, struct buf *out)
{
	size_t left = (size_t)take_head(rows).value;
	resp_write_map_head(out, resp, left / 2);
	for (; left > 0; left--) {
		const size_t start = rows->sent;
		const struct resp_head head = take_head(rows);
		if (head.is_nil) {
			resp_write_nil(out, resp);
			continue;
		}
		if (head.type == '*')
			left += (size_t)head.value;
		else
			rows->sent += (size_t)head.value + strlen("\r\n");
		buf_append(out, rows->bytes.data + start, rows->sent - start);
	}
}

void reply_rows_send_maps(struct reply_rows *rows, int resp, struct buf *out)
{
	resp_write_array_head(out, rows->count);
	for (; rows->count > 0; rows->count--)
		send_row(rows, resp, out);
}

void reply_rows_send(struct reply_rows *rows, uint64_t limit, int resp, struct buf *out)
{
	const uint64_t count = rows->count < limit ? rows->count : limit;
	if (resp == 3) {
		buf_append_str(out,
			       "%5\r\n+attributes\r\n*0\r\n+format\r\n+STRING\r\n+results\r\n");
		resp_write_array_head(out, count);
	} else {
		resp_write_array_head(out, count + 1);
		resp_write_int(out, (int64_t)rows->total);
	}
	for (uint64_t i = 0; i < count; i++) {
		buf_append_str(out, resp == 3 ? row_head : "");
		send_row(rows, resp, out);
		buf_append_str(out, resp == 3 ? row_tail : "");
	}
	rows->count -= count;
	if (resp == 3) {
		resp_write_simple(out, "total_results");
		resp_write_int(out, (int64_t)rows->total);
		resp_write_simple(out, "warning");
		resp_write_array_head(out, 0);
	}
}
