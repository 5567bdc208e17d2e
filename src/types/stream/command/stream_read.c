/* Commands that read a stream: XLEN, XRANGE, XREVRANGE, XREAD, XREADGROUP.
 *
 * XREAD and XREADGROUP find their streams and judge every argument first. With BLOCK they wait if
 * no stream has anything: for entries behind the ids that they were given, "$" being the last one
 * at that time. */
#include <stdio.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/command/may_pop.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/tx.h"
#include "exec/exec.h"
#include "types/stream/command/stream_args.h"

void run_xlen(struct exec *x)
{
	struct entry *e;
	if (lookup_read(x, 1, TYPE_STREAM, &e))
		resp_write_int(x->reply, e ? (int64_t)stream_of(e)->length : 0);
}

static void range(struct exec *x, bool is_backward)
{
	struct entry *e;
	struct stream_id low, high;
	int64_t count = -1;
	if (!exec_stream_bound(x, is_backward ? 3 : 2, false, &low) ||
	    !exec_stream_bound(x, is_backward ? 2 : 3, true, &high) ||
	    !exec_stream_count(x, 4, &count))
		return;
	if (!lookup_read(x, 1, TYPE_STREAM, &e))
		return;
	if (!e)
		resp_write_array_head(x->reply, 0);
	else if (count == 0)
		resp_write_nil_array(x->reply, x->resp);
	else
		(void)reply_stream_range(x, stream_of(e), low, high,
					 count > 0 ? (uint64_t)count : 0, is_backward);
}

void run_xrange(struct exec *x)
{
	range(x, false);
}

void run_xrevrange(struct exec *x)
{
	range(x, true);
}

/* ---- XREAD, XREADGROUP: arguments ---- */

enum {
	SOURCES_ON_STACK = 4,
	/* Entries that may become pending without asking for memory, and most of one command. */
	PENDING_UNASKED = 64,
	PENDING_MAX = 1 << 18,
};

/* One of the streams. */
struct source {
	struct key key;
	struct entry *entry;
	const struct arg *id;
	struct stream_id after;
	bool is_new;     /* the id ">" */
	bool is_assumed; /* another shard's, in which the proxy has found nothing */
};

struct reading {
	struct source few[SOURCES_ON_STACK];
	struct source *sources;
	uint32_t count, first_arg; /* of streams; the first one's key */
	int64_t limit;             /* entries of each stream; 0: no limit */
	uint32_t group_arg;        /* 0: none */
	bool is_group, no_ack, blocks;
	uint32_t claim_arg; /* 0: no CLAIM */
	int64_t claim_idle_ms;
	uint64_t timeout_ms; /* if it blocks; 0: none */
};

static bool refuse_option(struct exec *x, const char *name)
{
	exec_errorf(x,
		    "ERR The %s option is only supported by XREADGROUP. You called XREAD instead.",
		    name);
	return false;
}

/* The option at argument *i, which moves to its last argument. */
static bool read_option(struct exec *x, uint32_t *i, struct reading *r)
{
	const struct arg *a = &x->argv[*i];
	uint32_t more = x->argc - *i - 1;
	if (more >= 1 && exec_arg_is(a, "block")) {
		r->blocks = true;
		return exec_timeout_ms(x, ++*i, &r->timeout_ms);
	}
	if (more >= 1 && exec_arg_is(a, "count")) {
		if (!exec_i64(x, ++*i, NULL, &r->limit))
			return false;
		if (r->limit < 0)
			r->limit = 0;
		return true;
	}
	if (more >= 1 && exec_arg_is(a, "claim")) {
		if (!r->is_group)
			return refuse_option(x, "CLAIM");
		r->claim_arg = ++*i;
		if (exec_i64(x, *i, "ERR min-idle-time is not an integer or out of range",
			     &r->claim_idle_ms) &&
		    r->claim_idle_ms < 0)
			exec_error(x, "ERR min-idle-time must be a positive integer");
		return !x->is_error;
	}
	if (more >= 2 && exec_arg_is(a, "group")) {
		if (!r->is_group)
			return refuse_option(x, "GROUP");
		r->group_arg = *i + 1;
		*i += 2;
		return true;
	}
	if (exec_arg_is(a, "noack")) {
		if (!r->is_group)
			return refuse_option(x, "NOACK");
		r->no_ack = true;
		return true;
	}
	return refuse(x, ERR_SYNTAX);
}

static bool read_options(struct exec *x, struct reading *r)
{
	for (uint32_t i = 1; i < x->argc; i++) {
		uint32_t more = x->argc - i - 1;
		if (more >= 1 && exec_arg_is(&x->argv[i], "streams")) {
			if (more % 2 != 0) {
				exec_errorf(x,
					    "ERR Unbalanced '%s' list of streams: for each "
					    "stream key an ID or '%c' must be specified.",
					    x->cmd->name, r->is_group ? '>' : '$');
				return false;
			}
			r->first_arg = i + 1;
			r->count = more / 2;
			break;
		}
		if (!read_option(x, &i, r))
			return false;
	}
	if (r->count == 0)
		return refuse(x, ERR_SYNTAX);
	if (r->is_group && r->group_arg == 0)
		return refuse(x, "ERR Missing GROUP option for XREADGROUP");
	return true;
}

/* ---- the streams and what is wanted of them ---- */

static bool refuse_sign(struct exec *x, char c)
{
	exec_errorf(x,
		    "ERR The %c ID is meaningless in the context of XREADGROUP: you want to read "
		    "the history of this consumer by specifying a proper ID, or use the > ID to "
		    "get new messages. The %c ID would just return an empty result set.",
		    c, c);
	return false;
}

/* The id from which on the stream is read: argument i. */
static bool read_after(struct exec *x, uint32_t i, const struct reading *r, struct source *src)
{
	const struct arg *a = &x->argv[i];
	src->id = a;
	const struct stream *s = src->entry ? stream_of(src->entry) : NULL;
	if (stream_arg_is_sign(a, '$') || stream_arg_is_sign(a, '+')) {
		if (r->is_group)
			return refuse_sign(x, (char)a->ptr[0]);
		src->after = s ? s->last : STREAM_ID_MIN;
		/* "+" is the last entry there is. */
		if (stream_arg_is_sign(a, '+') && s && s->length > 0) {
			src->after = stream_last_id(s);
			(void)stream_id_decrement(&src->after);
		}
		return true;
	}
	if (stream_arg_is_sign(a, '>')) {
		if (!r->is_group)
			exec_error(x, "ERR The > ID can be specified only when calling XREADGROUP "
				      "using the GROUP <group> <consumer> option.");
		src->is_new = true;
		return r->is_group;
	}
	return exec_stream_id(x, i, false, &src->after);
}

static struct stream_group *group_of(struct exec *x, const struct reading *r,
				     const struct source *src)
{
	if (!src->entry)
		return NULL;
	return stream_group_find(stream_of(src->entry), stream_arg_name(&x->argv[r->group_arg]));
}

static bool find_source(struct exec *x, const struct reading *r, uint32_t i, struct source *src)
{
	*src = (struct source){ 0 };
	exec_key(x, r->first_arg + i, &src->key);
	src->is_assumed = x->assumed_end != 0 && !exec_is_own(x, &src->key);
	if (src->is_assumed) {
		src->id = &x->argv[r->first_arg + r->count + i];
		return true;
	}
	src->entry = exec_lookup(x, &src->key);
	/* Of what it has waited for, something else may be there by now: it is not asked for. */
	if (x->woken_key != 0 && !r->is_group && src->entry &&
	    entry_type(src->entry) != TYPE_STREAM)
		src->entry = NULL;
	if (!exec_is_type(x, src->entry, TYPE_STREAM))
		return false;
	if (r->is_group && !group_of(x, r, src)) {
		exec_errorf(x, ERR_NO_GROUP " in XREADGROUP with GROUP option",
			    ARG_TEXT(&x->argv[r->first_arg + i]), ARG_TEXT(&x->argv[r->group_arg]));
		return false;
	}
	return read_after(x, r->first_arg + r->count + i, r, src);
}

/* ---- delivering to a consumer ---- */

struct delivery {
	struct stream_edit ed;
	struct stream_group *group;
	struct stream_consumer *consumer;
	struct stream_id first; /* of the stream */
	struct stream_id last;  /* of the group, afterwards */
	int64_t entries_read;
	uint64_t count, claimed; /* new entries; those that were pending */
};

/* How far the group has read when it gets the entry. Counted on from what is known, if that was
 * about an entry that is still there, and none after it was deleted. */
static void count_read(struct delivery *d, const struct stream *s, struct stream_id id)
{
	if (d->entries_read != STREAM_READ_UNKNOWN && stream_id_compare(d->last, d->first) >= 0 &&
	    !stream_has_gap(s, d->first, d->last))
		d->entries_read++;
	else if (s->added > 0)
		d->entries_read = stream_entries_up_to(s, d->first, id);
	d->last = id;
}

static bool was_delivered(const struct delivery *d, struct stream_id id)
{
	struct shard *sh = d->ed.sh;
	return replicated_records_merges(sh) &&
	       sh->recording.recorder->was_delivered(sh, d->ed.db, d->ed.key, d->group->name,
						     d->group->name_len, id);
}

/* Finds the first delivery from *at on whose entry still exists. The group is indexed. */
static bool next_claimable(const struct stream *s, const struct stream_group *g,
			   struct stream_delivery *at, struct stream_entry *ret)
{
	for (struct otree_pos pos = otree_lower(&g->deliveries, &stream_delivery_type, at);
	     !otree_is_end(pos); pos = otree_next(pos)) {
		*at = *(const struct stream_delivery *)otree_item(&stream_delivery_type, pos);
		if (stream_find(s, at->id, ret))
			return true;
	}
	return false;
}

static uint64_t due_ms(const struct stream_delivery *d, int64_t idle_ms)
{
	return d->time == 0 ? 1 : d->time - 1 + (uint64_t)idle_ms;
}

uint64_t stream_claim_due_ms(struct exec *x, const struct key *k, const struct stream *s,
			     struct stream_group *g, int64_t idle_ms)
{
	struct stream_delivery first = { 0 };
	struct stream_entry unused;
	stream_group_index(x->sh, k->partition, g);
	if (!next_claimable(s, g, &first, &unused))
		return UINT64_MAX;
	return due_ms(&first, idle_ms) > 0 ? due_ms(&first, idle_ms) : 1;
}

static bool wants_more(const struct exec *x, const struct reading *r, const struct delivery *d)
{
	const uint64_t n = d->claimed + d->count;
	return (r->limit == 0 || n < (uint64_t)r->limit) && n < PENDING_MAX && !tx_is_full(x->sh);
}

/* Released entries, then those that have been idle longest. */
static bool deliver_idle(struct exec *x, const struct reading *r, struct delivery *d)
{
	const uint64_t now_ms = x->sh->now_ms, last_order = d->group->last_order;
	struct stream_delivery at = { 0 };
	struct stream_entry e;
	while (wants_more(x, r, d) && next_claimable(d->ed.stream, d->group, &at, &e) &&
	       due_ms(&at, r->claim_idle_ms) <= now_ms && at.order <= last_order) {
		const struct stream_pending *p = stream_pending_find(d->group, at.id);
		if (!reply_stream_claimed(x, &e, now_ms - p->time_ms, p->count))
			return false;
		mut_pending_set(&d->ed, d->group, d->consumer, at.id, now_ms,
				stream_count_delivery(p->count));
		d->claimed++;
	}
	return true;
}

/* New entries, behind those that CLAIM takes. What they make pending is bounded by what one
 * transaction can remember; a client gets the rest with its next command. */
static bool deliver_new(struct exec *x, const struct reading *r, struct delivery *d)
{
	const struct stream *s = d->ed.stream;
	struct stream_walk w;
	struct stream_entry e;
	size_t at = x->reply->len;
	if (r->claim_arg && !deliver_idle(x, r, d))
		return false;
	stream_walk_init(&w, s, d->last, STREAM_ID_MAX, false);
	while (wants_more(x, r, d) && stream_walk_next(&w, &e)) {
		struct stream_id id = e.id;
		if (stream_id_compare(id, d->last) <= 0)
			continue;
		if (was_delivered(d, id)) {
			count_read(d, s, id);
			continue;
		}
		if (!(r->claim_arg ? reply_stream_claimed(x, &e, 0, 0) : reply_stream_entry(x, &e)))
			return false;
		count_read(d, s, id);
		if (!r->no_ack)
			mut_pending_set(&d->ed, d->group, d->consumer, id, x->sh->now_ms, 1);
		d->count++;
	}
	resp_insert_head(x->reply, at, x->resp, '*', d->claimed + d->count);
	return true;
}

/* What the consumer has got and not acknowledged. */
static bool deliver_again(struct exec *x, const struct reading *r, struct delivery *d,
			  struct stream_id after)
{
	size_t at = x->reply->len;
	uint64_t n = 0;
	struct otree_pos pos = { 0 };
	if (stream_id_increment(&after))
		pos = otree_lower(&d->consumer->pending, &stream_item_type, &after);
	for (;
	     !otree_is_end(pos) && (r->limit == 0 || n < (uint64_t)r->limit) && !tx_is_full(x->sh);
	     pos = otree_next(pos), n++) {
		const struct stream_item *item = otree_item(&stream_item_type, pos);
		const struct stream_pending *p = item->ptr;
		struct stream_entry e;
		if (stream_find(d->ed.stream, item->id, &e)) {
			if (!reply_stream_entry(x, &e))
				return false;
			mut_pending_set(&d->ed, d->group, d->consumer, item->id, x->sh->now_ms,
					stream_count_delivery(p->count));
		} else {
			resp_write_array_head(x->reply, 2);
			reply_stream_id(x, item->id);
			resp_write_nil_array(x->reply, x->resp);
		}
	}
	resp_insert_head(x->reply, at, x->resp, '*', n);
	return true;
}

static void reply_source_head(struct exec *x, const struct source *src)
{
	if (x->resp == 2)
		resp_write_array_head(x->reply, 2);
	resp_write_bulk(x->reply, src->key.ptr, src->key.len);
}

/* Is there memory for what will be pending? If not, the command is undone. */
static bool may_deliver(struct exec *x, const struct reading *r, const struct stream *s)
{
	uint64_t n = s->length;
	if (r->limit > 0 && n > (uint64_t)r->limit)
		n = (uint64_t)r->limit;
	if (n > PENDING_MAX)
		n = PENDING_MAX;
	return r->no_ack || n <= PENDING_UNASKED || exec_may_store(x, 0, n);
}

/* Answers the group's part of one stream; *ret_served: something was written. False: the command
 * is undone. */
static bool serve_group(struct exec *x, const struct reading *r, const struct source *src,
			bool *ret_served)
{
	const struct stream_name name = stream_arg_name(&x->argv[r->group_arg + 1]);
	int64_t now = (int64_t)x->sh->now_ms;
	struct delivery d = { .group = group_of(x, r, src) };
	mut_stream_open(&d.ed, x->sh, x->db, &src->key, src->entry);
	d.first = stream_first_id(d.ed.stream);
	d.last = d.group->last;
	d.entries_read = d.group->entries_read;
	d.consumer = stream_consumer_find(d.group, name);
	if (!d.consumer) {
		d.consumer = mut_consumer_set(&d.ed, d.group, name, now, STREAM_NEVER_ACTIVE);
		exec_notify(x, &src->key, NOTIFY_STREAM, "xgroup-createconsumer");
	}
	*ret_served = !src->is_new || (d.ed.stream->length > 0 &&
				       stream_id_compare(stream_last_id(d.ed.stream), d.last) > 0);
	if (r->claim_arg && src->is_new) {
		if (d.group->deliveries.count == 0 && d.group->pending.count > PENDING_UNASKED &&
		    !exec_may_store(x, 0, d.group->pending.count))
			return false;
		*ret_served |= stream_claim_due_ms(x, &src->key, d.ed.stream, d.group,
						   r->claim_idle_ms) <= x->sh->now_ms;
	}
	if (*ret_served) {
		if (src->is_new && !may_deliver(x, r, d.ed.stream))
			return false;
		reply_source_head(x, src);
		if (!(src->is_new ? deliver_new(x, r, &d) : deliver_again(x, r, &d, src->after))) {
			exec_abort(x, ERR_OOM_NODE);
			return false;
		}
	}
	if (d.count > 0)
		mut_group_advance(&d.ed, d.group, d.last, d.entries_read);
	bool is_active = d.claimed > 0 || (d.count > 0 && !r->no_ack);
	if (is_active || d.consumer->seen_ms != now)
		(void)mut_consumer_set(&d.ed, d.group, name, now,
				       is_active ? now : d.consumer->active_ms);
	return true;
}

/* The same by the shard of the stream, as a command of its own: its reply holds this stream's part
 * and nothing else. */
static bool ship_group(struct exec *x, const struct reading *r, const struct source *src,
		       bool *ret_served)
{
	struct arg argv[12];
	uint32_t argc = 0;
	char digits[NUM_I64_MAX];
	const struct arg *group = &x->argv[r->group_arg];
	argv[argc++] = arg_of_text("xreadgroup");
	argv[argc++] = arg_of_text("group");
	argv[argc++] = group[0];
	argv[argc++] = group[1];
	if (r->limit > 0) {
		argv[argc++] = arg_of_text("count");
		argv[argc] = (struct arg){ (const uint8_t *)digits, 0 };
		argv[argc++].len = (uint32_t)num_format_i64(digits, r->limit);
	}
	if (r->claim_arg) {
		argv[argc++] = arg_of_text("claim");
		argv[argc++] = x->argv[r->claim_arg];
	}
	if (r->no_ack)
		argv[argc++] = arg_of_text("noack");
	argv[argc++] = arg_of_text("streams");
	argv[argc++] = exec_key_arg(&src->key);
	argv[argc++] = *src->id;
	struct buf reply = { 0 };
	struct resp_head head;
	bool is_good = exec_ship(x, &src->key, COMMAND_xreadgroup, argc, argv, &reply) &&
		       resp_read_head(reply.data, reply.len, &head) == RESP_READ_DONE;
	*ret_served = is_good && !head.is_nil;
	if (*ret_served)
		buf_append(x->reply, reply.data + head.bytes, reply.len - head.bytes);
	buf_free(&reply);
	return is_good;
}

static bool serve(struct exec *x, const struct reading *r, const struct source *src,
		  bool *ret_served)
{
	if (r->blocks && src->is_new && !exec_may_pop(x, &src->key))
		return true;
	if (r->is_group && !exec_is_own(x, &src->key))
		return ship_group(x, r, src, ret_served);
	if (r->is_group)
		return serve_group(x, r, src, ret_served);
	const struct stream *s = src->entry ? stream_of(src->entry) : NULL;
	struct stream_id from = src->after;
	*ret_served = s && s->length > 0 && stream_id_compare(stream_last_id(s), from) > 0;
	if (!*ret_served)
		return true;
	(void)stream_id_increment(&from);
	reply_source_head(x, src);
	return reply_stream_range(x, s, from, STREAM_ID_MAX, (uint64_t)r->limit, false);
}

/* Other shards are asked by the proxy, with shard_await. */
static uint64_t first_claim_due_ms(struct exec *x, const struct reading *r)
{
	uint64_t first_ms = UINT64_MAX;
	for (const struct source *src = r->sources; src < r->sources + r->count; src++) {
		if (!exec_is_own(x, &src->key))
			continue;
		uint64_t ms = stream_claim_due_ms(x, &src->key, stream_of(src->entry),
						  group_of(x, r, src), r->claim_idle_ms);
		first_ms = ms < first_ms ? ms : first_ms;
	}
	return first_ms;
}

static bool wait_for_entries(struct exec *x, const struct reading *r)
{
	for (uint32_t i = 0; i < r->count; i++) {
		const struct source *src = &r->sources[i];
		char id[2 * NUM_I64_MAX];
		if (!stream_arg_is_sign(src->id, '$') && !stream_arg_is_sign(src->id, '+'))
			continue;
		int n = snprintf(id, sizeof(id), "%llu-%llu", (unsigned long long)src->after.ms,
				 (unsigned long long)src->after.seq);
		exec_wait_change(x, r->first_arg + r->count + i, id, (uint32_t)n);
	}
	if (!exec_wait(x, r->is_group ? AWAIT_GROUP : AWAIT_STREAM, r->first_arg, r->count, 1,
		       r->timeout_ms))
		return false;
	if (r->claim_arg)
		x->waiting->claim_due_ms = first_claim_due_ms(x, r);
	return true;
}

static void read_sources(struct exec *x, struct reading *r)
{
	size_t at = x->reply->len, served = 0;
	for (uint32_t i = 0; i < r->count; i++) {
		if (!find_source(x, r, i, &r->sources[i]))
			return;
	}
	for (uint32_t i = 0; i < r->count; i++) {
		bool is_served = false;
		if (!r->sources[i].is_assumed && !serve(x, r, &r->sources[i], &is_served))
			return;
		served += is_served;
	}
	if (served > 0)
		resp_insert_head(x->reply, at, x->resp, x->resp == 2 ? '*' : '%', served);
	else if (!r->blocks || !wait_for_entries(x, r))
		resp_write_nil_array(x->reply, x->resp);
}

static void read_streams(struct exec *x, bool is_group)
{
	struct reading r = { .is_group = is_group };
	if (!read_options(x, &r))
		return;
	r.sources = r.few;
	if (r.count > SOURCES_ON_STACK)
		r.sources = mem_alloc(r.count * sizeof(*r.sources));
	read_sources(x, &r);
	if (r.sources != r.few)
		mem_free(r.sources);
}

void run_xread(struct exec *x)
{
	read_streams(x, false);
}

void run_xreadgroup(struct exec *x)
{
	read_streams(x, true);
}

/* shard_seen GROUP CONSUMER TIME_MS key [key …] */
void run_shard_seen(struct exec *x)
{
	const struct stream_name name = stream_arg_name(&x->argv[2]);
	int64_t ms;
	if (!exec_i64(x, 3, NULL, &ms))
		return;
	ms = ms < (int64_t)x->sh->now_ms ? ms : (int64_t)x->sh->now_ms;
	for (uint32_t i = 4; i < x->argc; i++) {
		struct stream_edit ed;
		struct key k;
		exec_key(x, i, &k);
		struct entry *e = exec_lookup_write(x, &k);
		if (!e || entry_type(e) != TYPE_STREAM)
			continue;
		struct stream_group *g =
			stream_group_find(stream_of(e), stream_arg_name(&x->argv[1]));
		const struct stream_consumer *c = g ? stream_consumer_find(g, name) : NULL;
		if (!c || c->seen_ms >= ms)
			continue;
		mut_stream_open(&ed, x->sh, x->db, &k, e);
		(void)mut_consumer_set(&ed, g, name, ms, c->active_ms);
	}
	resp_write_int(x->reply, 0);
}
