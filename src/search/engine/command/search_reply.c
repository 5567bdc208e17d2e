/* The reply to FT.SEARCH: a flat array in RESP2, and a map with a map per result in RESP3. */
#include <math.h>
#include <stdlib.h>

#include "bulkhead/base/num.h"
#include "bulkhead/json/print.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/search/schema/expr.h"
#include "command/search.h"
#include "index/index.h"

static void write_word(struct search *s, struct arg word)
{
	resp_write_bulk(&s->reply, word.ptr, word.len);
}

static void write_label(struct search *s, const char *label)
{
	if (s->request.call.resp == 3)
		resp_write_simple(&s->reply, label);
}

/* Spells a stored number as Redis does (1.50 is 1.5), unless that would lose digits. */
static void write_number(struct search *s, struct arg stored)
{
	const char *digits = (const char *)stored.ptr;
	char text[EXPR_NUMBER_MAX];
	double number;
	if (!num_parse_i64(digits, stored.len, &(int64_t){ 0 }) &&
	    num_parse_double(digits, stored.len, &number)) {
		expr_format_number(text, number);
		if (strtod(text, NULL) == number)
			stored = word_of(text);
	}
	write_word(s, stored);
}

static void write_json(struct search *s, struct arg text)
{
	struct json_value v = json_text((const char *)text.ptr, text.len);
	switch (json_kind(v)) {
	case JSON_KIND_NULL:
		resp_write_nil(&s->reply, s->request.call.resp);
		break;
	case JSON_KIND_BOOLEAN:
		resp_write_bulk_int(&s->reply, v.text[0] == 't');
		break;
	case JSON_KIND_NUMBER:
		write_number(s, text);
		break;
	case JSON_KIND_STRING:
		resp_write_bulk_head(&s->reply, json_count(v));
		json_decode_string(&s->reply, v);
		buf_append(&s->reply, "\r\n", 2);
		break;
	default:
		write_word(s, text);
	}
}

/* Writes the value of a hash field, or a JSON string. */
static void write_styled(struct search *s, const struct hit *hit,
			 const struct request_source *source, struct arg value)
{
	if (s->request.schema->is_json) {
		buf_clear(&s->decoded);
		json_decode_string(&s->decoded, json_text((const char *)value.ptr, value.len));
		value = word_of_buf(&s->decoded);
	}
	write_word(s, s->styles ? highlight_apply(s, hit, source, value) : value);
}

/* Returns false if the hit has no such value. */
static bool write_column(struct search *s, const struct column *c, const struct hit *hit,
			 struct arg content)
{
	struct arg value = hit->record->key.name;
	if (c->distance >= 0 ? isnan(hit->distances[c->distance])
			     : !c->is_key && !request_value(&c->source, hit, content, &value))
		return false;
	write_word(s, c->name);
	char text[EXPR_NUMBER_MAX];
	if (c->distance >= 0)
		resp_write_bulk(&s->reply, text,
				expr_format_number(text, hit->distances[c->distance]));
	else if (c->is_key)
		write_word(s, value);
	else if (s->request.schema->is_json &&
		 !(s->styles && word_starts_with(value, word_of("\""))))
		write_json(s, value);
	else if (c->source.field && c->source.field->type == SCHEMA_NUMERIC && s->returned.next &&
		 !s->request.schema->is_json)
		write_number(s, value);
	else
		write_styled(s, hit, &c->source, value);
	return true;
}

/* Returns true for a hash field that a column replaces, or that the index reserves. */
static bool is_hidden(const struct search *s, struct arg name)
{
	const struct schema *schema = s->request.schema;
	for (uint32_t i = 0; i < s->column_count; i++)
		if (word_equals(s->columns[i].name, name))
			return true;
	return name.len > 0 &&
	       (word_equals(name, schema->language_field) ||
		word_equals(name, schema->score_field) || word_equals(name, schema->payload_field));
}

/* Charges the budget for the growth of the reply. */
static bool charge(struct search *s)
{
	size_t added = s->reply.len - s->charged_bytes;
	s->charged_bytes = s->reply.len;
	return search_budget_reserve(&s->request.budget, added);
}

static void write_fields(struct search *s, const struct hit *hit, struct arg content)
{
	size_t start = s->reply.len, count = 0;
	search_budget_spend(&s->request.budget, s->column_count * (1 + s->column_count / 8));
	for (uint32_t i = 0; i < s->column_count && charge(s); i++)
		count += write_column(s, &s->columns[i], hit, content);
	struct document_item item;
	while (s->request.selection.has_all_fields && document_next(&content, &item)) {
		if (is_hidden(s, item.name))
			continue;
		write_word(s, item.name);
		write_styled(s, hit, &(struct request_source){ .path = item.name }, item.value);
		count++;
	}
	resp_insert_head(&s->reply, start, s->request.call.resp, '%', count);
}

static void write_payload(struct search *s, const struct hit *hit)
{
	const struct schema *schema = s->request.schema;
	struct arg payload;
	if (schema->payload_field.ptr &&
	    document_find(hit->record->document, schema->payload_field, &payload))
		write_word(s, payload);
	else
		resp_write_nil(&s->reply, s->request.call.resp);
}

static void write_sort_key(struct search *s, const struct hit *hit)
{
	const struct search_request *r = &s->request;
	struct sort_value v = { .number = NAN };
	if (r->plan.order == MATCH_BY_FIELD)
		sort_value_read(&v, r->schema, &r->schema->fields[r->plan.sort_by], hit->record);
	else if (r->plan.order == MATCH_BY_DISTANCE)
		v.number = hit->distances[r->plan.sort_by];
	struct buf key = { 0 };
	if (v.string.ptr) {
		buf_append_str(&key, "$");
		buf_append(&key, v.string.ptr, v.string.len);
	} else if (!isnan(v.number)) {
		buf_printf(&key, "#%.17g", v.number);
	}
	if (key.len > 0)
		write_word(s, word_of_buf(&key));
	else
		resp_write_nil(&s->reply, r->call.resp);
	buf_free(&key);
	sort_value_fini(&v);
}

static size_t parts_per_result(const struct search *s)
{
	return 1u + s->request.plan.has_scores + s->has_payloads + s->has_sort_keys +
	       !s->omits_content;
}

void search_reply_begin(struct search_request *r, const struct search_index *index)
{
	struct search *s = (struct search *)r;
	(void)index;
	s->reply.len = s->charged_bytes = s->excerpter.charged_bytes = 0;
	buf_reserve(&s->reply, 512);
	if (r->call.resp == 2) {
		resp_write_array_head(&s->reply, 1 + r->hits.count * parts_per_result(s));
		resp_write_int(&s->reply, (int64_t)r->hits.total);
		return;
	}
	resp_write_map_head(&s->reply, 3, 5);
	write_label(s, "attributes");
	resp_write_array_head(&s->reply, 0);
	write_label(s, "format");
	resp_write_simple(&s->reply, "STRING");
	write_label(s, "results");
	resp_write_array_head(&s->reply, r->hits.count);
}

bool search_reply_add(struct search_request *r, const struct hit *hit, struct arg content)
{
	struct search *s = (struct search *)r;
	if (r->call.resp == 3)
		resp_write_map_head(&s->reply, 3, parts_per_result(s) + 1);
	write_label(s, "id");
	write_word(s, hit->record->key.name);
	if (r->plan.has_scores) {
		write_label(s, "score");
		resp_write_double(&s->reply, r->call.resp, hit->score);
	}
	if (s->has_payloads) {
		write_label(s, "payload");
		write_payload(s, hit);
	}
	if (s->has_sort_keys) {
		write_label(s, "sortkey");
		write_sort_key(s, hit);
	}
	if (!s->omits_content) {
		write_label(s, "extra_attributes");
		write_fields(s, hit, content);
	}
	if (r->call.resp == 3) {
		write_label(s, "values");
		resp_write_array_head(&s->reply, 0);
	}
	return charge(s);
}

void search_reply_finish(struct search_request *r, struct buf *out)
{
	struct search *s = (struct search *)r;
	if (r->call.resp == 3) {
		write_label(s, "total_results");
		resp_write_int(&s->reply, (int64_t)r->hits.total);
		write_label(s, "warning");
		resp_write_array_head(&s->reply, 0);
	}
	if (out->len > 0) {
		buf_append(out, s->reply.data, s->reply.len);
		return;
	}
	/* A large reply should not exist twice. */
	struct buf empty = *out;
	*out = s->reply;
	s->reply = empty;
}
