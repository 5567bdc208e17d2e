/*
 * The course of a reshard. Until the commit, within SWITCHING, the running shards are not changed,
 * so a failure or a cancellation only has to discard the copy.
 *
 *   CHECKING ──> PREPARING ──> COPYING <──> SWITCHING ──> ENDING ──> CLEANING
 *
 * A copy for another placement rule cannot follow FLUSH or SWAPDB (log/split.h). It is discarded in
 * the same way, and the course begins again.
 *
 * It advances before the event loop sleeps, by looking at the node. So no other module has to
 * report to it.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/statvfs.h>
#include <sysexits.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/json.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/admin.h"
#include "bulkhead/ipc/shardpage.h"
#include "bulkhead/log/names.h"
#include "bulkhead/supervisor/admin.h"
#include "bulkhead/supervisor/disk.h"
#include "bulkhead/supervisor/superseded.h"

#include "reshard/reshard-local.h"

#define USAGE \
	"usage: reshard [N] [--colocate RULE] [--dry-run] | reshard --cancel; N is from 1 to 64\n"
#define REFUSED "reshard refused, nothing was changed: "
#define POLL_S 0.005

enum phase { CHECKING, PREPARING, COPYING, SWITCHING, ENDING, CLEANING };

enum {
	PROGRESS_MS = 1000,
	RETRY_MS = 200, /* between two attempts to switch */
	ATTEMPTS_MAX = 20,
	COPIES_MAX = 10,
	SILENCE_MS_MAX = 60000,  /* of the builder */
	DISK_RESERVE = 64 << 20, /* or 1/16 of a smaller disk */
};

struct request {
	uint64_t client; /* of the admin socket */
	uint32_t shards;
	char rule[COLOCATE_TEXT_SIZE];
	bool is_dry_run;
	uint64_t begun_ms;
	unsigned copies;           /* that were outdated */
	uint64_t longest_pause_ms; /* during those */
};

static struct course {
	struct reshard r;
	struct node *node; /* has_reshard is this file's */
	struct request request;
	enum phase phase;
	uint64_t canceller; /* an admin client; 0: none */
	unsigned awaited;   /* disk jobs */
	struct disk_job job;
	const char *dir_refusal; /* the job's, as are r.disk_free and r.disk_reserve */
	bool is_freed;           /* likewise: the spare shards' memory */
	unsigned progress;
	char obstacle[64]; /* "": none */
	uint64_t told_ms, copied_ms, retry_ms;
	ev_prepare before_sleep;
	ev_timer poll;
} course;

static void begin(struct node *node, struct request request);

/* ---- the recorded settings ---- */

static void save_settings(const struct reshard *r, bool will_change)
{
	if (r->from != r->to)
		superseded_save(r->node, SETTING_ID_shards, will_change);
	if (r->changes_rule)
		superseded_save(r->node, SETTING_ID_colocate, will_change);
}

/* As superseded_result(). */
static int settings_result(const struct reshard *r)
{
	const int count = r->from != r->to ? superseded_result(SETTING_ID_shards) : 0;
	const int rule = r->changes_rule ? superseded_result(SETTING_ID_colocate) : 0;

	return count == 0 || rule == -EINPROGRESS ? rule : count;
}

/* ---- reports ---- */

static void append_goal(const struct reshard *r, struct buf *out)
{
	if (r->from != r->to)
		buf_printf(out, "from %u to %u shards%s", r->from, r->to,
			   r->changes_rule ? " and " : "");
	if (r->changes_rule)
		buf_printf(out, "to colocate '%s'", r->rule);
}

static const char *kept_rule(const struct reshard *r)
{
	return r->changes_rule ? " and its colocate rule" : "";
}

static const char *state_name(void)
{
	if (course.phase == COPYING)
		return course.obstacle[0] ? "waiting" : "copying";
	if (course.phase == SWITCHING)
		return "switching";
	return course.phase < COPYING ? "checking" : "finishing";
}

void reshard_status_text(const struct node *node, struct buf *out)
{
	if (!node->has_reshard)
		return;
	buf_append_str(out, "reshard ");
	append_goal(&course.r, out);
	buf_printf(out, ": %u %% copied, %s%s%s\n", course.progress / 10, state_name(),
		   course.obstacle[0] ? " for " : "", course.obstacle);
}

void reshard_status_json(const struct node *node, struct buf *out)
{
	if (!node->has_reshard)
		return;
	json_begin_object(out, "reshard");
	json_put_uint(out, "from", course.r.from);
	json_put_uint(out, "to", course.r.to);
	json_put_string(out, "colocate", course.r.rule);
	json_put_uint(out, "percent", course.progress / 10);
	json_put_string(out, "state", state_name());
	json_put_string(out, "waits_for", course.obstacle);
	json_end_object(out);
}

static void tell_progress(const struct reshard *r)
{
	struct admin_client *client = admin_find(course.request.client);
	struct buf text = { 0 };

	course.told_ms = clock_mono_ms();
	reshard_status_text(r->node, &text);
	if (client)
		admin_text(client, &text);
	buf_free(&text);
}

static void tell_plan(const struct reshard *r)
{
	struct admin_client *client = admin_find(course.request.client);
	struct buf goal = { 0 };

	append_goal(r, &goal);
	if (client && course.request.copies > 0)
		admin_out(client, "a FLUSHDB, FLUSHALL or SWAPDB has outdated the copy\n");
	if (client)
		admin_out(client,
			  "going %.*s copies %" PRIu64 " keys, and needs %" PRIu64
			  " MiB of memory and %" PRIu64 " MiB of disk space\n",
			  (int)goal.len, goal.data, r->keys, r->memory_bytes >> 20,
			  r->disk_bytes >> 20);
	if (!course.request.is_dry_run)
		log_info("resharding %.*s, as requested by an operator", (int)goal.len, goal.data);
	buf_free(&goal);
}

static void describe_count(const struct reshard *r, struct buf *out)
{
	const struct settings *given = &r->node->given_settings;
	const int err = superseded_result(SETTING_ID_shards);

	if (err != 0)
		buf_printf(out, "warning: cannot record the count: %s; set shards = %u\n",
			   strerror(-err), r->to);
	else if (!given->is_auto[SETTING_ID_shards] && given->shards != (int)r->to)
		buf_printf(out, "the configuration has shards = %d; the next start keeps %u\n",
			   given->shards, r->to);
}

static void describe_rule(const struct reshard *r, struct buf *out)
{
	const struct settings *given = &r->node->given_settings;
	const int err = superseded_result(SETTING_ID_colocate);

	if (err != 0)
		buf_printf(out, "warning: cannot record the rule: %s; set colocate = %s\n",
			   strerror(-err), r->rule);
	else if (!given->is_auto[SETTING_ID_colocate] && strcmp(given->colocate, r->rule) != 0)
		buf_printf(
			out,
			"the configuration has colocate = %s; the next start keeps the new rule\n",
			given->colocate);
}

static void describe_success(const struct reshard *r, struct buf *out)
{
	buf_append_str(out, "resharded ");
	append_goal(r, out);
	buf_printf(out, " in %.1f s; clients paused for %" PRIu64 " ms",
		   (double)(clock_mono_ms() - course.request.begun_ms) / 1000, r->longest_pause_ms);
	log_info("%.*s", (int)out->len, out->data);
	buf_append_str(out, "\n");
	if (r->from != r->to)
		describe_count(r, out);
	if (r->changes_rule)
		describe_rule(r, out);
	if (archiver_report())
		buf_append_str(out,
			       "the archive begins a new timeline; later writes are not backed "
			       "up until it has the new checkpoints\n");
}

static void finish(struct reshard *r)
{
	struct admin_client *client = admin_find(course.request.client);
	struct admin_client *canceller = admin_find(course.canceller);
	struct buf text = { 0 };

	ev_prepare_stop(r->node->loop, &course.before_sleep);
	ev_timer_stop(r->node->loop, &course.poll);
	if (r->is_outdated && course.canceller == 0 && ++course.request.copies < COPIES_MAX) {
		course.request.longest_pause_ms = r->longest_pause_ms;
		begin(course.node, course.request);
		return;
	}
	course.node->has_reshard = false;
	if (r->is_committed)
		describe_success(r, &text);
	else if (!r->failure[0])
		buf_append_str(&text, "dry run: nothing was changed\n");
	else if (course.phase == CHECKING)
		buf_printf(&text, REFUSED "%s", r->failure);
	else
		buf_printf(&text, "reshard abandoned, the node keeps %u shards%s: %s", r->from,
			   kept_rule(r), r->failure);
	if (r->failure[0])
		log_warn("%.*s", (int)text.len, text.data);
	if (client && r->failure[0])
		admin_err(client, "%.*s\n", (int)text.len, text.data);
	else if (client)
		admin_text(client, &text);
	if (client)
		admin_end(client, r->failure[0] ? 1 : 0);
	if (canceller) {
		admin_out(canceller, "cancelled; the node keeps %u shards%s\n", r->from,
			  kept_rule(r));
		admin_end(canceller, 0);
	}
	buf_free(&text);
}

/* ---- work in the background ---- */

static void on_job_done(struct disk_job *job, int result)
{
	course.awaited--;
	if (result >= 0)
		return;
	log_warn("reshard: %s: %s", job->what, strerror(-result));
	reshard_fail(&course.r, "%s: %s", job->what, strerror(-result));
}

static void submit(const char *what, int (*run)(struct disk_job *job))
{
	course.awaited++;
	course.job = (struct disk_job){ .what = what, .run = run, .done = on_job_done };
	disk_submit(DISK_BULK, &course.job);
}

static int examine_disk(struct disk_job *job)
{
	struct reshard *r = &course.r;
	struct statvfs fs;

	(void)job;
	if (fstatvfs(r->node->dir_fd, &fs) != 0)
		return -errno;
	r->disk_free = (uint64_t)fs.f_bavail * fs.f_frsize;
	r->disk_reserve = MIN((uint64_t)fs.f_blocks * fs.f_frsize / 16, DISK_RESERVE);
	course.dir_refusal = log_exchange_refusal(r->node->dir_fd);
	return 0;
}

static int free_memory(struct disk_job *job)
{
	(void)job;
	course.is_freed = shard_set_empty(&course.r.spare);
	return 0;
}

static int remove_files(struct disk_job *job)
{
	(void)job;
	return log_remove_new_dir(course.r.node->dir_fd);
}

/* ---- the phases ---- */

static void check(struct reshard *r)
{
	int err;

	checks_node(r);
	checks_resources(r);
	if (course.dir_refusal)
		reshard_fail(r, "%s", course.dir_refusal);
	if (!r->failure[0])
		tell_plan(r);
	if (r->failure[0] || course.request.is_dry_run) {
		finish(r);
		return;
	}
	course.phase = PREPARING;
	save_settings(r, true);
	err = shard_set_create(r->node, &r->spare, r->to);
	if (err != 0)
		reshard_fail(r, "cannot create shared memory: %s", strerror(-err));
}

/* From here on, the next supervisor can take over either set of shards. */
static void prepare(struct reshard *r)
{
	const int stored = shard_set_store(r->node, &r->spare), saved = settings_result(r);

	checks_node(r);
	if (stored != 0 && stored != -EAGAIN)
		reshard_fail(r, "the service manager refuses the new memory: %s",
			     strerror(-stored));
	if (saved != 0 && saved != -EINPROGRESS)
		reshard_fail(r, "cannot write to the data directory: %s", strerror(-saved));
	if (r->failure[0] || stored != 0 || saved != 0)
		return;
	course.phase = COPYING;
	builder_start(r);
}

static void try_switch(struct reshard *r, uint64_t now_ms)
{
	const char *obstacle = checks_obstacle(r);

	if (obstacle) /* their settings may become outdated */
		r->node->shard_hooks->prepare(r->node, 0);
	else if (!r->node->shard_hooks->prepare(r->node, r->to))
		obstacle = "the new processes";
	if (!obstacle && !builder_is_current(r))
		obstacle = "the copy to catch up";
	if (!obstacle && now_ms < course.retry_ms)
		obstacle = "requests in flight";
	snprintf(course.obstacle, sizeof(course.obstacle), "%s", obstacle ? obstacle : "");
	if (r->attempts == ATTEMPTS_MAX)
		reshard_fail(r, "requests in flight outlasted %d attempts to pause", ATTEMPTS_MAX);
	else if (obstacle && now_ms - course.copied_ms > OPERATION_WAIT_MS_MAX)
		reshard_fail(r, "it has waited %d s for %s", OPERATION_WAIT_MS_MAX / 1000,
			     obstacle);
	if (obstacle || r->failure[0])
		return;
	course.phase = SWITCHING;
	if (r->attempts == 0)
		tell_progress(r);
	switch_begin(r);
}

static void copy(struct reshard *r)
{
	const uint64_t now_ms = clock_mono_ms();

	checks_node(r);
	checks_memory(r);
	if (now_ms - r->builder.heard_ms > SILENCE_MS_MAX)
		reshard_fail(r, "the copy has stalled for %d s", SILENCE_MS_MAX / 1000);
	if (r->failure[0])
		return;
	course.progress = builder_progress(r);
	if (now_ms - course.told_ms >= PROGRESS_MS && (r->attempts == 0 || course.obstacle[0]))
		tell_progress(r);
	if (course.progress < RESHARD_COPIED)
		return;
	if (course.copied_ms == 0)
		course.copied_ms = now_ms;
	try_switch(r, now_ms);
}

/* The builder must be gone before its memory and files are removed. */
static void stop_builder(struct reshard *r)
{
	course.obstacle[0] = '\0';
	r->node->shard_hooks->prepare(r->node, 0);
	service_signal(SERVICE_BUILDER, SIGKILL);
	if (service_pid(SERVICE_BUILDER) != 0)
		return;
	course.phase = ENDING;
	save_settings(r, false);
}

/* The previous archiver still reads the old files. */
static void end(struct reshard *r)
{
	BH_ASSERT(service_pid(SERVICE_BUILDER) == 0 && !is_switching_shards(r->node));
	if (switch_has_old_worker(r))
		return;
	if (!course.is_freed) {
		submit("freeing the memory of a reshard", free_memory);
		return;
	}
	if (!shard_set_discard(&r->spare) || archiver_is_renewing())
		return;
	course.phase = CLEANING;
	switch_release(r);
	if (r->has_wal && !r->keeps_old_files)
		submit("removing " LOG_NEW_DIR, remove_files);
}

static void advance(struct reshard *r)
{
	switch (course.phase) {
	case CHECKING:
		check(r);
		break;
	case PREPARING:
	case COPYING:
		if (r->failure[0] || r->is_committed)
			stop_builder(r);
		else if (course.phase == PREPARING)
			prepare(r);
		else
			copy(r);
		break;
	case SWITCHING:
		if (!switch_advance(r))
			break;
		course.phase = COPYING;
		course.retry_ms = clock_mono_ms() + RETRY_MS;
		break;
	case ENDING:
		end(r);
		break;
	case CLEANING:
		if (settings_result(r) != -EINPROGRESS)
			finish(r);
		break;
	}
}

static void on_before_sleep(struct ev_loop *loop, ev_prepare *w, int events)
{
	(void)loop;
	(void)w;
	(void)events;
	if (course.awaited == 0 && !course.r.node->is_now)
		advance(&course.r);
}

/* Only wakes the loop. */
static void on_poll(struct ev_loop *loop, ev_timer *w, int events)
{
	(void)loop;
	(void)w;
	(void)events;
}

/* ---- the command ---- */

static bool is_another_rule(const struct node *node, const char *rule)
{
	return strcmp(rule, node->settings.colocate) != 0;
}

static void begin(struct node *node, struct request request)
{
	course = (struct course){ .r = { .node = node,
					 .from = node->shards,
					 .to = request.shards,
					 .changes_rule = is_another_rule(node, request.rule),
					 .longest_pause_ms = request.longest_pause_ms,
					 .has_wal = node->settings.appendonly },
				  .node = node,
				  .request = request,
				  .told_ms = clock_mono_ms() };
	memcpy(course.r.rule, request.rule, sizeof(request.rule));
	node->has_reshard = true;
	ev_prepare_init(&course.before_sleep, on_before_sleep);
	ev_prepare_start(node->loop, &course.before_sleep);
	ev_timer_init(&course.poll, on_poll, POLL_S, POLL_S);
	ev_timer_start(node->loop, &course.poll);
	if (course.r.changes_rule)
		checks_rule(&course.r);
	checks_node(&course.r);
	if (!course.r.failure[0] && course.r.has_wal)
		submit("examining the data directory", examine_disk);
}

static void cancel(const struct node *node, struct admin_client *client)
{
	const char *refusal = NULL;

	if (!node->has_reshard)
		refusal = "no reshard is running";
	else if (course.r.is_decided)
		refusal = "too late: the node has switched to the new shards";
	else if (course.canceller != 0)
		refusal = "the reshard is being cancelled already";
	if (refusal) {
		admin_fail(client, 1, "%s\n", refusal);
		return;
	}
	course.canceller = admin_id(client);
	reshard_fail(&course.r, "it was cancelled");
}

/* bulkheadctl sends the rule as one word. Returns false after it has said why that is invalid. */
static bool parse_rule(struct admin_client *client, const char *word, char ret[COLOCATE_TEXT_SIZE])
{
	char text[ADMIN_REQUEST_MAX + 1], reason[COLOCATE_REASON_SIZE];
	struct colocate_rule rule;

	snprintf(text, sizeof(text), "%s", word);
	for (char *at = text; (at = strchr(at, ADMIN_RULE_BLANK));)
		*at = ' ';
	if (strcasecmp(text, "auto") == 0) /* the rule of the data */
		return true;
	if (!colocate_parse(text, strlen(text), &rule, reason)) {
		admin_err(client, "--colocate: %s\n", reason);
		return false;
	}
	memcpy(ret, rule.value, sizeof(rule.value));
	return true;
}

static bool parse_request(const struct node *node, struct admin_client *client, uint32_t count,
			  const char *const *words, struct request *ret)
{
	const char *rule = NULL;
	uint64_t shards = 0;
	uint32_t i = 0;

	*ret = (struct request){ .client = admin_id(client), .begun_ms = clock_mono_ms() };
	for (; i < count; i++) {
		if (strcmp(words[i], "--dry-run") == 0 && !ret->is_dry_run)
			ret->is_dry_run = true;
		else if (strcmp(words[i], ADMIN_RULE_OPTION) == 0 && !rule && i + 1 < count)
			rule = words[++i];
		else if (shards != 0 || !num_parse_u64(words[i], strlen(words[i]), &shards) ||
			 shards < 1 || shards > BH_SHARDS_MAX)
			break;
	}
	if (i < count || (shards == 0 && !rule)) {
		admin_err(client, USAGE);
		return false;
	}
	ret->shards = shards != 0 ? (uint32_t)shards : node->shards;
	memcpy(ret->rule, node->settings.colocate, sizeof(ret->rule));
	return !rule || parse_rule(client, rule, ret->rule);
}

void reshard_run(struct node *node, struct admin_client *client, uint32_t count,
		 const char *const *words)
{
	struct request request;

	if (count == 1 && strcmp(words[0], "--cancel") == 0) {
		cancel(node, client);
	} else if (!parse_request(node, client, count, words, &request)) {
		admin_end(client, EX_USAGE);
	} else if (node->has_reshard) {
		admin_fail(client, EX_TEMPFAIL,
			   REFUSED "another reshard is running, to %u shards\n", course.r.to);
	} else if (request.shards == node->shards && !is_another_rule(node, request.rule)) {
		admin_out(client, "the node has %u shards already, and colocate '%s'\n",
			  node->shards, request.rule);
		admin_end(client, 0);
	} else {
		begin(node, request);
	}
}
