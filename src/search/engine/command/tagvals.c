/* FT.TAGVALS. */
#include "bulkhead/resp/writer.h"
#include "command/command.h"
#include "index/index.h"
#include "text/text.h"

struct tagvals {
	struct search_request request;
	const struct schema_field *field;
	struct buf reply;
};

static bool parse(struct search_request *r, struct arguments *args)
{
	struct tagvals *t = (struct tagvals *)r;
	t->field = request_use_field(r, r->call.args[0]);
	if (!t->field)
		return search_fail(args->error, "No such field");
	return t->field->type == SCHEMA_TAG || search_fail(args->error, "Not a tag field");
}

static void write_tag(void *context, struct arg name, void *value)
{
	struct tagvals *t = context;
	size_t start = t->reply.len;
	(void)value;
	resp_write_bulk(&t->reply, name.ptr, name.len);
	search_budget_reserve(&t->request.budget, t->reply.len - start);
}

static void begin(struct search_request *r, const struct search_index *index)
{
	struct tagvals *t = (struct tagvals *)r;
	const struct dictionary *tags = index->fields[t->field->number].tags;
	buf_clear(&t->reply);
	resp_write_set_head(&t->reply, r->call.resp, dictionary_count(tags));
	dictionary_walk(tags, &(struct dictionary_visitor){ write_tag, t, &r->budget });
}

static void finish(struct search_request *r, struct buf *out)
{
	struct tagvals *t = (struct tagvals *)r;
	buf_append(out, t->reply.data, t->reply.len);
}

static void fini(struct search_request *r)
{
	buf_free(&((struct tagvals *)r)->reply);
}

/* It has no query, and so no hits to consume. */
const struct request_ops tagvals_ops = {
	.size = sizeof(struct tagvals),
	.parse = parse,
	.begin = begin,
	.finish = finish,
	.fini = fini,
};
