/* A cursor has either all the rows that are left, or the position of its next page.
 * As in Redis, only a short page ends it, and so the last one can be empty.
 *
 * A page is made without the table's lock. Its cursor is busy meanwhile: other commands do not
 * find it, and only its reader frees it. */
#include "aggregate/aggregate.h"

#include <inttypes.h>
#include <pthread.h>
#include <sys/param.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/resp/writer.h"

enum {
	AHEAD_SHARE = 8, /* of the free memory, which one position may take */
	BUCKETS = 4096,
};

struct cursor {
	struct list link, bucket_link;
	int64_t id;
	struct schema *schema;
	struct reply_rows rows;
	struct position *position;
	uint64_t bytes; /* of those and of itself, as counted in the table */
	uint32_t page_rows, idle_ms;
	uint64_t deadline_ms; /* monotonic */
	bool is_busy, is_dropped, is_exhausted;
	bool is_held; /* it has its rows, and only the request that made them uses the position */
};

struct search_cursors {
	pthread_mutex_t lock;
	struct list cursors, buckets[BUCKETS]; /* the latter by the random bits of the id */
	uint64_t count, bytes, bytes_max;
	uint64_t sweep_ms; /* no idle cursor has an earlier deadline */
	int64_t first_id;
	struct rng rng;
};

static struct cursor *cursor_of(struct list *link)
{
	return list_container(link, struct cursor, link);
}

static void close_cursor(struct search_cursors *table, struct cursor *c)
{
	list_remove(&c->link);
	list_remove(&c->bucket_link);
	table->count--;
	table->bytes -= c->bytes;
	position_destroy(c->position);
	buf_free(&c->rows.bytes);
	schema_release(c->schema);
	mem_free(c);
}

struct search_cursors *search_cursors_create(uint64_t bytes_max, unsigned node_id)
{
	struct search_cursors *table = mem_calloc(1, sizeof(*table));
	pthread_mutex_init(&table->lock, NULL);
	list_init(&table->cursors);
	for (unsigned i = 0; i < BUCKETS; i++)
		list_init(&table->buckets[i]);
	table->bytes_max = bytes_max;
	if (node_id != 0)
		table->first_id = CURSOR_HAS_NODE | (int64_t)node_id << CURSOR_RANDOM_BITS;
	rand_bytes(&table->rng, sizeof(table->rng));
	return table;
}

void search_cursors_destroy(struct search_cursors *table)
{
	list_each_safe (it, &table->cursors)
		close_cursor(table, cursor_of(it));
	pthread_mutex_destroy(&table->lock);
	mem_free(table);
}

void search_cursors_set_limit(struct search_cursors *table, uint64_t bytes_max)
{
	pthread_mutex_lock(&table->lock);
	table->bytes_max = bytes_max;
	pthread_mutex_unlock(&table->lock);
}

static uint64_t count_cursors(struct search_cursors *table, const struct schema *schema)
{
	uint64_t count = 0;
	list_each (it, &table->cursors)
		count += word_equals(cursor_of(it)->schema->name, schema->name);
	return count;
}

uint64_t search_cursors_count(struct search_cursors *table, const struct schema *schema)
{
	pthread_mutex_lock(&table->lock);
	const uint64_t count = schema != NULL ? count_cursors(table, schema) : table->count;
	pthread_mutex_unlock(&table->lock);
	return count;
}

static uint32_t sweep(struct search_cursors *table, uint64_t now_ms)
{
	uint32_t count = 0;
	table->sweep_ms = UINT64_MAX;
	list_each_safe (it, &table->cursors) {
		struct cursor *c = cursor_of(it);
		if (c->is_busy)
			continue;
		if (c->deadline_ms >= now_ms) {
			table->sweep_ms = MIN(table->sweep_ms, c->deadline_ms);
			continue;
		}
		close_cursor(table, c);
		count++;
	}
	return count;
}

uint32_t search_cursors_expire(struct search_cursors *table)
{
	const uint64_t now_ms = clock_mono_ms();
	pthread_mutex_lock(&table->lock);
	const uint32_t count = table->sweep_ms < now_ms ? sweep(table, now_ms) : 0;
	pthread_mutex_unlock(&table->lock);
	return count;
}

void search_cursors_drop(struct search_cursors *table, const struct schema *schema)
{
	pthread_mutex_lock(&table->lock);
	list_each_safe (it, &table->cursors) {
		struct cursor *c = cursor_of(it);
		c->is_dropped |= word_equals(c->schema->name, schema->name);
		if (c->is_dropped && !c->is_busy)
			close_cursor(table, c);
	}
	pthread_mutex_unlock(&table->lock);
}

static struct list *bucket_of(struct search_cursors *table, int64_t id)
{
	return &table->buckets[(uint64_t)id % BUCKETS];
}

static struct cursor *find_cursor(struct search_cursors *table, int64_t id)
{
	struct list *bucket = bucket_of(table, id);
	list_each (it, bucket) {
		struct cursor *c = list_container(it, struct cursor, bucket_link);
		if (c->id == id)
			return c;
	}
	return NULL;
}

/* Returns the cursor as busy, or NULL. */
static struct cursor *take_cursor(struct search_cursors *table, const struct schema *s, int64_t id)
{
	pthread_mutex_lock(&table->lock);
	struct cursor *c = find_cursor(table, id);
	if (c != NULL && !c->is_busy && (s == c->schema || schema_extends(s, c->schema)))
		c->is_busy = true;
	else
		c = NULL;
	pthread_mutex_unlock(&table->lock);
	return c;
}

static void give_cursor(struct search_cursors *table, struct cursor *c)
{
	pthread_mutex_lock(&table->lock);
	c->is_busy = false;
	c->deadline_ms = clock_mono_ms() + c->idle_ms;
	table->sweep_ms = MIN(table->sweep_ms, c->deadline_ms);
	if (c->is_held) {
		position_destroy(c->position);
		c->position = NULL;
	}
	table->bytes -= c->bytes;
	c->bytes = sizeof(*c) + (c->position ? c->position->bytes : c->rows.bytes.cap);
	table->bytes += c->bytes;
	if (c->is_dropped || c->is_exhausted)
		close_cursor(table, c);
	pthread_mutex_unlock(&table->lock);
}

void cursor_release(struct aggregate *a)
{
	if (a->cursor != NULL)
		give_cursor(a->request.call.cursors, a->cursor);
}

static void send_page(struct reply_rows *rows, struct cursor *c, int resp, struct buf *out)
{
	if (c != NULL) {
		c->is_exhausted = rows->count < c->page_rows;
		rows->total = rows->count > 0 ? rows->total : 0;
	}
	resp_write_array_head(out, 2);
	reply_rows_send(rows, c != NULL ? c->page_rows : UINT64_MAX, resp, out);
	resp_write_int(out, c != NULL && !c->is_exhausted ? c->id : 0);
}

static bool has_space(struct search_cursors *table, struct aggregate *a, size_t bytes)
{
	struct search_request *r = &a->request;
	const uint64_t most = r->call.limits.cursors_max;

	if (table->count >= most && count_cursors(table, r->schema) >= most)
		return search_fail(&r->budget.error,
				   "INDEX_CURSOR_LIMIT of %" PRIu64
				   " has been reached for an index",
				   most);
	if (table->bytes + bytes > table->bytes_max)
		return search_fail(&r->budget.error,
				   "Cursors with at most %" PRIu64 " bytes of rows can be open; "
				   "close others with FT.CURSOR DEL, or load fewer fields",
				   table->bytes_max);
	return true;
}

static struct cursor *add_cursor(struct search_cursors *table, const struct aggregate *a,
				 uint64_t bytes)
{
	struct cursor *c = mem_alloc(sizeof(*c));
	*c = (struct cursor){
		.schema = schema_retain(a->request.schema),
		.bytes = bytes,
		.idle_ms = MIN(a->plan.idle_ms, a->request.call.limits.cursor_idle_ms),
		.is_busy = true,
	};
	while (c->id == 0 || find_cursor(table, c->id) != NULL)
		c->id = table->first_id +
			(int64_t)rng_below(&table->rng, UINT64_C(1) << CURSOR_RANDOM_BITS);
	list_append(&table->cursors, &c->link);
	list_append(bucket_of(table, c->id), &c->bucket_link);
	table->count++;
	table->bytes += bytes;
	return c;
}

/* Gives the request a cursor if it has none. Returns false if there is no space for that. */
static bool open_cursor(struct aggregate *a, uint64_t bytes)
{
	struct search_cursors *table = a->request.call.cursors;
	if (a->cursor == NULL) {
		bytes += sizeof(struct cursor);
		search_cursors_expire(table);
		pthread_mutex_lock(&table->lock);
		a->cursor = has_space(table, a, bytes) ? add_cursor(table, a, bytes) : NULL;
		pthread_mutex_unlock(&table->lock);
	}
	if (a->cursor != NULL)
		a->cursor->page_rows = a->plan.page_rows;
	return a->cursor != NULL;
}

static void keep_rows(struct aggregate *a)
{
	struct reply_rows *rows = &a->pipeline.reply;
	rows->bytes.cap = rows->bytes.len;
	rows->bytes.data = mem_realloc(rows->bytes.data, rows->bytes.cap);
	if (!open_cursor(a, rows->bytes.cap))
		return;
	a->cursor->rows = *rows;
	*rows = (struct reply_rows){ 0 };
}

static void keep_position(struct aggregate *a)
{
	struct search_cursors *table = a->request.call.cursors;
	pthread_mutex_lock(&table->lock);
	const uint64_t free_bytes = table->bytes_max - MIN(table->bytes, table->bytes_max);
	pthread_mutex_unlock(&table->lock);
	struct position *p = paging_advance(a, free_bytes / AHEAD_SHARE);
	if (open_cursor(a, p->bytes))
		a->cursor->position = p;
	else
		position_destroy(p);
}

/* The rows replace the position, so that no later write changes them. */
static void hold_rows(struct aggregate *a, struct buf *out)
{
	struct search_cursors *table = a->request.call.cursors;
	struct reply_rows *rows = &a->pipeline.reply;
	struct cursor *c = a->cursor;
	pthread_mutex_lock(&table->lock);
	const bool fits = table->bytes + rows->bytes.cap <= table->bytes_max;
	pthread_mutex_unlock(&table->lock);
	if (!fits) {
		search_fail(
			&a->request.budget.error,
			"The rest of the cursor is too large to be held; read it outside MULTI");
		return;
	}
	c->rows = *rows;
	*rows = (struct reply_rows){ 0 };
	c->is_held = true;
	resp_write_ok(out);
}

void cursor_send_page(struct aggregate *a, struct buf *out)
{
	struct reply_rows *rows = &a->pipeline.reply;
	if (a->request.call.only_holds) {
		if (paging_is_last(a) && search_budget_is_ok(&a->request.budget))
			hold_rows(a, out);
		return;
	}
	const bool is_last = a->plan.is_paged ? paging_is_last(a) : rows->count < a->plan.page_rows;
	if (!is_last && search_budget_is_ok(&a->request.budget))
		(a->plan.is_paged ? keep_position : keep_rows)(a);
	if (!search_budget_is_ok(&a->request.budget))
		return;
	send_page(is_last || a->plan.is_paged ? rows : &a->cursor->rows, a->cursor,
		  a->request.call.resp, out);
}

/* Returns the request for the cursor's next page, with the time and memory of `read`. */
static struct search_request *resume(struct cursor *c, struct schema *schema,
				     const struct search_call *read, struct search_error *error)
{
	struct search_call call = *read;
	call.command = SEARCH_AGGREGATE;
	call.args = c->position->call.args;
	call.count = c->position->call.count;
	call.limits = c->position->call.limits;
	call.limits.bytes_max = read->limits.bytes_max;
	struct aggregate *a = (struct aggregate *)search_request_create(schema, &call, error);
	if (a == NULL)
		return NULL;
	a->cursor = c;
	a->position = c->position;
	a->plan.page_rows = read->only_holds ? UINT32_MAX : c->page_rows;
	return &a->request;
}

struct cursor_command {
	enum { CURSOR_READ, CURSOR_DEL, CURSOR_GC } kind;
	int64_t id;
	uint32_t page_rows; /* 0: as before */
};

static bool parse_command(struct arguments *args, struct cursor_command *command)
{
	struct arg index, id;
	if (arguments_accept(args, "DEL"))
		command->kind = CURSOR_DEL;
	else if (arguments_accept(args, "GC"))
		command->kind = CURSOR_GC;
	else if (!arguments_accept(args, "READ"))
		return search_fail(args->error, "Unknown subcommand");
	if (!arguments_word(args, "FT.CURSOR", &index) || !arguments_word(args, "FT.CURSOR", &id) ||
	    !num_parse_i64((const char *)id.ptr, id.len, &command->id))
		return search_fail(args->error, "Bad cursor ID");
	if (command->kind == CURSOR_READ && args->left == 1 && !word_is(*args->next, "COUNT"))
		return true; /* older Jedis omits the word, and RediSearch ignores the number */
	if (command->kind == CURSOR_READ && arguments_accept(args, "COUNT") &&
	    !arguments_u32(args, "COUNT", 0, UINT32_MAX, &command->page_rows))
		return false;
	return args->left == 0 ||
	       search_fail(args->error, "Unknown argument `%.*s`", WORD_PRINT(*args->next));
}

struct search_request *search_cursors_command(struct schema *schema, const struct search_call *call,
					      struct buf *out)
{
	struct search_cursors *table = call->cursors;
	struct search_error error;
	struct cursor_command command = { 0 };
	if (!parse_command(&(struct arguments){ call->args, call->count, &error }, &command)) {
		resp_write_error(out, error.text);
		return NULL;
	}
	const uint32_t expired = search_cursors_expire(table);
	if (command.kind == CURSOR_GC) {
		resp_write_int(out, expired);
		return NULL;
	}
	struct cursor *c = take_cursor(table, schema, command.id);
	if (call->only_holds && (c == NULL || !c->position || command.kind == CURSOR_DEL)) {
		if (c != NULL)
			give_cursor(table, c);
		resp_write_ok(out);
		return NULL;
	}
	if (c == NULL) {
		if (command.kind == CURSOR_DEL)
			resp_write_error(out, "Cursor does not exist");
		else
			resp_write_errorf(out, "Cursor not found, id: %" PRId64, command.id);
		return NULL;
	}
	if (call->expects_held) {
		give_cursor(table, c);
		resp_write_error(out,
				 "The transaction changes an index too much around reading its "
				 "cursor; read that outside MULTI");
		return NULL;
	}
	c->page_rows = command.page_rows > 0 ? command.page_rows : c->page_rows;
	if (command.kind == CURSOR_DEL) {
		c->is_exhausted = true;
		resp_write_ok(out);
	} else if (c->position) {
		struct search_request *r = resume(c, schema, call, &error);
		if (r != NULL)
			return r;
		resp_write_error(out, error.text);
	} else {
		send_page(&c->rows, c, call->resp, out);
	}
	give_cursor(table, c);
	return NULL;
}
