/* The supervisor's part in saving the writes of a node that has diverged (ipc/unsent.h).
 *
 *   gossip's request → links (unsent_links.c) → the answer, after which gossip drops the writes
 *   links with a request → bulkhead-export → NAME.resp → the links go
 *
 * The second line is driven by what the directory has, so it goes on after any crash.
 *
 * Invariant: links are removed only when the exporter has found all their unsent writes, and the
 * file with those is durable under its name.
 */
#include <errno.h>
#include <sys/param.h>
#include <sysexits.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/pools.h"
#include "bulkhead/ipc/unsent.h"
#include "bulkhead/mesh/unsent.h"
#include "bulkhead/supervisor/disk.h"

#include "jobs-local.h"

enum {
	SURVEY_PERIOD_MS = 1000,
	ERROR_SHOWN_MS = 5000,
	RETRY_MIN_MS = 1000,
	RETRY_MAX_MS = 60000,
	EXPORTER_NICE = 10,
	PATH_BYTES = NAME_MAX + 32,
};

struct survey {
	unsigned finished;             /* files, and links that stay */
	char unexported[NAME_MAX + 1]; /* the name of some links; or empty */
};

static struct {
	const struct node *node;
	struct buf request; /* the pieces so far */
	int link_error;     /* errno of the last attempt, */
	uint64_t linked_ms; /* which ended then */

	/* One of these at a time: a survey, the exporter, or the job that follows it. */
	bool is_busy;
	struct survey found, surveying;
	uint64_t surveyed_ms;
	bool has_news;                      /* links were made since the last survey began */
	bool is_complete;                   /* by the exporter's exit code */
	char export_error[SLOT_REASON_MAX]; /* of the last attempt; or empty */
	uint64_t retry_ms, backoff_ms;
} unsent;

/* ---- making links ---- */

struct linking {
	struct disk_job job;
	uint32_t generation;
	struct control_unsent head;
	struct unsent_links links;
};

static void answer(struct control_unsent head)
{
	role_send(unsent.node, ROLE_GOSSIP, 0, CONTROL_UNSENT, &head, sizeof(head), -1);
}

static int link_error(void)
{
	return clock_mono_ms() - unsent.linked_ms < ERROR_SHOWN_MS ? unsent.link_error : 0;
}

static int run_linking(struct disk_job *job)
{
	return unsent_links_make(&((struct linking *)job)->links);
}

static void on_linked(struct disk_job *job, int result)
{
	struct linking *l = (struct linking *)job;

	if (result != 0 && link_error() != -result)
		log_error("cannot save this node's unsent writes in " UNSENT_DIR "/: %s; it keeps "
			  "them, and catches up once a retry succeeds",
			  strerror(-result));
	unsent.link_error = -result;
	unsent.linked_ms = clock_mono_ms();
	unsent.has_news |= l->links.name[0] != '\0';
	l->head.offset = result == 0 ? l->head.total : 0;
	if (role_status(unsent.node, ROLE_GOSSIP, 0).generation == l->generation)
		answer(l->head);
	buf_free(&l->links.request);
	mem_free(l);
}

static void begin_linking(const struct node *node, struct control_unsent head)
{
	struct linking *l = mem_calloc(1, sizeof(*l));

	l->job = (struct disk_job){ .what = "linking the WAL into " UNSENT_DIR,
				    .run = run_linking,
				    .done = on_linked };
	l->generation = role_status(node, ROLE_GOSSIP, 0).generation;
	l->head = head;
	l->links = (struct unsent_links){ node->dir_fd, node->shards, .request = unsent.request };
	unsent.request = (struct buf){ 0 };
	for (uint32_t i = 0; i < node->shards; i++)
		l->links.durable_lsn[i] = node_shard_page(node, i)->log.stable;
	disk_submit(DISK_DATA, &l->job);
}

void unsent_files_take(const struct node *node, const struct role_status *from,
		       const struct control_message *msg)
{
	struct control_unsent head;
	const size_t len = msg->head.len - sizeof(head);

	(void)from;
	memcpy(&head, msg->payload, sizeof(head));
	if (head.offset == 0)
		buf_free(&unsent.request);
	if (head.offset == unsent.request.len && head.offset + len <= head.total &&
	    head.total <= UNSENT_REQUEST_BYTES_MAX && !is_switching_shards(node))
		buf_append(&unsent.request, msg->payload + sizeof(head), len);
	else
		buf_free(&unsent.request);
	head.offset = unsent.request.len;
	if (head.offset == head.total && head.total > 0)
		begin_linking(node, head);
	else
		answer(head);
}

/* ---- exporting them ---- */

static void submit(const char *what, disk_run_fn run, disk_done_fn done)
{
	unsent.is_busy = true;
	disk_call(DISK_BULK, unsent.node, what, run, done);
}

static void postpone_export(const char *error)
{
	log_error("cannot turn " UNSENT_DIR "/%s into a file of transactions: %s; the writes stay "
		  "there, and it is tried again",
		  unsent.found.unexported, error);
	snprintf(unsent.export_error, sizeof(unsent.export_error), "%s", error);
	unsent.backoff_ms = MIN(MAX(2 * unsent.backoff_ms, RETRY_MIN_MS), RETRY_MAX_MS);
	unsent.retry_ms = clock_mono_ms() + unsent.backoff_ms;
	unsent.is_busy = false;
}

/* Returns 1 if the output has transactions and is now NAME.resp, 0 if it has none, or -errno. */
static int keep_output(int dir, const char *name)
{
	char output[PATH_BYTES], file[PATH_BYTES];
	struct stat st = { 0 };

	snprintf(output, sizeof(output), "%s/" UNSENT_OUTPUT_NAME, name);
	snprintf(file, sizeof(file), "%s" UNSENT_SUFFIX, name);
	const int fd = log_open_name(dir, output, O_RDONLY);

	if (fd < 0)
		return fd;
	const int err = fstat(fd, &st) == 0 && fsync(fd) == 0 ? 0 : -errno;

	close(fd);
	if (err != 0)
		return err;
	if (st.st_size == 0)
		return unlinkat(dir, output, 0) == 0 ? 0 : -errno;
	return renameat(dir, output, dir, file) == 0 && fsync(dir) == 0 ? 1 : -errno;
}

/* Half a directory must not look like links that stay, so it first loses its name. */
static int retire_links(int dir, const char *name)
{
	char path[PATH_BYTES];

	if (!unsent.is_complete) {
		snprintf(path, sizeof(path), "%s/" UNSENT_REQUEST_NAME, name);
		return unlinkat(dir, path, 0) == 0 ? 0 : -errno;
	}
	snprintf(path, sizeof(path), "%s.old", name);
	(void)log_remove_tree(dir, path);
	if (renameat(dir, name, dir, path) != 0 || fsync(dir) != 0)
		return -errno;
	return log_remove_tree(dir, path);
}

static int finish_export(const struct node *node)
{
	const int dir = openat(node->dir_fd, UNSENT_DIR, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (dir < 0)
		return -errno;
	const int kept = keep_output(dir, unsent.found.unexported);
	const int err = kept < 0 ? kept : retire_links(dir, unsent.found.unexported);

	close(dir);
	return err != 0 ? err : kept;
}

static void on_export_finished(const struct node *node, int result)
{
	const char *name = unsent.found.unexported;

	(void)node;
	if (result < 0) {
		postpone_export(strerror(-result));
		return;
	}
	if (result > 0)
		log_warn("writes that a failover has lost are saved in " UNSENT_DIR
			 "/%s" UNSENT_SUFFIX "; see bulkheadctl unsent list",
			 name);
	if (!unsent.is_complete)
		log_warn("the WAL does not show all writes that this node drops; its earlier data "
			 "stays in " UNSENT_DIR "/%s",
			 name);
	unsent.is_busy = false;
	unsent.has_news = true;
	unsent.export_error[0] = '\0';
	unsent.backoff_ms = 0;
}

static void on_exporter_exit(const struct service *s)
{
	unsent.is_complete = s->exit_code == EX_OK;
	if (unsent.is_complete || s->exit_code == UNSENT_EXIT_INCOMPLETE)
		submit("completing a file in " UNSENT_DIR, finish_export, on_export_finished);
	else if (!s->node->is_stopping)
		postpone_export(s->exit_code == EX_IOERR ? "the disk is full or failing"
							 : service_ending(s));
}

const struct service_calls unsent_calls = { .on_exit = on_exporter_exit };

static void start_exporter(const struct node *node)
{
	char path[sizeof(node->dir) + PATH_BYTES];

	snprintf(path, sizeof(path), "%s/" UNSENT_DIR "/%s", node->dir, unsent.found.unexported);
	const struct launch launch = {
		.args = { "--unsent", "--memory",
			  DECIMAL(pool_limit(POOL_EXPORT, node->clock_page->memory.limit)),
			  "--spare", "0", path },
		.nice = EXPORTER_NICE,
	};
	const int err = service_spawn(node, SERVICE_UNSENT, &launch);

	unsent.is_busy = true;
	if (err != 0)
		postpone_export(strerror(-err));
}

/* ---- what is there ---- */

static int survey(const struct node *node)
{
	struct survey *s = &unsent.surveying;
	DIR *dir = opendir(UNSENT_DIR);

	(void)node;
	*s = (struct survey){ 0 };
	if (dir == NULL)
		return errno == ENOENT ? 0 : -errno;
	for (const struct dirent *e; (e = readdir(dir)) != NULL;) {
		const enum unsent_kind kind = unsent_kind_of(dirfd(dir), e->d_name);

		s->finished += kind == UNSENT_FILE || kind == UNSENT_KEPT_LINKS;
		if (kind == UNSENT_UNEXPORTED && strchr(e->d_name, '.') == NULL)
			snprintf(s->unexported, sizeof(s->unexported), "%s", e->d_name);
	}
	closedir(dir);
	return 0;
}

static void on_surveyed(const struct node *node, int result)
{
	unsent.is_busy = false;
	unsent.surveyed_ms = clock_mono_ms();
	if (result != 0)
		return;
	unsent.found = unsent.surveying;
	if (unsent.found.unexported[0] == '\0')
		unsent.export_error[0] = '\0';
	else if (node->was_ready && !node->is_stopping && unsent.surveyed_ms >= unsent.retry_ms)
		start_exporter(node);
}

/* A crash can leave links that were being made or removed. They keep old WAL files on the disk. */
static void remove_leftovers(void)
{
	DIR *dir = opendir(UNSENT_DIR);

	if (dir == NULL)
		return;
	for (const struct dirent *e; (e = readdir(dir)) != NULL;) {
		const char *suffix = strchrnul(e->d_name, '.');

		if (e->d_type == DT_DIR &&
		    (strcmp(suffix, ".new") == 0 || strcmp(suffix, ".old") == 0))
			(void)log_remove_tree(dirfd(dir), e->d_name);
	}
	closedir(dir);
}

void unsent_files_open(const struct node *node)
{
	unsent.node = node;
	remove_leftovers();
	on_surveyed(node, survey(node));
}

void unsent_files_tick(const struct node *node)
{
	const bool has_any = unsent.found.finished > 0 || unsent.found.unexported[0] != '\0';
	const bool is_due = has_any && clock_mono_ms() - unsent.surveyed_ms >= SURVEY_PERIOD_MS;

	if (unsent.is_busy || node->is_stopping || !(unsent.has_news || is_due))
		return;
	unsent.has_news = false;
	submit("listing " UNSENT_DIR, survey, on_surveyed);
}

void unsent_files_check_health(const struct node *node, struct health *h)
{
	if (!node->was_ready)
		return;
	if (link_error() != 0)
		health_add(h, HEALTH_UNSENT_WRITES, strerror(link_error()),
			   "this node cannot catch up, because its unsent writes cannot be saved "
			   "in " UNSENT_DIR "/");
	if (unsent.export_error[0] != '\0')
		health_add(h, HEALTH_UNSENT_WRITES, unsent.export_error,
			   "unsent writes are saved in " UNSENT_DIR "/, but cannot be listed yet");
	if (unsent.found.finished > 0)
		health_add(h, HEALTH_UNSENT_WRITES, amount(unsent.found.finished, "files").text,
			   "writes of a former primary or of a lost disk were set aside; see "
			   "bulkheadctl unsent list, and replay or discard them");
}
