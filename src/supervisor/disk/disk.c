/*
 *   event loop ── disk_submit() ──> waiting ──> running ──> finished ── done() ──> event loop
 *                                      └──── disk_cancel() ────┘
 *
 * One mutex protects the lists and the private members of jobs. It is never held during a file
 * operation or a callback. Only the event loop frees a job, so it may use any job that it finds.
 *
 * A system call cannot be taken back, so a timeout only tells the submitter; the job still ends
 * with done(). Time is counted in ticks, so that a frozen process does not blame the disk.
 */

#include "bulkhead/supervisor/disk.h"

#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <string.h>
#include <unistd.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/thread.h"

struct queue {
	struct list waiting;
	unsigned count;           /* of `waiting` */
	struct disk_job *running; /* NULL: idle, and running_ms is 0 */
	uint64_t running_ms;
	pthread_cond_t has_work;
	bool is_stall_logged; /* the event loop's own */
};

static struct {
	struct ev_loop *loop; /* NULL: jobs run at once */
	ev_async wake;
	pthread_mutex_t mutex;
	pthread_cond_t has_finished;
	struct list finished;
	struct queue queue[DISK_QUEUE__COUNT];
} disk = { .mutex = PTHREAD_MUTEX_INITIALIZER, .has_finished = PTHREAD_COND_INITIALIZER };

static struct disk_job *job_of(struct list *link)
{
	return list_container(link, struct disk_job, link);
}

/* Needs the mutex. */
static void finish(struct disk_job *job, int result)
{
	job->result = result;
	list_append(&disk.finished, &job->link);
	pthread_cond_signal(&disk.has_finished);
	ev_async_send(disk.loop, &disk.wake);
}

static void *run_queue(void *arg)
{
	struct queue *q = arg;

	thread_ready();
	pthread_mutex_lock(&disk.mutex);
	for (;;) {
		while (list_empty(&q->waiting))
			pthread_cond_wait(&q->has_work, &disk.mutex);
		struct disk_job *job = q->running = job_of(q->waiting.next);

		list_remove(&job->link);
		q->count--;
		pthread_mutex_unlock(&disk.mutex);
		const int result = job->run(job);

		pthread_mutex_lock(&disk.mutex);
		q->running = NULL;
		q->running_ms = 0;
		finish(job, result);
	}
	return NULL;
}

/* ---- callbacks ------------------------------------------------------------------------------ */

static struct disk_job *take_finished(void)
{
	struct disk_job *job = NULL;

	pthread_mutex_lock(&disk.mutex);
	if (!list_empty(&disk.finished)) {
		job = job_of(disk.finished.next);
		list_remove(&job->link);
	}
	pthread_mutex_unlock(&disk.mutex);
	return job;
}

static bool is_overdue(const struct disk_job *job)
{
	return job && job->timed_out && !job->has_timed_out && job->waited_ms >= job->timeout_ms;
}

static struct disk_job *take_overdue(struct queue *q)
{
	pthread_mutex_lock(&disk.mutex);
	struct disk_job *job = is_overdue(q->running) ? q->running : NULL;

	list_each (it, &q->waiting) {
		if (!job && is_overdue(job_of(it)))
			job = job_of(it);
	}
	if (job)
		job->has_timed_out = true;
	pthread_mutex_unlock(&disk.mutex);
	return job;
}

static void run_callbacks(void)
{
	struct disk_job *job;

	while ((job = take_finished()))
		job->done(job, job->result);
	for (int i = 0; i < DISK_QUEUE__COUNT; i++) {
		while ((job = take_overdue(&disk.queue[i])))
			job->timed_out(job);
	}
}

static void on_wake(struct ev_loop *loop, ev_async *w, int events)
{
	(void)loop;
	(void)w;
	(void)events;
	run_callbacks();
}

/* ---- stalls --------------------------------------------------------------------------------- */

static const char *stall_of(const struct queue *q, uint64_t *ret_ms)
{
	pthread_mutex_lock(&disk.mutex);
	const char *what = q->running_ms >= DISK_STALL_MS ? q->running->what : NULL;

	if (what)
		*ret_ms = q->running_ms;
	pthread_mutex_unlock(&disk.mutex);
	return what;
}

const char *disk_stall(uint64_t *ret_ms)
{
	const char *what = NULL;

	for (int i = 0; i < DISK_QUEUE__COUNT && !what; i++)
		what = stall_of(&disk.queue[i], ret_ms);
	return what;
}

static void log_stall(struct queue *q)
{
	uint64_t ms = 0;
	const char *what = stall_of(q, &ms);

	if (what && !q->is_stall_logged)
		log_warn("a disk does not respond: %s has taken %" PRIu64 " s so far", what,
			 ms / 1000);
	else if (!what && q->is_stall_logged)
		log_info("the disk responds again");
	q->is_stall_logged = what != NULL;
}

void disk_tick(const struct node *node)
{
	const uint32_t elapsed_ms = node->tick_ms < 2 * TICK_MS ? node->tick_ms : 2 * TICK_MS;

	for (int i = 0; i < DISK_QUEUE__COUNT; i++) {
		struct queue *q = &disk.queue[i];

		pthread_mutex_lock(&disk.mutex);
		if (q->running) {
			q->running_ms += elapsed_ms;
			q->running->waited_ms += elapsed_ms;
		}
		list_each (it, &q->waiting)
			job_of(it)->waited_ms += elapsed_ms;
		pthread_mutex_unlock(&disk.mutex);
		log_stall(q);
	}
	run_callbacks();
}

/* ---- jobs ----------------------------------------------------------------------------------- */

void disk_submit(enum disk_queue queue, struct disk_job *job)
{
	struct queue *q = &disk.queue[queue];

	if (!disk.loop) {
		job->done(job, job->run(job));
		return;
	}
	list_init(&job->link);
	job->has_timed_out = false;
	pthread_mutex_lock(&disk.mutex);
	job->waited_ms = q->running_ms;
	if (q->count == DISK_QUEUE_MAX) {
		finish(job, -ENOBUFS);
	} else {
		list_append(&q->waiting, &job->link);
		q->count++;
		pthread_cond_signal(&q->has_work);
	}
	if (is_overdue(job))
		ev_async_send(disk.loop, &disk.wake);
	pthread_mutex_unlock(&disk.mutex);
}

void disk_cancel(const void *owner)
{
	pthread_mutex_lock(&disk.mutex);
	for (int i = 0; i < DISK_QUEUE__COUNT && disk.loop; i++) {
		list_each_safe (it, &disk.queue[i].waiting) {
			if (job_of(it)->owner != owner)
				continue;
			list_remove(it);
			disk.queue[i].count--;
			finish(job_of(it), -ECANCELED);
		}
	}
	pthread_mutex_unlock(&disk.mutex);
}

void disk_give_up(struct disk_job *job)
{
	disk_cancel(job->owner);
}

struct call {
	struct disk_job job;
	const struct node *node;
	disk_run_fn run;
	disk_done_fn done;
};

static int run_call(struct disk_job *job)
{
	const struct call *c = (struct call *)job;

	return c->run(c->node);
}

static void on_called(struct disk_job *job, int result)
{
	struct call *c = (struct call *)job;

	c->done(c->node, result);
	mem_free(c);
}

void disk_call(enum disk_queue queue, const struct node *node, const char *what, disk_run_fn run,
	       disk_done_fn done)
{
	struct call *c = mem_alloc(sizeof(*c));

	*c = (struct call){ { .what = what, .run = run_call, .done = on_called }, node, run, done };
	disk_submit(queue, &c->job);
}

struct release {
	struct disk_job job;
	int fd;
};

static int close_file(struct disk_job *job)
{
	close(((struct release *)job)->fd);
	return 0;
}

static void on_released(struct disk_job *job, int result)
{
	if (result != 0) /* the queue is full */
		(void)close_file(job);
	mem_free(job);
}

void disk_release(enum disk_queue queue, int fd)
{
	struct release *r = mem_alloc(sizeof(*r));

	*r = (struct release){
		.job = { .what = "freeing a file", .run = close_file, .done = on_released },
		.fd = fd,
	};
	disk_submit(queue, &r->job);
}

struct removal {
	struct disk_job job;
	int dir_fd;
	char name[];
};

static int remove_file(struct disk_job *job)
{
	const struct removal *r = (struct removal *)job;

	return unlinkat(r->dir_fd, r->name, 0) == 0 ? 0 : -errno;
}

static void on_removed(struct disk_job *job, int result)
{
	(void)result;
	mem_free(job);
}

void disk_remove(int dir_fd, const char *name)
{
	const size_t size = strlen(name) + 1;
	struct removal *r = mem_alloc(sizeof(*r) + size);

	r->job = (struct disk_job){ .what = "removing a file",
				    .run = remove_file,
				    .done = on_removed };
	r->dir_fd = dir_fd;
	memcpy(r->name, name, size);
	disk_submit(DISK_DATA, &r->job);
}

/* ---- start and stop ------------------------------------------------------------------------- */

void disk_start(struct ev_loop *loop)
{
	static const char *const names[DISK_QUEUE__COUNT] = { [DISK_DATA] = "disk-data",
							      [DISK_STATE] = "disk-state",
							      [DISK_CONFIG] = "disk-config",
							      [DISK_LOGFILE] = "disk-logfile",
							      [DISK_BULK] = "disk-bulk" };

	disk.loop = loop;
	list_init(&disk.finished);
	ev_async_init(&disk.wake, on_wake);
	ev_async_start(loop, &disk.wake);
	for (int i = 0; i < DISK_QUEUE__COUNT; i++) {
		list_init(&disk.queue[i].waiting);
		pthread_cond_init(&disk.queue[i].has_work, NULL);
		thread_start(names[i], run_queue, &disk.queue[i]);
	}
}

/* Needs the mutex. */
static bool has_jobs(void)
{
	bool is_busy = false;

	for (int i = 0; i < DISK_QUEUE__COUNT; i++)
		is_busy |= disk.queue[i].running || disk.queue[i].count > 0;
	return is_busy;
}

/* Waits for a finished job. Returns false if there are no jobs left. */
static bool await_job(void)
{
	pthread_mutex_lock(&disk.mutex);
	while (list_empty(&disk.finished) && has_jobs())
		pthread_cond_wait(&disk.has_finished, &disk.mutex);
	const bool has_job = !list_empty(&disk.finished);

	pthread_mutex_unlock(&disk.mutex);
	return has_job;
}

void disk_stop(void)
{
	while (await_job())
		run_callbacks();
	ev_async_stop(disk.loop, &disk.wake);
	disk.loop = NULL;
}
