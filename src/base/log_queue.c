/*
 * A caller waits for its line, so that the line is in the log before anybody sees what the process
 * does next. After WAIT_MS the log counts as stalled, and nobody waits until the queue is empty
 * again. Lines that do not fit meanwhile are dropped and counted.
 */
#include "bulkhead/base/log_queue.h"

#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/logfile.h"
#include "bulkhead/base/thread.h"

enum { QUEUE_BYTES = 256 << 10, WAIT_MS = 250, NS_PER_S = 1000000000 };

static struct {
	pthread_mutex_t mutex;
	pthread_cond_t has_lines, is_empty;
	size_t len; /* of `text`: whole lines, including the one that is being written */
	bool is_stalled;
	uint64_t dropped;
} queue = { .mutex = PTHREAD_MUTEX_INITIALIZER,
	    .has_lines = PTHREAD_COND_INITIALIZER,
	    .is_empty = PTHREAD_COND_INITIALIZER };

static char text[QUEUE_BYTES];

/* Needs the mutex. */
static void await_thread(void)
{
	struct timespec until;

	clock_gettime(CLOCK_MONOTONIC, &until);
	until.tv_nsec += WAIT_MS * 1000000L;
	until.tv_sec += until.tv_nsec / NS_PER_S;
	until.tv_nsec %= NS_PER_S;
	while (queue.len > 0 && !queue.is_stalled) {
		if (pthread_cond_clockwait(&queue.is_empty, &queue.mutex, CLOCK_MONOTONIC,
					   &until) != 0)
			queue.is_stalled = queue.len > 0;
	}
}

static void add_line(const char *line, size_t len)
{
	pthread_mutex_lock(&queue.mutex);
	if (len > sizeof(text) - queue.len) {
		queue.dropped++;
	} else {
		memcpy(text + queue.len, line, len);
		queue.len += len;
		pthread_cond_signal(&queue.has_lines);
		await_thread();
	}
	pthread_mutex_unlock(&queue.mutex);
}

/* Needs the mutex, and releases it meanwhile. Other threads only append, so the line stays put. */
static void write_first_line(void)
{
	const size_t len = (size_t)((char *)memchr(text, '\n', queue.len) - text) + 1;

	pthread_mutex_unlock(&queue.mutex);
	(void)TEMP_FAILURE_RETRY(write(STDERR_FILENO, text, len));
	pthread_mutex_lock(&queue.mutex);
	queue.len -= len;
	memmove(text, text + len, queue.len);
}

/* Likewise. */
static void report_dropped(void)
{
	const uint64_t dropped = queue.dropped;

	queue.dropped = 0;
	queue.is_stalled = true; /* this thread must not wait for itself */
	pthread_mutex_unlock(&queue.mutex);
	log_warn("%" PRIu64 " log lines were dropped while the log did not accept writes", dropped);
	pthread_mutex_lock(&queue.mutex);
}

static void *write_lines(void *arg)
{
	(void)arg;
	thread_ready();
	pthread_mutex_lock(&queue.mutex);
	for (;;) {
		if (queue.len > 0) {
			write_first_line();
		} else if (queue.dropped > 0) {
			report_dropped();
		} else {
			queue.is_stalled = false;
			pthread_cond_broadcast(&queue.is_empty);
			pthread_cond_wait(&queue.has_lines, &queue.mutex);
		}
	}
	return NULL;
}

static void write_directly(void)
{
	log_set_output(NULL);
}

void log_queue_start(void)
{
	thread_start("log", write_lines, NULL);
	pthread_atfork(NULL, NULL, write_directly); /* a child has no such thread */
	log_set_output(add_line);
}

void log_queue_start_for_logfile(void)
{
	if (getenv(LOGFILE_ENVIRONMENT))
		log_queue_start();
}

void log_queue_stop(void)
{
	pthread_mutex_lock(&queue.mutex);
	while (queue.len > 0)
		pthread_cond_wait(&queue.is_empty, &queue.mutex);
	pthread_mutex_unlock(&queue.mutex);
	write_directly();
}
