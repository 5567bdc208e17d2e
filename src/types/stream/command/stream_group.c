/* Commands that make and remove groups and consumers, and XACK. */
#include "bulkhead/resp/writer.h"
#include "exec/exec.h"
#include "types/stream/command/stream_args.h"

/* ---- XGROUP ---- */

struct group_options {
	struct key key;
	struct stream_edit ed;
	struct stream_group *group;
	int64_t entries_read;
	bool makes_stream;
};

/* Options of XGROUP CREATE and SETID from argument 5 on. */
static bool read_options(struct exec *x, bool is_create, struct group_options *o)
{
	o->entries_read = STREAM_READ_UNKNOWN;
	for (uint32_t i = 5; i < x->argc; i++) {
		if (is_create && exec_arg_is(&x->argv[i], "mkstream")) {
			o->makes_stream = true;
		} else if (exec_arg_is(&x->argv[i], "entriesread") && i + 1 < x->argc) {
			if (!read_at_least(x, ++i, STREAM_READ_UNKNOWN,
					   "ERR value for ENTRIESREAD must be positive or -1",
					   &o->entries_read))
				return false;
		} else {
			exec_error_subcommand(x, "XGROUP");
			return false;
		}
	}
	return true;
}

/* The key at argument 2 and the group at 3. The key must be there, unless it is to be made. */
static bool find_group(struct exec *x, struct group_options *o)
{
	const char *absent = "ERR The XGROUP subcommand requires the key to exist. Note that for "
			     "CREATE you may want to use the MKSTREAM option to create an empty "
			     "stream automatically.";
	if (!stream_open(x, 2, o->makes_stream ? NULL : absent, &o->key, &o->ed))
		return false;
	if (o->ed.entry)
		o->group = stream_group_find(o->ed.stream, stream_arg_name(&x->argv[3]));
	return true;
}

/* The same, and the group must be there. */
static bool need_group(struct exec *x, struct group_options *o)
{
	if (!find_group(x, o))
		return false;
	if (!o->group)
		exec_errorf(x, "NOGROUP No such consumer group '%.*s' for key name '%.*s'",
			    ARG_TEXT(&x->argv[3]), ARG_TEXT(&x->argv[2]));
	return o->group != NULL;
}

/* The id at argument 4; "$" is the stream's last one. */
static bool read_id(struct exec *x, const struct group_options *o, bool takes_ends,
		    struct stream_id *ret)
{
	const struct arg *a = &x->argv[4];
	if (a->len != 1 || a->ptr[0] != '$')
		return exec_stream_id(x, 4, takes_ends, ret);
	*ret = o->ed.stream ? o->ed.stream->last : STREAM_ID_MIN;
	return true;
}

/* A group cannot have read more entries than the stream ever had. */
static void set_group(struct exec *x, struct group_options *o, struct stream_id id)
{
	const uint64_t added = o->ed.stream->added;
	if (o->entries_read > 0 && (uint64_t)o->entries_read > added)
		o->entries_read = (int64_t)added;
	(void)mut_group_set(&o->ed, stream_arg_name(&x->argv[3]), id, o->entries_read);
}

void run_xgroup_create(struct exec *x)
{
	enum { ARGS_MAX = 8 };
	struct group_options o = { 0 };
	struct stream_id id;
	if (!read_options(x, true, &o) || !find_group(x, &o))
		return;
	if (x->argc > ARGS_MAX) {
		exec_error_subcommand(x, "XGROUP");
		return;
	}
	if (!read_id(x, &o, false, &id))
		return;
	if (o.group) {
		exec_error(x, "BUSYGROUP Consumer Group name already exists");
		return;
	}
	if (!o.ed.entry)
		mut_stream_set_id(&o.ed, STREAM_ID_MIN, STREAM_ID_MIN, 0);
	set_group(x, &o, id);
	exec_notify(x, &o.key, NOTIFY_STREAM, "xgroup-create");
	resp_write_ok(x->reply);
}

void run_xgroup_setid(struct exec *x)
{
	enum { ARGS = 5, ARGS_WITH_OPTION = 7 };
	struct group_options o = { 0 };
	struct stream_id id;
	if (!read_options(x, false, &o) || !need_group(x, &o))
		return;
	if (x->argc != ARGS && x->argc != ARGS_WITH_OPTION) {
		exec_error_subcommand(x, "XGROUP");
		return;
	}
	if (!read_id(x, &o, true, &id))
		return;
	set_group(x, &o, id);
	exec_notify(x, &o.key, NOTIFY_STREAM, "xgroup-setid");
	resp_write_ok(x->reply);
}

void run_xgroup_destroy(struct exec *x)
{
	struct group_options o = { 0 };
	if (!find_group(x, &o))
		return;
	if (o.group) {
		mut_group_remove(&o.ed, o.group);
		exec_notify(x, &o.key, NOTIFY_STREAM, "xgroup-destroy");
	}
	resp_write_int(x->reply, o.group != NULL);
}

void run_xgroup_createconsumer(struct exec *x)
{
	struct group_options o = { 0 };
	const struct stream_name name = stream_arg_name(&x->argv[4]);
	if (!need_group(x, &o))
		return;
	bool is_new = !stream_consumer_find(o.group, name);
	if (is_new) {
		(void)mut_consumer_set(&o.ed, o.group, name, (int64_t)x->sh->now_ms,
				       STREAM_NEVER_ACTIVE);
		exec_notify(x, &o.key, NOTIFY_STREAM, "xgroup-createconsumer");
	}
	resp_write_int(x->reply, is_new);
}

void run_xgroup_delconsumer(struct exec *x)
{
	struct group_options o = { 0 };
	int64_t pending = 0;
	if (!need_group(x, &o))
		return;
	struct stream_consumer *c = stream_consumer_find(o.group, stream_arg_name(&x->argv[4]));
	if (c) {
		pending = (int64_t)c->pending.count;
		mut_consumer_remove(&o.ed, o.group, c);
		exec_notify(x, &o.key, NOTIFY_STREAM, "xgroup-delconsumer");
	}
	resp_write_int(x->reply, pending);
}

/* ---- XACK ---- */

void run_xack(struct exec *x)
{
	struct key k;
	struct stream_edit ed;
	struct stream_id id;
	struct stream_group *g = NULL;
	int64_t acknowledged = 0;
	exec_key(x, 1, &k);
	struct entry *e = exec_lookup(x, &k);
	if (!exec_is_type(x, e, TYPE_STREAM))
		return;
	if (e)
		g = stream_group_find(stream_of(e), stream_arg_name(&x->argv[2]));
	if (g && !exec_stream_ids(x, 3, x->argc))
		return;
	mut_stream_open(&ed, x->sh, x->db, &k, e);
	for (uint32_t i = 3; g && i < x->argc; i++) {
		if (stream_arg_id(&x->argv[i], 0, NULL, &id) && mut_pending_remove(&ed, g, id))
			acknowledged++;
	}
	resp_write_int(x->reply, acknowledged);
}
