/* Tools read the profile by its labels, and some by position, so both are those of Redis. Redis 8.4
 * has renamed two labels, and an iterator has them under both names. */
#include "command/command.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/resp/writer.h"

/* A map that is being written. */
struct map {
	struct search_request *request;
	struct buf *out;
	size_t start, count;
};

bool profile_unwrap(struct search_call *call, struct search_error *error)
{
	struct arguments a = { call->args, call->count, error };
	if (arguments_accept(&a, "SEARCH"))
		call->command = SEARCH_SEARCH;
	else if (arguments_accept(&a, "AGGREGATE"))
		call->command = SEARCH_AGGREGATE;
	else if (arguments_accept(&a, "HYBRID"))
		call->command = SEARCH_HYBRID;
	else
		return search_fail(error, "No `SEARCH`, `AGGREGATE`, or `HYBRID` provided");
	/* It hides the expansions of a pattern, which are one iterator here anyway. */
	arguments_accept(&a, "LIMITED");
	if (!arguments_accept(&a, "QUERY"))
		return search_fail(error, "The QUERY keyword is expected");
	call->args = a.next;
	call->count = a.left;
	return true;
}

static struct map open_map(struct search_request *r, struct buf *out)
{
	return (struct map){ r, out, out->len, 0 };
}

static void close_map(const struct map *m)
{
	resp_insert_head(m->out, m->start, m->request->call.resp, '%', m->count);
}

/* Returns the buffer for the value. */
static struct buf *put(struct map *m, const char *label)
{
	m->count++;
	resp_write_simple(m->out, label);
	return m->out;
}

static void put_time(struct map *m, const char *label, uint64_t time_ns)
{
	resp_write_double(put(m, label), m->request->call.resp, (double)time_ns / 1e6);
}

static const char *type_of(const struct query_node *node)
{
	static const char *const types[] = {
		[QUERY_NOTHING] = "EMPTY",   [QUERY_ALL] = "WILDCARD",
		[QUERY_AND] = "INTERSECT",   [QUERY_OR] = "UNION",
		[QUERY_NOT] = "NOT",         [QUERY_OPTIONAL] = "OPTIONAL",
		[QUERY_TEXT] = "TEXT",       [QUERY_TAG] = "TAG",
		[QUERY_NUMERIC] = "NUMERIC", [QUERY_GEO] = "GEO",
		[QUERY_MISSING] = "MISSING", [QUERY_VECTOR_RANGE] = "VECTOR",
		[QUERY_KNN] = "VECTOR",
	};
	return node ? types[node->kind] : "ID-LIST";
}

static void put_term(struct map *m, const struct query_node *node)
{
	struct buf term = { 0 };
	if (node->kind == QUERY_TEXT || node->kind == QUERY_TAG) {
		const struct text_pattern *p =
			node->kind == QUERY_TAG ? &node->tag : &node->text.pattern;
		buf_append(&term, "*", p->kind == TEXT_SUFFIX || p->kind == TEXT_INFIX);
		buf_append(&term, p->text.ptr, p->text.len);
		buf_append(&term, "*", p->kind == TEXT_PREFIX || p->kind == TEXT_INFIX);
	} else if (node->kind == QUERY_NUMERIC) {
		buf_printf(&term, "%g - %g", node->range.min, node->range.max);
	} else {
		return;
	}
	resp_write_bulk(put(m, "Term"), word_of_buf(&term).ptr, term.len);
	buf_free(&term);
}

static void write_iterator(struct search_request *r, const struct probe *probe, struct buf *out)
{
	struct map m = open_map(r, out);
	const struct query_node *node = probe->node;
	resp_write_simple(put(&m, "Type"), type_of(node));
	if (node)
		put_term(&m, node);
	put_time(&m, "Time", probe->time_ns);
	resp_write_int(put(&m, "Counter"), (int64_t)probe->reads);
	resp_write_int(put(&m, "Number of reading operations"), (int64_t)probe->reads);
	resp_write_int(put(&m, "Size"), probe->estimate);
	resp_write_int(put(&m, "Estimated number of matches"), probe->estimate);
	search_budget_reserve(&r->budget, out->len - m.start);
	if (probe->first && (node->kind == QUERY_AND || node->kind == QUERY_OR))
		resp_write_array_head(put(&m, "Child iterators"), probe->child_count);
	else if (probe->first)
		put(&m, "Child iterator");
	for (const struct probe *child = probe->first; child && search_budget_spend(&r->budget, 64);
	     child = child->next)
		write_iterator(r, child, out);
	close_map(&m);
}

static void write_phase(struct search_request *r, const char *type, uint64_t time_ns,
			uint64_t results, struct buf *out)
{
	struct map m = open_map(r, out);
	resp_write_simple(put(&m, "Type"), type);
	put_time(&m, "Time", time_ns);
	resp_write_int(put(&m, "Counter"), (int64_t)results);
	resp_write_int(put(&m, "Results processed"), (int64_t)results);
	close_map(&m);
}

/* Reports a match unless `hits` is NULL, and what has followed the matches if `is_last`. */
static void write_run(struct search_request *r, const struct hits *hits, bool is_last,
		      struct buf *out)
{
	const uint64_t now_ns = clock_mono_ns();
	struct map m = open_map(r, out);
	put_time(&m, "Total profile time", now_ns - r->times.created_ns);
	put_time(&m, "Parsing time", r->times.parsed_ns - r->times.created_ns);
	put_time(&m, "Pipeline creation time", hits ? hits->profile.open_ns : 0);
	resp_write_array_head(put(&m, "Warning"), 1);
	resp_write_simple(out, "None");
	if (hits && hits->profile.top.first)
		write_iterator(r, hits->profile.top.first, put(&m, "Iterators profile"));
	resp_write_array_head(put(&m, "Result processors profile"), (hits ? 2 : 0) + is_last);
	if (hits) {
		write_phase(r, "Index", hits->profile.match_ns, hits->total, out);
		write_phase(r, "Sorter", hits->profile.sort_ns, hits->count, out);
	}
	if (is_last)
		write_phase(r, "Loader", now_ns - r->times.matched_ns, r->hits.count, out);
	close_map(&m);
}

static void begin_shards(const struct search_request *r, struct buf *out)
{
	if (r->call.resp == 3)
		resp_write_simple(out, "Profile");
	resp_write_map_head(out, r->call.resp, 2);
	resp_write_simple(out, "Shards");
	resp_write_array_head(out, 1);
}

void profile_finish(struct search_request *r, struct buf *out)
{
	buf_append_str(out, r->call.resp == 3 ? "%2\r\n+Results\r\n" : "*2\r\n");
	r->ops->finish(r, out);
	begin_shards(r, out);
	write_run(r, &r->hits, true, out);
	resp_write_simple(out, "Coordinator");
	resp_write_map_head(out, r->call.resp, 0);
}

void profile_write_hybrid(struct search_request *r, const struct hits *text,
			  const struct hits *vector, struct buf *out)
{
	begin_shards(r, out);
	struct map m = open_map(r, out);
	write_run(r, text, false, put(&m, "SEARCH"));
	write_run(r, vector, false, put(&m, "VSIM"));
	close_map(&m);
	resp_write_simple(out, "Coordinator");
	write_run(r, NULL, true, out);
}
