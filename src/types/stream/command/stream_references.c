/* Removing entries with regard to the groups that refer to them: XDELEX, XACKDEL, and the options
 * KEEPREF, DELREF and ACKED of trimming. */
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/replicated.h"
#include "exec/exec.h"
#include "types/stream/command/stream_args.h"

bool stream_arg_references(const struct arg *a, enum references *references)
{
	static const char *const words[] = { "keepref", "delref", "acked" };
	for (unsigned i = 0; *references == REFERENCES_UNSET && i < 3; i++) {
		if (exec_arg_is(a, words[i])) {
			*references = REFERENCES_KEEP + i;
			return true;
		}
	}
	return false;
}

static void remove_references(struct stream_edit *ed, struct stream_id id)
{
	struct stream_group *g;
	STREAM_EACH_GROUP (g, ed->stream)
		(void)mut_pending_remove(ed, g, id);
}

/* ---- trimming ---- */

static void remove_oldest_references(struct stream_edit *ed, uint64_t count)
{
	struct stream_walk w;
	struct stream_entry e;
	stream_walk_init(&w, ed->stream, STREAM_ID_MIN, STREAM_ID_MAX, false);
	for (; count > 0 && stream_walk_next(&w, &e); count--)
		remove_references(ed, e.id);
}

/* Trimming leaves max-deleted-entry-id alone. A cluster member lets it rise: setting it back would
 * be an XSETID, which overrides what its peers have written. */
static void remove_later(struct stream_edit *ed, const struct stream_id *ids, size_t count)
{
	const struct stream *s = ed->stream;
	const struct stream_id max_deleted = s->max_deleted;
	for (size_t i = 0; i < count; i++)
		(void)mut_stream_remove(ed, ids[i]);
	if (count > 0 && !replicated_records_merges(ed->sh))
		mut_stream_set_id(ed, s->last, max_deleted, s->added);
}

uint64_t stream_trim(struct exec *x, struct stream_edit *ed, const struct stream_trim *t,
		     enum references references)
{
	static struct buf later; /* mutators may leave by a jump */
	buf_clear(&later);
	uint64_t count =
		references <= REFERENCES_KEEP
			? stream_trim_count(ed->stream, t)
			: stream_trim_select(ed->stream, t, references == REFERENCES_ACKED, &later);
	if (references == REFERENCES_DELETE)
		remove_oldest_references(ed, count);
	mut_stream_trim(ed, count);
	remove_later(ed, (const void *)later.data, later.len / sizeof(struct stream_id));
	count += later.len / sizeof(struct stream_id);
	buf_free(&later);
	if (count > 0)
		exec_notify(x, ed->key, NOTIFY_STREAM, "xtrim");
	return count;
}

/* ---- XDELEX, XACKDEL ---- */

enum answer { ANSWER_ABSENT = -1, ANSWER_DELETED = 1, ANSWER_REFERENCED = 2 };

struct deletion {
	enum references references;
	uint32_t first, end; /* arguments that are ids */
	struct stream_edit ed;
	struct stream_group *group; /* of XACKDEL */
	bool has_deleted;
};

/* The number of ids at argument i. */
static bool read_ids(struct exec *x, uint32_t i, struct deletion *d)
{
	int64_t count;
	if (!exec_i64_within(x, i, 1, INT64_MAX, "ERR Number of IDs must be a positive integer",
			     &count))
		return false;
	if (count > x->argc - i - 1)
		return refuse(x, "ERR The `numids` parameter must match the number of arguments");
	d->first = i + 1;
	d->end = d->first + (uint32_t)count;
	return true;
}

static bool read_deletion(struct exec *x, uint32_t i, struct deletion *d)
{
	while (i < x->argc && !x->is_error) {
		if (stream_arg_references(&x->argv[i], &d->references))
			i++;
		else if (i + 1 == x->argc || !exec_arg_is(&x->argv[i], "ids"))
			exec_error(x, ERR_SYNTAX);
		else if (read_ids(x, i + 1, d))
			i = d->end;
	}
	if (!x->is_error && d->first == 0)
		exec_error(x, "ERR IDS option is required");
	return !x->is_error;
}

static enum answer delete_one(struct deletion *d, struct stream_id id)
{
	if (d->group && !mut_pending_remove(&d->ed, d->group, id))
		return ANSWER_ABSENT;
	if (d->references == REFERENCES_ACKED && stream_is_referenced(d->ed.stream, id))
		return ANSWER_REFERENCED;
	if (d->references == REFERENCES_DELETE)
		remove_references(&d->ed, id);
	const bool was_there = mut_stream_remove(&d->ed, id);
	d->has_deleted |= was_there;
	return was_there || d->group ? ANSWER_DELETED : ANSWER_ABSENT;
}

static void delete_entries(struct exec *x, bool acknowledges)
{
	struct deletion d = { 0 };
	struct stream_id id;
	struct key k;
	exec_key(x, 1, &k);
	struct entry *e = acknowledges ? exec_lookup(x, &k) : exec_lookup_write(x, &k);
	if (!exec_is_type(x, e, TYPE_STREAM) || !read_deletion(x, acknowledges ? 3 : 2, &d))
		return;
	if (e && acknowledges)
		d.group = stream_group_find(stream_of(e), stream_arg_name(&x->argv[2]));
	const bool is_there = acknowledges ? d.group != NULL : e != NULL;
	if (is_there && !exec_stream_ids(x, d.first, d.end))
		return;
	mut_stream_open(&d.ed, x->sh, x->db, &k, e);
	resp_write_array_head(x->reply, d.end - d.first);
	for (uint32_t i = d.first; i < d.end; i++) {
		const bool is_id = stream_arg_id(&x->argv[i], 0, NULL, &id);
		const enum answer answer = is_id && is_there ? delete_one(&d, id) : ANSWER_ABSENT;
		resp_write_int(x->reply, answer);
	}
	if (d.has_deleted)
		exec_notify(x, &k, NOTIFY_STREAM, "xdel");
}

void run_xdelex(struct exec *x)
{
	delete_entries(x, false);
}

void run_xackdel(struct exec *x)
{
	delete_entries(x, true);
}
