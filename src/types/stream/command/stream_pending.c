/* Commands about what consumers have not acknowledged: XPENDING, XCLAIM, XAUTOCLAIM, XNACK. */
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/tx.h"
#include "exec/exec.h"
#include "types/stream/command/stream_args.h"

enum { PENDING_REPLY_BYTES = 128 }; /* of one entry, without names */

/* The group at arguments 1 (key) and 2; answers NOGROUP. */
static struct stream_group *find_group(struct exec *x, struct key *k, struct entry **ret_entry)
{
	struct stream_group *g = NULL;
	exec_key(x, 1, k);
	struct entry *e = exec_lookup(x, k);
	if (!exec_is_type(x, e, TYPE_STREAM))
		return NULL;
	if (e)
		g = stream_group_find(stream_of(e), stream_arg_name(&x->argv[2]));
	if (!g)
		exec_errorf(x, ERR_NO_GROUP, ARG_TEXT(&x->argv[1]), ARG_TEXT(&x->argv[2]));
	*ret_entry = e;
	return g;
}

/* How long ago it was delivered; not below 0. */
static int64_t idle_ms(const struct exec *x, const struct stream_pending *p)
{
	int64_t idle = (int64_t)(x->sh->now_ms - p->time_ms);
	return idle < 0 ? 0 : idle;
}

static bool is_idle_for(const struct exec *x, const struct stream_pending *p, int64_t min_ms)
{
	return min_ms == 0 || (int64_t)(x->sh->now_ms - p->time_ms) >= min_ms ||
	       stream_consumer_is_released(p->consumer);
}

/* ---- XPENDING ---- */

struct listing {
	struct stream_id low, high;
	int64_t count, min_idle_ms;
	uint32_t consumer_arg; /* 0: all */
};

static bool read_listing(struct exec *x, struct listing *l)
{
	enum { ARGS_MIN = 6, ARGS_MAX = 9, ARGS_MIN_WITH_IDLE = 8 };
	uint32_t i = 3;
	if (x->argc < ARGS_MIN || x->argc > ARGS_MAX)
		return refuse(x, ERR_SYNTAX);
	if (exec_arg_is(&x->argv[i], "idle")) {
		if (!exec_i64(x, i + 1, NULL, &l->min_idle_ms))
			return false;
		if (x->argc < ARGS_MIN_WITH_IDLE)
			return refuse(x, ERR_SYNTAX);
		i += 2;
	}
	if (!exec_i64(x, i + 2, NULL, &l->count) || !exec_stream_bound(x, i, false, &l->low) ||
	    !exec_stream_bound(x, i + 1, true, &l->high))
		return false;
	if (i + 3 < x->argc)
		l->consumer_arg = i + 3;
	return true;
}

static void reply_pending(struct exec *x, const struct stream_item *item)
{
	const struct stream_pending *p = item->ptr;
	resp_write_array_head(x->reply, 4);
	reply_stream_id(x, item->id);
	const bool is_released = stream_consumer_is_released(p->consumer);
	resp_write_bulk(x->reply, p->consumer->name, is_released ? 0 : p->consumer->name_len);
	resp_write_int(x->reply, is_released ? -1 : idle_ms(x, p));
	resp_write_int(x->reply, (int64_t)p->count);
}

static void list_pending(struct exec *x, const struct listing *l, const struct otree *pending)
{
	size_t at = x->reply->len;
	int64_t n = 0;
	for (struct otree_pos pos = otree_lower(pending, &stream_item_type, &l->low);
	     !otree_is_end(pos) && n < l->count; pos = otree_next(pos)) {
		const struct stream_item *item = otree_item(&stream_item_type, pos);
		const struct stream_pending *p = item->ptr;
		if (stream_id_compare(item->id, l->high) > 0)
			break;
		if (!is_idle_for(x, p, l->min_idle_ms))
			continue;
		if (!exec_may_reply(x, p->consumer->name_len + PENDING_REPLY_BYTES))
			return;
		reply_pending(x, item);
		n++;
	}
	resp_insert_head(x->reply, at, x->resp, '*', (size_t)n);
}

static void reply_consumers(struct exec *x, const struct stream_group *g)
{
	size_t at = x->reply->len, n = 0;
	OTREE_EACH (pos, &g->consumers) {
		const struct stream_consumer *c = stream_consumer_at(pos);
		if (c->pending.count == 0 || stream_consumer_is_released(c))
			continue;
		if (!exec_may_reply(x, c->name_len + PENDING_REPLY_BYTES))
			return;
		resp_write_array_head(x->reply, 2);
		resp_write_bulk(x->reply, c->name, c->name_len);
		resp_write_bulk_int(x->reply, (int64_t)c->pending.count);
		n++;
	}
	resp_insert_head(x->reply, at, x->resp, '*', n);
}

static void summarize(struct exec *x, const struct stream_group *g)
{
	resp_write_array_head(x->reply, 4);
	resp_write_int(x->reply, (int64_t)g->pending.count);
	if (g->pending.count == 0) {
		resp_write_nil(x->reply, x->resp);
		resp_write_nil(x->reply, x->resp);
		resp_write_nil_array(x->reply, x->resp);
		return;
	}
	const struct stream_item *first = otree_item(&stream_item_type, otree_first(&g->pending));
	const struct stream_item *last = otree_item(&stream_item_type, otree_last(&g->pending));
	reply_stream_id(x, first->id);
	reply_stream_id(x, last->id);
	reply_consumers(x, g);
}

void run_xpending(struct exec *x)
{
	struct listing l = { 0 };
	struct key k;
	struct entry *e;
	bool is_summary = x->argc == 3;
	if (!is_summary && !read_listing(x, &l))
		return;
	const struct stream_group *g = find_group(x, &k, &e);
	if (!g)
		return;
	if (is_summary) {
		summarize(x, g);
		return;
	}
	const struct otree *pending = &g->pending;
	if (l.consumer_arg > 0) {
		const struct stream_consumer *c =
			stream_consumer_find(g, stream_arg_name(&x->argv[l.consumer_arg]));
		if (!c) {
			resp_write_array_head(x->reply, 0);
			return;
		}
		pending = &c->pending;
	}
	list_pending(x, &l, pending);
}

/* ---- claiming ---- */

struct claim {
	struct stream_edit ed;
	struct stream_group *group;
	struct stream_consumer *consumer;
	int64_t min_idle_ms;
	int64_t delivery_ms; /* -1: now */
	int64_t retry_count; /* -1: one more */
	struct stream_id last;
	bool is_forced, only_ids;
	/* The import's option RESTORE seen active: entries become pending even if they are deleted,
	 * and all times are taken as given. */
	bool is_restore;
	int64_t seen_ms, active_ms;
	size_t claimed;
};

static bool read_min_idle(struct exec *x, const char *error, struct claim *c)
{
	if (!exec_i64(x, 4, error, &c->min_idle_ms))
		return false;
	if (c->min_idle_ms < 0)
		c->min_idle_ms = 0;
	return true;
}

/* The consumer at argument 3, which is made if it is not there. */
static void begin(struct exec *x, struct claim *c, const struct key *k, struct entry *e)
{
	const struct stream_name name = stream_arg_name(&x->argv[3]);
	mut_stream_open(&c->ed, x->sh, x->db, k, e);
	c->consumer = stream_consumer_find(c->group, name);
	if (c->consumer)
		return;
	c->consumer = mut_consumer_set(&c->ed, c->group, name, (int64_t)x->sh->now_ms,
				       STREAM_NEVER_ACTIVE);
	if (!stream_consumer_is_released(c->consumer)) /* as an import names it */
		exec_notify(x, k, NOTIFY_STREAM, "xgroup-createconsumer");
}

static void end(struct exec *x, struct claim *c)
{
	int64_t now = (int64_t)x->sh->now_ms;
	if (c->is_restore)
		(void)mut_consumer_set(&c->ed, c->group, stream_consumer_name(c->consumer),
				       c->seen_ms, c->active_ms);
	else if (c->claimed > 0 || c->consumer->seen_ms != now)
		(void)mut_consumer_set(&c->ed, c->group, stream_consumer_name(c->consumer), now,
				       c->claimed > 0 ? now : c->consumer->active_ms);
}

/* Gives the entry to the consumer and answers it. False: the command is undone. */
static bool take(struct exec *x, struct claim *c, struct stream_entry *entry,
		 const struct stream_pending *p)
{
	struct stream_id id = entry->id;
	uint64_t count = p ? p->count : 1;
	if (c->retry_count >= 0)
		count = (uint64_t)c->retry_count;
	else if (!c->only_ids)
		count = stream_count_delivery(count);
	mut_pending_set(&c->ed, c->group, c->consumer, id, (uint64_t)c->delivery_ms, count);
	c->claimed++;
	if (c->only_ids)
		reply_stream_id(x, id);
	else if (!reply_stream_entry(x, entry)) {
		exec_abort(x, ERR_OOM_NODE);
		return false;
	}
	return true;
}

/* ---- XCLAIM ---- */

static bool read_restore(struct exec *x, uint32_t *i, struct claim *c)
{
	const char *error = "ERR Invalid RESTORE option argument for XCLAIM";
	c->is_restore = c->is_forced = c->only_ids = true;
	if (!exec_i64(x, ++*i, error, &c->seen_ms) || !exec_i64(x, ++*i, error, &c->active_ms))
		return false;
	if (c->seen_ms >= 0 && c->active_ms >= STREAM_NEVER_ACTIVE)
		return true;
	return refuse(x, error);
}

/* The option at argument *i, which moves to its last argument. */
static bool read_claim_option(struct exec *x, uint32_t *i, struct claim *c)
{
	const struct arg *a = &x->argv[*i];
	bool has_more = *i + 1 < x->argc;
	if (exec_arg_is(a, "force")) {
		c->is_forced = true;
	} else if (exec_arg_is(a, "justid")) {
		c->only_ids = true;
	} else if (has_more && exec_arg_is(a, "idle")) {
		int64_t idle;
		if (!exec_i64(x, ++*i, "ERR Invalid IDLE option argument for XCLAIM", &idle))
			return false;
		if (__builtin_sub_overflow((int64_t)x->sh->now_ms, idle, &c->delivery_ms))
			c->delivery_ms = -1;
	} else if (has_more && exec_arg_is(a, "time")) {
		return exec_i64(x, ++*i, "ERR Invalid TIME option argument for XCLAIM",
				&c->delivery_ms);
	} else if (has_more && exec_arg_is(a, "retrycount")) {
		return exec_i64(x, ++*i, "ERR Invalid RETRYCOUNT option argument for XCLAIM",
				&c->retry_count);
	} else if (has_more && exec_arg_is(a, "lastid")) {
		return exec_stream_id(x, ++*i, false, &c->last);
	} else if (*i + 2 < x->argc && exec_arg_is(a, "restore")) {
		return read_restore(x, i, c);
	} else {
		exec_errorf(x, "ERR Unrecognized XCLAIM option '%.*s'", ARG_TEXT(a));
		return false;
	}
	return true;
}

/* The options behind the ids; *ret_end is behind the last id. */
static bool read_claim(struct exec *x, struct claim *c, uint32_t *ret_end)
{
	struct stream_id id;
	uint32_t i = 5;
	if (!read_min_idle(x, "ERR Invalid min-idle-time argument for XCLAIM", c))
		return false;
	while (i < x->argc && stream_arg_id(&x->argv[i], 0, NULL, &id))
		i++;
	*ret_end = i;
	for (; i < x->argc; i++)
		if (!read_claim_option(x, &i, c))
			return false;
	if (c->delivery_ms < 0 || (c->delivery_ms > (int64_t)x->sh->now_ms && !c->is_restore))
		c->delivery_ms = (int64_t)x->sh->now_ms;
	return true;
}

static bool claim_one(struct exec *x, struct claim *c, struct stream_id id)
{
	struct stream_entry entry;
	const struct stream_pending *p = stream_pending_find(c->group, id);
	if (c->is_restore) {
		entry = (struct stream_entry){ .id = id };
	} else if (!stream_find(c->ed.stream, id, &entry)) {
		(void)mut_pending_remove(&c->ed, c->group, id);
		return true;
	}
	if (!p && !c->is_forced)
		return true;
	if (p && !is_idle_for(x, p, c->min_idle_ms))
		return true;
	return take(x, c, &entry, p);
}

void run_xclaim(struct exec *x)
{
	struct claim c = { .delivery_ms = -1, .retry_count = -1 };
	struct key k;
	struct entry *e;
	uint32_t ids_end;
	c.group = find_group(x, &k, &e);
	if (!c.group || !read_claim(x, &c, &ids_end))
		return;
	begin(x, &c, &k, e);
	if (stream_id_compare(c.last, c.group->last) > 0)
		mut_group_advance(&c.ed, c.group, c.last, c.group->entries_read);
	size_t at = x->reply->len;
	for (uint32_t i = 5; i < ids_end; i++) {
		struct stream_id id;
		if (stream_arg_id(&x->argv[i], 0, NULL, &id) && !claim_one(x, &c, id))
			return;
	}
	resp_insert_head(x->reply, at, x->resp, '*', c.claimed);
	end(x, &c);
}

/* ---- XAUTOCLAIM ---- */

enum { ATTEMPTS_PER_ENTRY = 10, CLAIM_COUNT_DEFAULT = 100 };

struct auto_claim {
	struct claim claim;
	struct stream_id from;
	int64_t count;
	struct buf deleted; /* struct stream_id */
};

static bool read_auto_claim(struct exec *x, struct auto_claim *a)
{
	const int64_t max = INT64_MAX / (int64_t)sizeof(struct stream_id);
	if (!read_min_idle(x, "ERR Invalid min-idle-time argument for XAUTOCLAIM", &a->claim) ||
	    !exec_stream_bound(x, 5, false, &a->from))
		return false;
	for (uint32_t i = 6; i < x->argc; i++) {
		if (exec_arg_is(&x->argv[i], "count") && i + 1 < x->argc) {
			if (!exec_i64_within(x, ++i, 1, max, "ERR COUNT must be > 0", &a->count))
				return false;
		} else if (exec_arg_is(&x->argv[i], "justid")) {
			a->claim.only_ids = true;
		} else {
			return refuse(x, ERR_SYNTAX);
		}
	}
	return true;
}

/* Its entry is gone from the stream: it is pending no more, and the client is told. */
static void forget(struct auto_claim *a, struct stream_id id)
{
	(void)mut_pending_remove(&a->claim.ed, a->claim.group, id);
	buf_append(&a->deleted, &id, sizeof(id));
}

/* Looks at pending entries from a->from on, which moves behind the last one that was looked at. */
static bool claim_range(struct exec *x, struct auto_claim *a)
{
	struct claim *c = &a->claim;
	int64_t left = a->count;
	int64_t attempts =
		left > INT64_MAX / ATTEMPTS_PER_ENTRY ? INT64_MAX : left * ATTEMPTS_PER_ENTRY;
	struct otree_pos pos = otree_lower(&c->group->pending, &stream_item_type, &a->from);
	for (; attempts > 0 && left > 0 && !otree_is_end(pos) && !tx_is_full(x->sh); attempts--) {
		const struct stream_item *item = otree_item(&stream_item_type, pos);
		const struct stream_pending *p = item->ptr;
		struct stream_id id = item->id;
		struct stream_entry entry;
		if (!stream_find(c->ed.stream, id, &entry)) {
			forget(a, id);
			pos = otree_lower(&c->group->pending, &stream_item_type, &id);
			left--;
			continue;
		}
		pos = otree_next(pos);
		if (!is_idle_for(x, p, c->min_idle_ms))
			continue;
		if (!take(x, c, &entry, p))
			return false;
		left--;
	}
	a->from = STREAM_ID_MIN;
	if (!otree_is_end(pos))
		a->from = ((struct stream_item *)otree_item(&stream_item_type, pos))->id;
	return true;
}

/* [where to go on, what was claimed, what is gone] */
static void reply_auto_claim(struct exec *x, const struct auto_claim *a, size_t at)
{
	const struct stream_id *deleted = (const void *)a->deleted.data;
	const size_t deleted_count = a->deleted.len / sizeof(*deleted);
	struct buf entries = { 0 };

	buf_append(&entries, x->reply->data + at, x->reply->len - at);
	x->reply->len = at;
	resp_write_array_head(x->reply, 3);
	reply_stream_id(x, a->from);
	resp_write_array_head(x->reply, a->claim.claimed);
	buf_append(x->reply, entries.data, entries.len);
	resp_write_array_head(x->reply, deleted_count);
	for (size_t i = 0; i < deleted_count; i++)
		reply_stream_id(x, deleted[i]);
	buf_free(&entries);
}

void run_xautoclaim(struct exec *x)
{
	struct auto_claim a = { .claim = { .retry_count = -1 }, .count = CLAIM_COUNT_DEFAULT };
	struct key k;
	struct entry *e;
	if (!read_auto_claim(x, &a))
		return;
	a.claim.delivery_ms = (int64_t)x->sh->now_ms;
	a.claim.group = find_group(x, &k, &e);
	if (!a.claim.group)
		return;
	size_t at = x->reply->len;
	begin(x, &a.claim, &k, e);
	if (claim_range(x, &a)) {
		reply_auto_claim(x, &a, at);
		end(x, &a.claim);
	}
	buf_free(&a.deleted);
}

/* ---- XNACK ---- */

enum release_mode { RELEASE_SILENT, RELEASE_FAIL, RELEASE_FATAL, RELEASE_MODES };

struct release {
	enum release_mode mode;
	uint32_t first, end; /* arguments that are ids */
	int64_t retry_count; /* -1: by the mode */
	bool is_forced;
};

/* The option at argument *i, which moves to its last argument. */
static void read_release_option(struct exec *x, uint32_t *i, struct release *r)
{
	const struct arg *a = &x->argv[*i];
	const bool has_more = *i + 1 < x->argc;
	int64_t count;
	if (exec_arg_is(a, "force")) {
		r->is_forced = true;
	} else if (has_more && exec_arg_is(a, "retrycount")) {
		(void)read_at_least(x, ++*i, 0, "ERR Invalid RETRYCOUNT value, must be >= 0",
				    &r->retry_count);
	} else if (!has_more || !exec_arg_is(a, "ids")) {
		exec_errorf(x, "ERR Unrecognized XNACK option '%.*s'", ARG_TEXT(a));
	} else if (exec_i64_within(x, ++*i, 1, INT32_MAX, "ERR numids must be a positive integer",
				   &count)) {
		if (count > x->argc - *i - 1)
			exec_error(x, "ERR number of IDs doesn't match numids");
		r->first = *i + 1;
		*i += (uint32_t)count;
		r->end = *i + 1;
	}
}

static bool read_release(struct exec *x, struct release *r)
{
	static const char *const modes[RELEASE_MODES] = { "silent", "fail", "fatal" };
	while (r->mode < RELEASE_MODES && !exec_arg_is(&x->argv[3], modes[r->mode]))
		r->mode++;
	if (r->mode == RELEASE_MODES)
		exec_error(x, "ERR mode must be SILENT, FAIL, or FATAL");
	for (uint32_t i = 4; i < x->argc && !x->is_error; i++)
		read_release_option(x, &i, r);
	if (!x->is_error && r->first == 0)
		exec_error(x, "ERR syntax error, expected IDS keyword");
	return !x->is_error && exec_stream_ids(x, r->first, r->end);
}

static bool release_one(const struct release *r, struct stream_edit *ed, struct stream_group *g,
			struct stream_id id)
{
	const struct stream_pending *p = stream_pending_find(g, id);
	if (!p && !(r->is_forced && stream_has_entry(ed->stream, id)))
		return false;
	uint64_t count = p ? p->count : 0;
	if (r->retry_count >= 0)
		count = (uint64_t)r->retry_count;
	else if (r->mode == RELEASE_FATAL)
		count = INT64_MAX;
	else if (r->mode == RELEASE_SILENT && count > 0)
		count--;
	struct stream_consumer *nobody = stream_consumer_find(g, STREAM_RELEASED);
	if (!nobody)
		nobody = mut_consumer_set(ed, g, STREAM_RELEASED, (int64_t)ed->sh->now_ms,
					  STREAM_NEVER_ACTIVE);
	mut_pending_set(ed, g, nobody, id, 0, count);
	return true;
}

void run_xnack(struct exec *x)
{
	struct release r = { .retry_count = -1 };
	struct stream_edit ed;
	struct stream_id id;
	struct key k;
	struct entry *e;
	int64_t released = 0;
	struct stream_group *g = find_group(x, &k, &e);
	if (!g || !read_release(x, &r))
		return;
	mut_stream_open(&ed, x->sh, x->db, &k, e);
	for (uint32_t i = r.first; i < r.end; i++)
		released += stream_arg_id(&x->argv[i], 0, NULL, &id) && release_one(&r, &ed, g, id);
	resp_write_int(x->reply, released);
}
