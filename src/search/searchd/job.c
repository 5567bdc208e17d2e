#include "searchd-local.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/search/changes/projection.h"
#include "bulkhead/command/acl_prefix.h"
#include "bulkhead/crdt/wire.h"
#include "bulkhead/resp/length.h"
#include "bulkhead/search/engine/cursors.h"

/* For all followers of a job, which delay its reply and the index's writer. */
enum { FOLLOWERS_MS = 2, FOLLOWER_REPLY_BYTES = 64 << 10, FOLLOWER_BYTES = 128 << 10 };

static bool read_trailer(struct job *job, struct arg rest)
{
	if (rest.len == 0)
		return true;
	job->may_page = rest.ptr[0] & SEARCH_MAY_PAGE;
	job->is_early = rest.ptr[0] & SEARCH_IS_EARLY;
	job->expects_held = rest.ptr[0] & SEARCH_EXPECTS_HELD;
	if (!(rest.ptr[0] & SEARCH_HAS_OVERLAY))
		job->followers = (struct arg){ rest.ptr + 1, rest.len - 1 };
	else if (rest.len == 1 + sizeof(job->place))
		memcpy(&job->place, rest.ptr + 1, sizeof(job->place));
	else
		return false;
	return true;
}

static bool read_arguments(struct job *job, struct arg rest)
{
	if (!resp_take_length(&rest, '*', &job->argc) || !command_arity_ok(job->cmd, job->argc))
		return false;
	job->argv = mem_calloc(job->argc, sizeof(*job->argv));
	if (!resp_take_bulks(&rest, job->argc, job->argv))
		return false;
	job->index_name = job->argv[job->cmd->id == COMMAND_ft_cursor ? 2 : 1];
	return read_trailer(job, rest);
}

struct job *job_create(struct arg payload)
{
	struct search_request_head head;
	if (payload.len < sizeof(head))
		return NULL;
	memcpy(&head, payload.ptr, sizeof(head));
	const uint32_t len = payload.len - (uint32_t)sizeof(head), at = head.selectors_len;
	if (at > len || head.command >= COMMAND__COUNT || head.resp < 2 || head.resp > 3 ||
	    !(command_table[head.command].traits & TRAIT_SEARCHES))
		return NULL;
	struct job *job = mem_calloc(1, sizeof(*job));
	job->head = head;
	job->cmd = &command_table[head.command];
	job->payload = mem_memdup(payload.ptr + sizeof(head), len);
	job->selectors = (struct arg){ job->payload, at };
	if (read_arguments(job, (struct arg){ job->payload + at, len - at }))
		return job;
	job_destroy(job);
	return NULL;
}

void job_clear(struct job *job)
{
	projection_destroy(job->wanted.projection);
	job->wanted.projection = NULL;
	if (job->request)
		search_request_destroy(job->request);
	job->request = NULL;
}

void job_destroy(struct job *job)
{
	buf_free(&job->reply);
	mem_free(job->argv);
	mem_free(job->payload);
	mem_free(job);
}

/* Returns a prefix of the index that the user may not read, or NULL. The selectors follow the
 * user's name and a blank. */
static const struct arg *denied_prefix(const struct job *job)
{
	const char *text = (const char *)job->selectors.ptr, *end = text + job->selectors.len;
	const struct arg *denied = NULL, *prefixes = job->schema->prefixes;
	struct acl_user user;
	if (text == end)
		return NULL;
	const char *blank = memchr(text, ' ', job->selectors.len);
	acl_user_init(&user, false);
	if (!blank || acl_user_parse(&user, blank + 1, (size_t)(end - blank - 1), false))
		denied = prefixes;
	for (uint32_t i = 0; !denied && i < job->schema->prefix_count; i++) {
		if (!acl_may_use_prefix(&user, job->cmd, job->argc, job->argv, prefixes[i],
					ACL_MAY_READ))
			denied = &prefixes[i];
	}
	acl_user_free(&user);
	return denied;
}

/* All others are SEARCH_SEARCH. */
static const enum search_command engine_commands[COMMAND__COUNT] = {
	[COMMAND_ft_aggregate] = SEARCH_AGGREGATE,   [COMMAND_ft_explain] = SEARCH_EXPLAIN,
	[COMMAND_ft_explaincli] = SEARCH_EXPLAINCLI, [COMMAND_ft_hybrid] = SEARCH_HYBRID,
	[COMMAND_ft_profile] = SEARCH_PROFILE,       [COMMAND_ft_tagvals] = SEARCH_TAGVALS,
};

/* Returns NULL if it has written the reply. */
static struct search_request *create_request(struct job *job)
{
	const struct search_request_head *h = &job->head;
	const bool is_of_cursor = job->cmd->id == COMMAND_ft_cursor;
	const struct search_call call = {
		.command = engine_commands[job->cmd->id],
		.args = job->argv + (is_of_cursor ? 1 : 2),
		.count = job->argc - (is_of_cursor ? 1 : 2),
		.resp = h->resp,
		.limits = { .dialect = h->dialect,
			    .prefix_min = h->prefix_min,
			    .expansions_max = h->expansions_max,
			    .timeout_ms = h->timeout_ms,
			    .search_results_max = h->search_results_max,
			    .aggregate_results_max = h->aggregate_results_max,
			    .bytes_max = job->bytes_max,
			    .cursors_max = h->cursors_max,
			    .cursor_idle_ms = h->cursor_idle_ms },
		.started_ms = clock_mono_ms() - job->run_ms,
		.deadline_ms = job->deadline_ms,
		.cursors = searchd.cursors,
		.is_cancelled = &job->is_cancelled,
		.may_page = job->may_page,
		.only_holds = is_of_cursor && job->is_early,
		.expects_held = job->expects_held,
		.short_pages = job->short_pages,
	};
	struct search_error error;
	if (is_of_cursor)
		return search_cursors_command(job->schema, &call, &job->reply);
	struct search_request *r = search_request_create(job->schema, &call, &error);
	if (!r)
		resp_write_error(&job->reply, error.text);
	return r;
}

FAULT_FUNCTION static void match_query(struct job *job)
{
	job->request = create_request(job);
	if (!job->request)
		return;
	job->needs_index = true;
	const bool is_extending = job->exact_fields < job->schema->field_count;
	job->needed_fields = is_extending ? search_request_field_count(job->request) : 0;
	job->outcome =
		!job->engine || job->needed_fields > job->exact_fields ? JOB_AGAIN : JOB_OPEN;
	if (job->outcome == JOB_AGAIN)
		return;
	activity_expect_end(search_request_deadline_ms(job->request));
	search_request_match(job->request, job->engine);
}

/* An index that has failed is shown as an empty one. */
static void write_info(struct job *job)
{
	struct search_index *empty = job->engine ? NULL : search_index_create(job->schema);
	job->progress.cursors = search_cursors_count(searchd.cursors, job->schema);
	job->progress.all_cursors = search_cursors_count(searchd.cursors, NULL);
	job->progress.cursors_max = job->head.cursors_max;
	search_index_info(job->engine ? job->engine : empty, &job->progress, job->head.resp,
			  &job->reply);
	if (empty)
		search_index_destroy(empty);
}

static void read_index(struct job *job)
{
	if (job->cmd->id == COMMAND_ft_info)
		write_info(job);
	else
		match_query(job);
}

static void begin_needs(struct job *job)
{
	wire_put_u8(&job->reply, SEARCH_NEEDS_MARK);
	overlay_write_needs(&job->view->overlay,
			    job->request ? search_request_selection(job->request) : NULL,
			    &job->reply);
	job->outcome = JOB_ANSWERED;
}

/* The transaction may raise the limits before the search. */
static void rehearse(struct job *job)
{
	const enum search_command command = engine_commands[job->cmd->id];
	const bool has_hits = job->cmd->id != COMMAND_ft_info && command != SEARCH_EXPLAIN &&
			      command != SEARCH_EXPLAINCLI;
	job->head.search_results_max = job->head.aggregate_results_max = INT64_MAX;
	job->request = has_hits ? create_request(job) : NULL;
	if (job->request || !has_hits)
		begin_needs(job);
}

static void read_overlaid_index(struct job *job)
{
	job->view_error = view_apply(job->view);
	job_blame(job);
	if (job->view_error) {
		job->outcome = JOB_AGAIN;
		return;
	}
	job->engine = view_engine(job->view);
	read_index(job);
}

void job_match(struct job *job)
{
	activity_expect_end(clock_mono_ms());
	const struct arg *denied = denied_prefix(job);
	job->outcome = denied ? JOB_DENIED : JOB_ANSWERED;
	job->engine = job->index ? job->index->writer.engine : NULL;
	if (denied)
		buf_append(&job->reply, denied->ptr, denied->len);
	else if (job->is_overlaid && job->place.is_rehearsal)
		rehearse(job);
	else if (job->is_overlaid)
		read_overlaid_index(job);
	else
		read_index(job);
	job->engine = NULL;
}

const struct overlay_record *job_overlaid(const struct job *job, struct arg key)
{
	return job->is_overlaid ? overlay_find(&job->view->overlay, key) : NULL;
}

static void answer_with_needs(struct job *job)
{
	begin_needs(job);
	for (size_t i = 0; i < search_request_pending(job->request); i++) {
		const struct arg key = search_request_key(job->request, i)->name;
		if (overlay_may_need(job_overlaid(job, key)))
			overlay_write_needed_key(key, &job->reply);
	}
}

/* Returns false if the hit's worker has to be asked, or the job has failed. */
static bool find_content(struct job *job, struct arg key, struct buf *room, struct arg *ret)
{
	const struct overlay_record *own = job_overlaid(job, key);
	if (!own && job->load && changes_load_next(job->load, ret))
		return true;
	if (!job->wanted.projection)
		job->wanted.projection = projection_create(search_request_selection(job->request),
							   job->schema->is_json);
	buf_clear(room);
	const bool is_found =
		own ? overlay_content(&job->view->overlay, own, job->wanted.projection, room)
		    : changes_read(searchd.changes, &job->wanted, key, room);
	*ret = (struct arg){ (const uint8_t *)room->data, (uint32_t)room->len };
	if (own && !is_found && (own->is_kept || job->place.is_optional)) {
		job->view_error = ERR_SNAPSHOT_LOST;
		job->outcome = JOB_AGAIN;
	} else if (job->is_early && overlay_may_need(own)) {
		answer_with_needs(job);
	} else if (own && !is_found) {
		resp_write_error(&job->reply, ERR_NO_VALUE);
		job->outcome = JOB_ANSWERED;
	}
	return is_found;
}

static bool supply_content(struct job *job)
{
	struct search_request *r = job->request;
	struct buf room = { 0 };
	struct arg content;
	while (search_request_pending(r) > 0 &&
	       find_content(job, search_request_key(r, 0)->name, &room, &content))
		search_request_supply(r, content);
	buf_free(&room);
	return search_request_pending(r) == 0;
}

void job_complete(struct job *job)
{
	activity_expect_end(search_request_deadline_ms(job->request));
	if (!supply_content(job))
		return;
	const enum search_outcome outcome = search_request_finish(job->request, &job->reply);
	job->short_pages += outcome == SEARCH_IS_SHORT;
	if (outcome == SEARCH_TIMED_OUT)
		job->outcome = JOB_TIMED_OUT;
	else if (outcome == SEARCH_IS_SHORT)
		job->outcome = JOB_AGAIN;
	else
		job->outcome = outcome == SEARCH_LACKS_MEMORY ? JOB_NO_MEMORY : JOB_ANSWERED;
	job_clear(job);
}

void job_blame(const struct job *job)
{
	activity_blame_request(job->cmd->name, job->index_name, job->argc, job->head.fingerprint,
			       job->head.client_id);
}

/* Returns false if the follower is left for a request of its own, which also reports its error. */
static bool answer_follower(struct job *job, struct job *follower)
{
	struct buf *replies = &job->follower_replies;
	follower->index = job->index;
	follower->schema = job->schema;
	follower->exact_fields = job->exact_fields;
	follower->bytes_max = FOLLOWER_BYTES;
	follower->wanted =
		(struct changes_wanted){ .cut = job->wanted.cut, .now_ms = job->wanted.now_ms };
	job_blame(follower);
	job_match(follower);
	if (follower->outcome == JOB_OPEN)
		job_complete(follower);
	job_clear(follower);
	job_blame(job);
	if (follower->outcome != JOB_ANSWERED || follower->reply.data[0] == '-' ||
	    replies->len + follower->reply.len > FOLLOWER_REPLY_BYTES)
		return false;
	const size_t begin = wire_begin_section(replies);
	buf_append(replies, follower->reply.data, follower->reply.len);
	wire_end_section(replies, begin);
	job->follower_count++;
	return true;
}

void job_answer_followers(struct job *job, uint64_t begun_ms)
{
	struct wire in = wire_of((struct slice){ job->followers.ptr, job->followers.len });
	bool is_answered = job->outcome == JOB_OPEN;
	while (is_answered && in.left > 0 && clock_mono_ms() < begun_ms + FOLLOWERS_MS) {
		const struct slice payload = wire_section(&in);
		struct job *follower =
			job_create((struct arg){ payload.ptr, (uint32_t)payload.len });
		if (!follower)
			return;
		follower->deadline_ms = begun_ms + FOLLOWERS_MS;
		is_answered = follower->cmd->id == COMMAND_ft_search &&
			      word_equals(follower->index_name, job->index_name) &&
			      answer_follower(job, follower);
		job_destroy(follower);
	}
}
