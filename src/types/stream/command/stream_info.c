/* XINFO: what a stream, its groups and its consumers look like.
 *
 * Redis 8's fields appear only once their feature is used, because clients written for 7.4 reject
 * fields that they do not know. */
#include "bulkhead/resp/writer.h"
#include "exec/exec.h"
#include "types/stream/command/stream_args.h"

enum { FULL_COUNT_DEFAULT = 10, GROUP_REPLY_BYTES = 512, CONSUMER_REPLY_BYTES = 256 };

static void name_field(struct exec *x, const char *name)
{
	resp_write_bulk_str(x->reply, name);
}

static void int_field(struct exec *x, const char *name, uint64_t v)
{
	name_field(x, name);
	resp_write_int(x->reply, (int64_t)v);
}

static void id_field(struct exec *x, const char *name, struct stream_id id)
{
	name_field(x, name);
	reply_stream_id(x, id);
}

/* The stream at argument 2; answers an error if there is none. */
static const struct stream *subject(struct exec *x)
{
	struct key k;
	exec_key(x, 2, &k);
	struct entry *e = exec_lookup(x, &k);
	if (!e)
		exec_error(x, ERR_NO_KEY);
	else if (exec_is_type(x, e, TYPE_STREAM))
		return stream_of(e);
	return NULL;
}

/* ---- what a group has read ---- */

/* Nothing has been removed since the group's place, so all that is left is still to be read. */
static bool is_all_unread(const struct stream *s, struct stream_id first, struct stream_id last)
{
	return s->length == 0 ||
	       (stream_id_compare(last, first) < 0 && stream_id_compare(s->max_deleted, first) < 0);
}

/* How many entries the group has not read; nil if that cannot be told. */
static void lag_field(struct exec *x, const struct stream *s, const struct stream_group *g)
{
	int64_t read = g->entries_read, added = (int64_t)s->added;
	struct stream_id first = stream_first_id(s);
	name_field(x, "lag");
	if (is_all_unread(s, first, g->last))
		read = added - (int64_t)s->length;
	else if (read == STREAM_READ_UNKNOWN || stream_has_gap(s, first, g->last))
		read = stream_entries_up_to(s, first, g->last);
	if (read == STREAM_READ_UNKNOWN)
		resp_write_nil(x->reply, x->resp);
	else
		resp_write_int(x->reply, read < added ? added - read : 0);
}

static void read_fields(struct exec *x, const struct stream *s, const struct stream_group *g)
{
	id_field(x, "last-delivered-id", g->last);
	name_field(x, "entries-read");
	if (g->entries_read == STREAM_READ_UNKNOWN)
		resp_write_nil(x->reply, x->resp);
	else
		resp_write_int(x->reply, g->entries_read);
	lag_field(x, s, g);
}

/* ---- XINFO GROUPS, CONSUMERS ---- */

/* Without the one that holds released entries. */
static uint64_t consumer_count(const struct stream_group *g)
{
	return g->consumers.count - (stream_consumer_find(g, STREAM_RELEASED) != NULL);
}

void run_xinfo_groups(struct exec *x)
{
	const struct stream *s = subject(x);
	if (!s)
		return;
	const struct stream_group *g;
	resp_write_array_head(x->reply, s->groups.count);
	STREAM_EACH_GROUP (g, s) {
		if (!exec_may_reply(x, g->name_len + GROUP_REPLY_BYTES))
			return;
		resp_write_map_head(x->reply, x->resp, 6);
		name_field(x, "name");
		resp_write_bulk(x->reply, g->name, g->name_len);
		int_field(x, "consumers", consumer_count(g));
		int_field(x, "pending", g->pending.count);
		read_fields(x, s, g);
	}
}

static int64_t since(const struct exec *x, int64_t then_ms)
{
	int64_t ms = (int64_t)x->sh->now_ms - then_ms;
	return ms < 0 ? 0 : ms;
}

static void reply_consumer(struct exec *x, const struct stream_consumer *c)
{
	resp_write_map_head(x->reply, x->resp, 4);
	name_field(x, "name");
	resp_write_bulk(x->reply, c->name, c->name_len);
	int_field(x, "pending", c->pending.count);
	int_field(x, "idle", (uint64_t)since(x, c->seen_ms));
	int_field(x, "inactive",
		  (uint64_t)(c->active_ms == STREAM_NEVER_ACTIVE ? -1 : since(x, c->active_ms)));
}

void run_xinfo_consumers(struct exec *x)
{
	const struct stream *s = subject(x);
	if (!s)
		return;
	const struct stream_group *g = stream_group_find(s, stream_arg_name(&x->argv[3]));
	if (!g) {
		exec_errorf(x, "NOGROUP No such consumer group '%.*s' for key name '%.*s'",
			    ARG_TEXT(&x->argv[3]), ARG_TEXT(&x->argv[2]));
		return;
	}
	resp_write_array_head(x->reply, consumer_count(g));
	OTREE_EACH (pos, &g->consumers) {
		const struct stream_consumer *c = stream_consumer_at(pos);
		if (stream_consumer_is_released(c))
			continue;
		if (!exec_may_reply(x, c->name_len + CONSUMER_REPLY_BYTES))
			return;
		reply_consumer(x, c);
	}
}

/* ---- XINFO STREAM ---- */

/* Pending entries of a group, or of one of its consumers; at most `count` unless that is 0. */
static bool reply_pending(struct exec *x, const struct otree *pending, uint64_t count,
			  bool with_consumer)
{
	size_t at = x->reply->len;
	uint64_t n = 0;
	for (struct otree_pos pos = otree_first(pending);
	     !otree_is_end(pos) && (count == 0 || n < count); pos = otree_next(pos), n++) {
		const struct stream_item *item = otree_item(&stream_item_type, pos);
		const struct stream_pending *p = item->ptr;
		const struct stream_consumer *c = p->consumer;
		if (!exec_may_reply(x, c->name_len + CONSUMER_REPLY_BYTES))
			return false;
		resp_write_array_head(x->reply, with_consumer ? 4 : 3);
		reply_stream_id(x, item->id);
		if (with_consumer)
			resp_write_bulk(x->reply, c->name,
					stream_consumer_is_released(c) ? 0 : c->name_len);
		resp_write_int(x->reply, (int64_t)p->time_ms);
		resp_write_int(x->reply, (int64_t)p->count);
	}
	resp_insert_head(x->reply, at, x->resp, '*', n);
	return true;
}

static bool reply_full_consumer(struct exec *x, const struct stream_consumer *c, uint64_t count)
{
	if (!exec_may_reply(x, c->name_len + CONSUMER_REPLY_BYTES))
		return false;
	resp_write_map_head(x->reply, x->resp, 5);
	name_field(x, "name");
	resp_write_bulk(x->reply, c->name, c->name_len);
	int_field(x, "seen-time", (uint64_t)c->seen_ms);
	int_field(x, "active-time", (uint64_t)c->active_ms);
	int_field(x, "pel-count", c->pending.count);
	name_field(x, "pending");
	return reply_pending(x, &c->pending, count, false);
}

static bool reply_full_group(struct exec *x, const struct stream *s, const struct stream_group *g,
			     uint64_t count)
{
	if (!exec_may_reply(x, g->name_len + GROUP_REPLY_BYTES))
		return false;
	const struct stream_consumer *nobody = stream_consumer_find(g, STREAM_RELEASED);
	const uint64_t released = nobody ? nobody->pending.count : 0;
	resp_write_map_head(x->reply, x->resp, released > 0 ? 8 : 7);
	name_field(x, "name");
	resp_write_bulk(x->reply, g->name, g->name_len);
	read_fields(x, s, g);
	int_field(x, "pel-count", g->pending.count);
	if (released > 0)
		int_field(x, "nacked-count", released);
	name_field(x, "pending");
	if (!reply_pending(x, &g->pending, count, true))
		return false;
	name_field(x, "consumers");
	resp_write_array_head(x->reply, consumer_count(g));
	OTREE_EACH (pos, &g->consumers) {
		if (stream_consumer_at(pos) != nobody &&
		    !reply_full_consumer(x, stream_consumer_at(pos), count))
			return false;
	}
	return true;
}

static void reply_full(struct exec *x, const struct stream *s, uint64_t count)
{
	name_field(x, "entries");
	if (!reply_stream_range(x, s, STREAM_ID_MIN, STREAM_ID_MAX, count, false))
		return;
	name_field(x, "groups");
	resp_write_array_head(x->reply, s->groups.count);
	OTREE_EACH (pos, &s->groups) {
		if (!reply_full_group(x, s, stream_group_at(pos), count))
			return;
	}
}

/* The first or the last entry. */
static bool reply_edge(struct exec *x, const struct stream *s, bool is_last)
{
	struct stream_walk w;
	struct stream_entry e;
	name_field(x, is_last ? "last-entry" : "first-entry");
	stream_walk_init(&w, s, STREAM_ID_MIN, STREAM_ID_MAX, is_last);
	if (stream_walk_next(&w, &e))
		return reply_stream_entry(x, &e);
	resp_write_nil(x->reply, x->resp);
	return true;
}

/* FULL [COUNT n]; *ret is -1 without FULL. */
static bool read_full(struct exec *x, int64_t *ret)
{
	*ret = -1;
	if (x->argc == 3)
		return true;
	if ((x->argc != 4 && x->argc != 6) || !exec_arg_is(&x->argv[3], "full") ||
	    (x->argc == 6 && !exec_arg_is(&x->argv[4], "count"))) {
		exec_error_subcommand(x, "XINFO");
		return false;
	}
	*ret = FULL_COUNT_DEFAULT;
	if (x->argc == 6 && !exec_i64(x, 5, NULL, ret))
		return false;
	if (*ret < 0)
		*ret = FULL_COUNT_DEFAULT;
	return true;
}

enum { IDMP_FIELDS = 6 };

static void idmp_fields(struct exec *x, const struct stream *s)
{
	uint64_t producers = 0, records = 0;
	struct stream_name previous = { 0 };
	for (uint64_t i = 0; i < stream_idmp_count(s); i++) {
		const struct stream_idmp_record r = stream_idmp_at(s, IDMP_BY_NAME, i);
		if (stream_idmp_has_expired(x->sh, s, r.id))
			continue;
		producers += stream_name_compare(previous, r.producer) != 0;
		previous = r.producer;
		records++;
	}
	int_field(x, "idmp-duration", s->idmp->facts.duration_s);
	int_field(x, "idmp-maxsize", s->idmp->facts.max_size);
	int_field(x, "pids-tracked", producers);
	int_field(x, "iids-tracked", records);
	int_field(x, "iids-added", s->idmp->facts.added);
	int_field(x, "iids-duplicates", s->idmp->facts.duplicates);
}

void run_xinfo_stream(struct exec *x)
{
	int64_t count;
	const struct stream *s = subject(x);
	if (!s || !read_full(x, &count))
		return;
	bool is_full = count >= 0;
	resp_write_map_head(x->reply, x->resp, (is_full ? 9u : 10u) + (s->idmp ? IDMP_FIELDS : 0));
	int_field(x, "length", s->length);
	/* Of the tree that finds the nodes; Redis has another one. */
	int_field(x, "radix-tree-keys", s->nodes.count);
	int_field(x, "radix-tree-nodes", otree_blocks(&s->nodes) + 1);
	id_field(x, "last-generated-id", s->last);
	id_field(x, "max-deleted-entry-id", s->max_deleted);
	int_field(x, "entries-added", s->added);
	id_field(x, "recorded-first-entry-id", stream_first_id(s));
	if (s->idmp)
		idmp_fields(x, s);
	if (is_full) {
		reply_full(x, s, (uint64_t)count);
		return;
	}
	int_field(x, "groups", s->groups.count);
	if (reply_edge(x, s, false))
		(void)reply_edge(x, s, true);
}
