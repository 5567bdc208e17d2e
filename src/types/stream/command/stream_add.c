/* Commands that change the entries of a stream: XADD, XDEL, XTRIM, XSETID. */
#include "bulkhead/base/scratch.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/replicated.h"
#include "exec/exec.h"
#include "types/stream/command/stream_args.h"

enum {
	ELEMENT_OVERHEAD = 16,    /* of a text that becomes an element, at most */
	STORE_UNASKED = 64 << 10, /* smaller growth needs no question about memory */
	TRIM_NODES = 100,         /* that an approximate trim looks at, in full ones */
	TRIM_LIMIT_DEFAULT = 10000,
	TRIM_LIMIT_MAX = 1000000,
};

/* ---- options of XADD and XTRIM ---- */

struct options {
	bool trims, is_approximate, has_limit;
	bool only_if_there; /* NOMKSTREAM */
	bool has_id, has_seq;
	struct stream_id id;
	uint32_t id_at; /* argument that is the id, or "*" */
	int64_t limit, length;
	struct stream_trim trim;
	enum references references;
	struct idempotency idempotency;
};

/* MAXLEN or MINID at argument *i, which moves to the threshold. */
static bool read_strategy(struct exec *x, uint32_t *i, bool by_id, struct options *o)
{
	if (o->trims)
		return refuse(x,
			      "ERR syntax error, MAXLEN and MINID options at the same time are not "
			      "compatible");
	const struct arg *next = &x->argv[++*i];
	o->is_approximate = false;
	if (*i + 1 < x->argc && (stream_arg_is_sign(next, '~') || stream_arg_is_sign(next, '='))) {
		o->is_approximate = stream_arg_is_sign(next, '~');
		++*i;
	}
	o->trims = true;
	o->trim.by_id = by_id;
	if (by_id)
		return exec_stream_id(x, *i, false, &o->trim.min);
	if (!read_at_least(x, *i, 0, "ERR The MAXLEN argument must be >= 0.", &o->length))
		return false;
	o->trim.length = (uint64_t)o->length;
	return true;
}

static bool read_id(struct exec *x, uint32_t i, struct options *o)
{
	if (!stream_arg_id(&x->argv[i], 0, &o->has_seq, &o->id))
		return exec_stream_id(x, i, false, &o->id); /* which words the error */
	/* Redis logs and replicates an idempotent XADD with the id that it generated. */
	if (o->idempotency.record.producer.len > 0 && !x->sh->is_importing)
		return refuse(
			x,
			"ERR syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs");
	o->has_id = true;
	return true;
}

/* Judges the options together. Without LIMIT an approximate trim does a bounded part of the
 * work. */
static bool set_limit(struct exec *x, bool is_add, struct options *o)
{
	if (o->limit > 0 && !o->trims)
		return refuse(x, "ERR syntax error, LIMIT cannot be used without specifying a "
				 "trimming strategy");
	if (!is_add && !o->trims)
		return refuse(x, "ERR syntax error, XTRIM must be called with a trimming strategy");
	/* What a Redis has trimmed with ~ it passes on with =, the length that it came to, and the
	 * LIMIT, which means nothing then. */
	if (o->has_limit && !o->is_approximate && x->sh->is_importing) {
		o->has_limit = false;
		o->limit = 0;
	}
	if (o->has_limit && !o->is_approximate)
		return refuse(x, "ERR syntax error, LIMIT cannot be used without the special ~ "
				 "option");
	if (!o->has_limit && o->is_approximate) {
		o->limit = (int64_t)x->sh->limits.stream_node_entries * TRIM_NODES;
		if (o->limit <= 0)
			o->limit = TRIM_LIMIT_DEFAULT;
		if (o->limit > TRIM_LIMIT_MAX)
			o->limit = TRIM_LIMIT_MAX;
	}
	o->trim.is_whole_only = o->is_approximate;
	o->trim.limit = (uint64_t)o->limit;
	return true;
}

static bool read_options(struct exec *x, bool is_add, struct options *o)
{
	uint32_t i = 2;
	for (; i < x->argc; i++) {
		const struct arg *a = &x->argv[i];
		bool has_more = i + 1 < x->argc, is_good = true;
		if (is_add && stream_arg_is_sign(a, '*'))
			break;
		if (has_more && exec_arg_is(a, "maxlen")) {
			is_good = read_strategy(x, &i, false, o);
		} else if (has_more && exec_arg_is(a, "minid")) {
			is_good = read_strategy(x, &i, true, o);
		} else if (has_more && exec_arg_is(a, "limit")) {
			o->has_limit = true;
			is_good = read_at_least(x, ++i, 0, "ERR The LIMIT argument must be >= 0.",
						&o->limit);
		} else if (stream_arg_references(a, &o->references)) {
			continue;
		} else if (is_add && stream_idempotency_option(x, &i, &o->idempotency)) {
			is_good = !x->is_error;
		} else if (is_add && exec_arg_is(a, "nomkstream")) {
			o->only_if_there = true;
		} else if (is_add) {
			if (!read_id(x, i, o))
				return false;
			break;
		} else {
			return refuse(x, ERR_SYNTAX);
		}
		if (!is_good)
			return false;
	}
	o->id_at = i;
	return set_limit(x, is_add, o);
}

/* ---- XADD ---- */

/* The id of the new entry; answers an error if there is none. */
static bool next_id(struct exec *x, const struct options *o, const struct stream *s,
		    struct stream_id *ret)
{
	struct stream_id last = s ? s->last : STREAM_ID_MIN;
	bool is_good = true;
	if (stream_id_compare(last, STREAM_ID_MAX) == 0)
		return refuse(x, "ERR The stream has exhausted the last possible ID, unable to add "
				 "more items");
	*ret = o->id;
	if (!o->has_id) {
		*ret = (struct stream_id){ shard_steady_ms(x->sh), 0 };
		if (ret->ms <= last.ms) {
			*ret = last;
			(void)stream_id_increment(ret);
		}
	} else if (!o->has_seq && last.ms == o->id.ms) {
		is_good = last.seq != UINT64_MAX;
		ret->seq = last.seq + 1;
	}
	if (!is_good || stream_id_compare(*ret, last) <= 0)
		return refuse(x, "ERR The ID specified in XADD is equal or smaller than the target "
				 "stream top item");
	return true;
}

/* The arguments from `i` on as elements; good until the command ends. */
static bool encode_fields(struct exec *x, uint32_t i, const struct stream *s,
			  struct stream_fields *ret)
{
	static struct scratch_buf scratch;
	uint64_t bytes = 0;
	for (uint32_t j = i; j < x->argc; j++)
		bytes += x->argv[j].len + ELEMENT_OVERHEAD;
	if (bytes > STREAM_ENTRY_BYTES_MAX)
		return refuse(x, ERR_ELEMENT_TOO_LARGE);
	uint64_t growth = bytes + (s ? stream_append_cost(s) : 0);
	if (growth > STORE_UNASKED && !exec_may_store(x, growth, 1))
		return false;
	struct buf *elements = scratch_buffer(&scratch);
	for (uint32_t j = i; j < x->argc; j++)
		stream_put_element(elements, x->argv[j].ptr, x->argv[j].len);
	ret->elements = (const uint8_t *)elements->data;
	ret->bytes = elements->len;
	ret->fields = (x->argc - i) / 2;
	return true;
}

static void add(struct exec *x, struct options *o)
{
	const bool is_idempotent = o->idempotency.record.producer.len > 0;
	struct key k;
	struct stream_id id;
	struct stream_fields fields;
	struct stream_edit ed;
	if (!stream_open(x, 1, NULL, &k, &ed))
		return;
	if (!ed.entry && o->only_if_there) {
		resp_write_nil(x->reply, x->resp);
		return;
	}
	if (is_idempotent) {
		stream_idempotency_digest(x, o->id_at + 1, &o->idempotency);
		if (!o->has_id && stream_reply_duplicate(x, &ed, &o->idempotency))
			return;
	}
	if (!next_id(x, o, ed.stream, &id) || !encode_fields(x, o->id_at + 1, ed.stream, &fields))
		return;
	if (!o->has_id && replicated_records_merges(x->sh))
		id = mut_stream_unique_id(&ed, id);
	mut_stream_add(&ed, id, &fields);
	if (ed.stream->idmp)
		mut_idmp_expire(&ed);
	if (is_idempotent) {
		o->idempotency.record.id = id;
		mut_idmp_add(&ed, &o->idempotency.record);
	}
	exec_notify(x, &k, NOTIFY_STREAM, "xadd");
	if (o->trims)
		(void)stream_trim(x, &ed, &o->trim, o->references);
	reply_stream_id(x, id);
}

void run_xadd(struct exec *x)
{
	struct options o = { 0 };
	if (!read_options(x, true, &o))
		return;
	uint32_t fields = x->argc > o.id_at ? x->argc - o.id_at - 1 : 0;
	if (fields < 2 || fields % 2 != 0)
		exec_error(x, "ERR wrong number of arguments for 'xadd' command");
	else if (o.has_id && o.has_seq && stream_id_compare(o.id, STREAM_ID_MIN) == 0)
		exec_error(x, "ERR The ID specified in XADD must be greater than 0-0");
	else
		add(x, &o);
}

/* ---- XTRIM, XDEL, XSETID ---- */

void run_xtrim(struct exec *x)
{
	struct options o = { 0 };
	struct key k;
	struct stream_edit ed;
	if (read_options(x, false, &o) && stream_open(x, 1, NULL, &k, &ed))
		resp_write_int(x->reply,
			       ed.entry ? (int64_t)stream_trim(x, &ed, &o.trim, o.references) : 0);
}

void run_xdel(struct exec *x)
{
	struct key k;
	struct stream_id id;
	struct stream_edit ed;
	int64_t removed = 0;
	if (!stream_open(x, 1, NULL, &k, &ed) || (ed.entry && !exec_stream_ids(x, 2, x->argc)))
		return;
	for (uint32_t i = 2; i < x->argc; i++)
		removed += stream_arg_id(&x->argv[i], 0, NULL, &id) && mut_stream_remove(&ed, id);
	if (removed > 0)
		exec_notify(x, &k, NOTIFY_STREAM, "xdel");
	resp_write_int(x->reply, removed);
}

struct set_id {
	struct stream_id last, max_deleted;
	int64_t added; /* -1: not given */
};

static bool read_set_id(struct exec *x, struct set_id *o)
{
	if (!exec_stream_id(x, 2, false, &o->last))
		return false;
	for (uint32_t i = 3; i < x->argc; i += 2) {
		bool has_more = i + 1 < x->argc;
		if (has_more && exec_arg_is(&x->argv[i], "entriesadded")) {
			if (!read_at_least(x, i + 1, 0, "ERR entries_added must be positive",
					   &o->added))
				return false;
		} else if (has_more && exec_arg_is(&x->argv[i], "maxdeletedid")) {
			if (!exec_stream_id(x, i + 1, false, &o->max_deleted))
				return false;
			if (stream_id_compare(o->last, o->max_deleted) < 0)
				return refuse(x,
					      "ERR The ID specified in XSETID is smaller than the "
					      "provided max_deleted_entry_id");
		} else {
			return refuse(x, ERR_SYNTAX);
		}
	}
	return true;
}

/* What is wrong with it for this stream, or NULL. */
static const char *refuse_set_id(const struct stream *s, const struct set_id *o)
{
	if (stream_id_compare(o->last, s->max_deleted) < 0)
		return "ERR The ID specified in XSETID is smaller than current "
		       "max_deleted_entry_id";
	if (s->length == 0)
		return NULL;
	if (stream_id_compare(o->last, stream_last_id(s)) < 0)
		return "ERR The ID specified in XSETID is smaller than the target stream top item";
	if (o->added >= 0 && (uint64_t)o->added < s->length)
		return "ERR The entries_added specified in XSETID is smaller than the target "
		       "stream length";
	return NULL;
}

void run_xsetid(struct exec *x)
{
	struct set_id o = { .added = -1 };
	struct key k;
	struct stream_edit ed;
	if (!read_set_id(x, &o) || !stream_open(x, 1, ERR_NO_KEY, &k, &ed))
		return;
	const struct stream *s = ed.stream;
	const char *refusal = refuse_set_id(s, &o);
	if (refusal) {
		exec_error(x, refusal);
		return;
	}
	if (stream_id_compare(o.max_deleted, STREAM_ID_MIN) == 0)
		o.max_deleted = s->max_deleted;
	mut_stream_set_id(&ed, o.last, o.max_deleted, o.added >= 0 ? (uint64_t)o.added : s->added);
	exec_notify(x, &k, NOTIFY_STREAM, "xsetid");
	resp_write_ok(x->reply);
}
