/* SAVE, BGSAVE, CHECKPOINT, BGREWRITEAOF and LASTSAVE. The first four have each shard make a
 * checkpoint: that is the snapshot, and with it the log before it is not needed any more. After the
 * first two, rdb-on-save adds an RDB file.
 *
 * Without a WAL, the supervisor sees the request and saves to an RDB file (ADR 37).
 *
 * A shard that is making one already goes on with that: it will hold everything that came before
 * its end, and so what this client has written.
 *
 * DEBUG RELOAD and LOADAOF: each worker gives way to a successor that loads the data from the
 * files. Requests wait for it, as at any restart.
 */
#include <string.h>

#include "bulkhead/base/atomic.h"
#include "bulkhead/base/list.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/info/checkpoints.h"
#include "bulkhead/resp/writer.h"
#include "commands.h"
#include "reply/reply.h"
#include "report/report.h"
#include "routing/routing.h"
#include "session/session.h"

#define NEEDS_WAL "ERR reloading from disk requires appendonly yes"
#define NO_RDB "ERR the RDB file could not be written. Check logs."
#define LOOK_S 0.01

/* Returns false if a shard is down. The client then waits for it, or has been told which it is. */
static bool has_all_shards(struct client *c)
{
	const char *outage = shards_outage();
	if (outage) {
		client_error(c, outage);
		return false;
	}
	if (shards_absent() == 0 || c->answering != NULL)
		return true;
	c->waits_for = WAIT_FOR_CRON;
	client_park(c);
	return false;
}

/* The shards answer the text. */
static void ask_shards(struct client *c, const char *text, bool with_file)
{
	const struct arg argv[] = { arg_of_text("shard_checkpoint"), arg_of_text(text),
				    arg_of_text("nofile") };
	if (route(c, &command_table[COMMAND_shard_checkpoint], with_file ? 2 : 3, argv) ==
	    DISPATCH_PARK)
		client_park(c);
}

/* As Redis words it: something is under way, or this is a command of a transaction. */
static bool is_later(const struct client *c, const struct checkpoints *s)
{
	return s->is_under_way || c->answering != NULL;
}

void proxy_bgsave(struct client *c, uint32_t argc, const struct arg *argv)
{
	bool may_join = argc == 2 && arg_is(&argv[1], "schedule");
	struct checkpoints s;
	if (argc > 1 && !may_join) {
		client_error(c, "ERR syntax error");
		return;
	}
	if (!has_all_shards(c))
		return;
	checkpoints_look(stats_view(), &s);
	if (s.is_under_way && !may_join)
		client_error(c, "ERR Background save already in progress");
	else
		ask_shards(c,
			   is_later(c, &s) ? "Background saving scheduled"
					   : "Background saving started",
			   true);
}

void proxy_bgrewriteaof(struct client *c, uint32_t argc, const struct arg *argv)
{
	struct checkpoints s;
	(void)argc;
	(void)argv;
	if (!has_all_shards(c))
		return;
	checkpoints_look(stats_view(), &s);
	ask_shards(c,
		   is_later(c, &s) ? "Background append only file rewriting scheduled"
				   : "Background append only file rewriting started",
		   false);
}

void proxy_lastsave(struct client *c, uint32_t argc, const struct arg *argv)
{
	struct checkpoints s;
	(void)argc;
	(void)argv;
	checkpoints_look(stats_view(), &s);
	reply_int(c, (int64_t)(checkpoints_last_ms(stats_view(), &s) / 1000));
}

/* ---- SAVE and DEBUG RELOAD ---- */

/* A client that waits for all shards. */
struct save {
	struct list link;
	struct pending *reply;
	bool is_asked, with_checkpoint, with_file, has_wal;
	bool is_flush;  /* the reply is that of FLUSHALL, whatever becomes of the save */
	bool is_reload; /* the shards are expected to go down */
	/* checkpoint_words.answered and .reloaded */
	uint64_t saved[BH_SHARDS_MAX], reloaded[BH_SHARDS_MAX];
	/* checkpoints.rdb_number when all shards had saved. 0: not yet */
	uint64_t saves;
};

static struct list all_saves = { &all_saves, &all_saves };
static struct ev_timer look_timer;

static void end(struct save *s, const char *error, size_t len)
{
	if (error && !s->is_flush)
		resp_write_error_n(&s->reply->reply, error, len);
	else if (!s->is_flush)
		resp_write_ok(&s->reply->reply);
	pending_finish(s->reply);
	list_remove(&s->link);
	mem_free(s);
	if (list_empty(&all_saves))
		ev_timer_stop(proxy.loop, &look_timer);
}

static bool has_lost_shard(const struct save *s)
{
	for (unsigned i = 0; i < proxy.shard_count; i++) {
		if (s->is_reload ? proxy.shards[i].state == SHARD_HELD : shards_absence(i) != NULL)
			return true;
	}
	return false;
}

/* False: not all shards have saved. */
static bool is_over(const struct save *s, const char **ret_error)
{
	const struct node_snapshots *snapshots = &proxy.clock->snapshots;
	*ret_error = NULL;
	if (s->has_wal != proxy.settings.appendonly) {
		*ret_error = "ERR appendonly was changed during the save";
		return true;
	}
	if (has_lost_shard(s)) {
		*ret_error = shards_outage();
		return true;
	}
	if (!s->has_wal) {
		bool is_answered = load_acquire(&snapshots->answered) >= s->saved[0];
		*ret_error = load_acquire(&snapshots->saved) >= s->saved[0] ? NULL : NO_RDB;
		return is_answered;
	}
	for (unsigned i = 0; i < proxy.shard_count; i++) {
		const struct checkpoint_words *c = &proxy.shards[i].page->checkpoint;
		if (load_acquire(&c->answered) < s->saved[i] ||
		    load_acquire(&c->reloaded) < s->reloaded[i])
			return false;
		if (s->with_checkpoint &&
		    atomic_load_explicit(&c->error, memory_order_relaxed) != 0)
			*ret_error = "ERR a checkpoint could not be written. Check logs.";
	}
	return true;
}

/* Likewise for the RDB file that the setting rdb-on-save asks for. */
static bool has_file(struct save *s, const char **ret_error)
{
	const struct node_exports *x = &proxy.clock->exports;
	struct checkpoints now;
	if (s->saves == 0) {
		checkpoints_look(stats_view(), &now);
		s->saves = now.rdb_number;
	}
	if (atomic_load_explicit(&x->tried_saves, memory_order_acquire) < s->saves)
		return false;
	if (atomic_load_explicit(&x->has_failed, memory_order_relaxed) != 0)
		*ret_error = NO_RDB;
	return true;
}

void save_review(void)
{
	list_each_safe (it, &all_saves) {
		struct save *s = list_container(it, struct save, link);
		const char *error;
		if (!s->is_asked || !is_over(s, &error))
			continue;
		bool wants_file =
			s->has_wal && s->with_file && proxy.settings.rdb_on_save != RDB_ON_SAVE_NO;
		if (error || !wants_file || has_file(s, &error))
			end(s, error, error ? strlen(error) : 0);
	}
}

static void look(struct ev_loop *loop, struct ev_timer *timer, int events)
{
	(void)loop;
	(void)timer;
	(void)events;
	save_review();
}

static void on_asked(struct pending *p, void *arg)
{
	struct save *s = arg;
	const struct buf *reply = &p->reply;
	if (reply->len > 3 && reply->data[0] == '-') {
		const char *outage = shards_outage();
		end(s, outage ? outage : reply->data + 1, outage ? strlen(outage) : reply->len - 3);
		return;
	}
	for (unsigned i = 0; i < proxy.shard_count; i++) {
		const struct checkpoint_words *w = &proxy.shards[i].page->checkpoint;
		s->saved[i] = load_acquire(&w->wanted);
		s->reloaded[i] = load_acquire(&w->reload_wanted);
	}
	s->is_asked = true;
}

/* Like other commands, a save waits for a shard whose ring is full. */
static void wait_or_refuse(struct client *c)
{
	const char *refusal = scripts_busy(route_all_shards());
	if (refusal) {
		client_error(c, refusal);
		return;
	}
	c->waits_for = WAIT_FOR_CRON;
	client_park(c);
}

static struct save *begin(struct pending *reply)
{
	struct save *s = mem_calloc(1, sizeof(*s));
	s->has_wal = proxy.settings.appendonly;
	s->reply = reply;
	if (list_empty(&all_saves)) {
		ev_timer_init(&look_timer, look, LOOK_S, LOOK_S);
		ev_timer_start(proxy.loop, &look_timer);
	}
	list_append(&all_saves, &s->link);
	return s;
}

void save_after_flush(struct pending *p, void *arg)
{
	(void)arg;
	if (!p->client || p->is_silent || p->reply.len == 0 || p->reply.data[0] != '+')
		return;
	struct save *s = begin(pending_defer_reply(p));
	s->is_flush = s->with_file = true;
	on_asked(p, s);
}

enum extent { NO_CHECKPOINT, CHECKPOINT_ONLY, CHECKPOINT_AND_FILE };

/* Answers when all shards have done it. */
static void have_done(struct client *c, enum command_id id, const char *arg, enum extent extent)
{
	const struct command *cmd = &command_table[id];
	const struct arg words[] = { arg_of_text(cmd->name), arg_of_text(arg),
				     arg_of_text("nofile") };
	if (id == COMMAND_shard_reload && !proxy.settings.appendonly) {
		client_error(c, NEEDS_WAL);
		return;
	}
	if (!has_all_shards(c))
		return;
	if (!route_silently(c, cmd, extent == CHECKPOINT_ONLY ? 3 : 2, words)) {
		wait_or_refuse(c);
		return;
	}
	struct pending *request = c->last;
	struct save *s = begin(pending_create(c, c->last_command, 1));
	request->on_done = on_asked;
	request->on_done_arg = s;
	s->with_checkpoint = extent != NO_CHECKPOINT;
	s->with_file = extent == CHECKPOINT_AND_FILE;
	s->is_reload = id == COMMAND_shard_reload;
}

void proxy_save(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	have_done(c, COMMAND_shard_checkpoint, "OK", CHECKPOINT_AND_FILE);
}

void proxy_checkpoint(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	have_done(c, COMMAND_shard_checkpoint, "OK", CHECKPOINT_ONLY);
}

void proxy_debug_reload(struct client *c, uint32_t argc, const struct arg *argv)
{
	bool is_saved_first = argc == 2;
	if (argc > 3 || (argc == 3 && !arg_is(&argv[2], "nosave")))
		client_error(c, "ERR DEBUG RELOAD only supports the NOSAVE option.");
	else
		have_done(c, COMMAND_shard_reload, is_saved_first ? "1" : "0",
			  is_saved_first ? CHECKPOINT_AND_FILE : NO_CHECKPOINT);
}

void proxy_debug_loadaof(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	have_done(c, COMMAND_shard_reload, "0", NO_CHECKPOINT);
}
