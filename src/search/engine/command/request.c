/* The phases of a request. */
#include "command/command.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/resp/writer.h"
#include "index/index.h"

static const struct request_ops *const commands[] = {
	[SEARCH_SEARCH] = &search_ops,
	[SEARCH_AGGREGATE] = &aggregate_ops,
	[SEARCH_TAGVALS] = &tagvals_ops,
	[SEARCH_HYBRID] = &hybrid_ops,
};

static bool is_explained(const struct search_call *call)
{
	return call->command == SEARCH_EXPLAIN || call->command == SEARCH_EXPLAINCLI;
}

static uint64_t now_ns(const struct search_request *r)
{
	return r->plan.is_profiled || r->ops == &hybrid_ops ? clock_mono_ns() : 0;
}

static struct search_request *create(const struct request_ops *ops, struct schema *schema,
				     const struct search_call *call, bool is_profiled,
				     struct search_error *error)
{
	if (call->count == 0) {
		search_fail(error, "No query string provided");
		return NULL;
	}
	struct search_request *r = mem_calloc(1, ops->size);
	r->ops = ops;
	r->plan.is_profiled = is_profiled;
	r->times.created_ns = now_ns(r);
	r->schema = schema_retain(schema);
	r->call = *call;
	r->call.args = words_copy(call->args, call->count);
	r->budget.deadline_ms = UINT64_MAX;
	r->budget.is_cancelled = call->is_cancelled;
	r->budget.bytes_max = call->limits.bytes_max;
	r->budget.prefix_min = call->limits.prefix_min;
	r->budget.expansions_max = call->limits.expansions_max;
	r->options.dialect = call->limits.dialect;
	r->options.proximity.slop = QUERY_SLOP_ANY;
	r->plan.limit = UINT64_MAX;
	struct arguments options = { r->call.args + 1, call->count - 1, &r->budget.error };
	if (!r->ops->parse(r, &options)) {
		*error = r->budget.error;
		search_request_destroy(r);
		return NULL;
	}
	if (r->call.limits.timeout_ms > 0)
		r->budget.deadline_ms = call->started_ms + r->call.limits.timeout_ms;
	if (call->deadline_ms != 0 && call->deadline_ms < r->budget.deadline_ms)
		r->budget.deadline_ms = call->deadline_ms;
	r->parsed_bytes = r->budget.bytes;
	r->times.parsed_ns = now_ns(r);
	return r;
}

struct search_request *search_request_create(struct schema *schema, const struct search_call *call,
					     struct search_error *error)
{
	if (is_explained(call)) {
		/* Tools pass on the options of either command. */
		struct search_error ignored;
		struct search_request *r = create(&search_ops, schema, call, false, error);
		return r ? r : create(&aggregate_ops, schema, call, false, &ignored);
	}
	struct search_call inner = *call;
	bool is_profiled = call->command == SEARCH_PROFILE;
	if (is_profiled && !profile_unwrap(&inner, error))
		return NULL;
	return create(commands[inner.command], schema, &inner, is_profiled, error);
}

void search_request_destroy(struct search_request *r)
{
	r->ops->fini(r);
	hits_clear(&r->hits);
	document_selection_fini(&r->selection);
	query_fini(&r->plan.query);
	mem_free(r->plan.filters);
	mem_free(r->plan.distance_names);
	mem_free((void *)r->call.args);
	schema_release(r->schema);
	mem_free(r);
}

uint64_t search_request_deadline_ms(const struct search_request *r)
{
	return r->budget.deadline_ms;
}

const struct document_selection *search_request_selection(const struct search_request *r)
{
	return r->selection.count > 0 || r->selection.has_all_fields ? &r->selection : NULL;
}

/* Returns false, and fails the request, if the index lacks a document. */
static bool has_all_documents(struct search_request *r, const struct search_index *index)
{
	const struct tree_cursor first = tree_seek(&index->table.omitted, 0, 0);
	return !first.leaf ||
	       search_fail_for_omission(&r->budget.error,
					index->table.rows[tree_doc(first)].record->key.name,
					(enum search_omission)tree_key(first));
}

void search_request_match(struct search_request *r, const struct search_index *index)
{
	hits_clear(&r->hits);
	r->consumed = 0;
	r->budget.bytes = r->parsed_bytes;
	if (!search_budget_poll(&r->budget) || is_explained(&r->call) ||
	    !has_all_documents(r, index))
		return;
	if (r->ops->match)
		r->ops->match(r, index);
	else if (r->plan.query.root)
		match_run(index, &r->plan, &r->budget, &r->hits);
	r->times.matched_ns = now_ns(r);
	if (search_budget_is_ok(&r->budget))
		r->ops->begin(r, index);
}

static size_t hits_left(const struct search_request *r)
{
	return search_budget_is_ok(&r->budget) ? r->hits.count - r->consumed : 0;
}

size_t search_request_pending(const struct search_request *r)
{
	return search_request_selection(r) ? hits_left(r) : 0;
}

const struct search_key *search_request_key(const struct search_request *r, size_t ahead)
{
	return &r->hits.at[r->consumed + ahead].record->key;
}

void search_request_supply(struct search_request *r, struct arg content)
{
	if (hits_left(r) > 0 && search_budget_spend(&r->budget, 8 + content.len / 256) &&
	    !r->ops->consume(r, &r->hits.at[r->consumed++], content))
		r->consumed = r->hits.count;
}

static void write_reply(struct search_request *r, struct buf *out)
{
	if (is_explained(&r->call))
		explain_write(r, out);
	else if (r->plan.is_profiled && r->ops != &hybrid_ops) /* its reply contains the profile */
		profile_finish(r, out);
	else
		r->ops->finish(r, out);
}

enum search_outcome search_request_finish(struct search_request *r, struct buf *out)
{
	BH_ASSERT(search_request_pending(r) == 0);
	while (hits_left(r) > 0)
		search_request_supply(r, word_of(""));
	size_t start = out->len;
	if (search_budget_is_ok(&r->budget))
		write_reply(r, out);
	if (search_budget_is_ok(&r->budget))
		return SEARCH_SUCCEEDED;
	out->len = start;
	resp_write_error(out, r->budget.error.text);
	if (r->budget.has_timed_out)
		return SEARCH_TIMED_OUT;
	if (r->is_short)
		return SEARCH_IS_SHORT;
	return r->budget.lacks_memory ? SEARCH_LACKS_MEMORY : SEARCH_FAILED;
}
