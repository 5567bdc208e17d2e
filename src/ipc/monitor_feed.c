#include "bulkhead/ipc/monitor.h"

#include <errno.h>
#include <poll.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/clock.h"

enum { PATIENCE_MS = 2000, READ_BYTES = 65536 };

static struct buf answer;
static bool is_pending; /* a request is unanswered */
static uint64_t answered_ms;

/* Reads what has arrived. True if the answer is complete; its length is then removed. */
static bool receive(void)
{
	uint32_t len;
	ssize_t n;

	do {
		buf_reserve(&answer, READ_BYTES);
		n = read(MONITOR_FEED_FD, answer.data + answer.len, READ_BYTES);
		answer.len += n > 0 ? (size_t)n : 0;
	} while (n > 0);
	if (n == 0 || (errno != EAGAIN && errno != EINTR))
		exit(0);
	if (answer.len < sizeof(len))
		return false;
	memcpy(&len, answer.data, sizeof(len));
	if (answer.len < sizeof(len) + len)
		return false;
	buf_consume(&answer, sizeof(len));
	is_pending = false;
	return true;
}

const struct buf *monitor_fetch_next(void)
{
	struct pollfd feed = { .fd = MONITOR_FEED_FD, .events = POLLIN };

	if (is_pending)
		return receive() ? &answer : NULL;
	buf_clear(&answer);
	if (write(MONITOR_FEED_FD, "?", 1) != 1)
		exit(0);
	is_pending = true;
	while (!receive()) {
		if (poll(&feed, 1, PATIENCE_MS) == 0)
			return NULL;
	}
	return &answer;
}

const struct buf *monitor_fetch(void)
{
	if (is_pending && !receive())
		return NULL;
	if (answered_ms != 0 && clock_mono_ms() - answered_ms <= MONITOR_PAUSE_MS)
		return &answer;
	if (!monitor_fetch_next())
		return NULL;
	answered_ms = clock_mono_ms();
	return &answer;
}
