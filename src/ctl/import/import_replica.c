/* The follower's side of ipc/follower.h. Without --replica, nothing here does anything. */
#include "import/import-local.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/ipc/control.h"

enum { REPORT_MS = 50, WAL_MS = 50, NO_WAL_MS = 1000 };

static struct follower_report report;

static int receive_bundle(void)
{
	static struct control_message msg;

	if (control_recv(FOLLOWER_FD, &msg) <= 0 || msg.fd < 0)
		exit(EX_USAGE);
	return msg.fd;
}

char *import_replica_begin(struct import *im)
{
	static char url[FOLLOWER_URL_MAX];

	if (recv(FOLLOWER_FD, url, sizeof(url) - 1, 0) <= 0)
		exit(EX_USAGE);
	if (import_tls_is_url(url))
		im->tls.bundle = receive_bundle();
	im->is_replica = im->is_startup = im->flushes = true;
	/* The data directory is sized for a snapshot, and writable under systemd. */
	setenv("TMPDIR", im->place->dir, 1);
	return url;
}

static void send_report(const struct import *im)
{
	report.lag_bytes = im->lag > 0 ? (uint64_t)im->lag : 0;
	report.skipped = im->losses.count;
	(void)TEMP_FAILURE_RETRY(send(FOLLOWER_FD, &report, sizeof(report), MSG_NOSIGNAL));
}

void import_replica_report(const struct import *im, enum follower_state state, uint64_t offset)
{
	static uint64_t reported_ms, bytes;
	uint64_t now_ms;

	if (!im->is_replica)
		return;
	now_ms = clock_mono_ms();
	if (state == report.state &&
	    (now_ms - reported_ms < REPORT_MS || (offset == report.offset && im->bytes == bytes &&
						  im->lag <= 0 && report.lag_bytes == 0)))
		return;
	if (im->bytes != bytes)
		report.heard_ms = now_ms;
	bytes = im->bytes;
	reported_ms = now_ms;
	report.state = state;
	report.offset = offset;
	/* FOLLOWER_LOADING is only ever sent as a request. */
	if (state != FOLLOWER_LOADING)
		send_report(im);
}

bool import_replica_may_flush(const struct import *im)
{
	char answer = 0;

	if (!im->is_replica)
		return true;
	report.state = FOLLOWER_LOADING;
	send_report(im);
	(void)TEMP_FAILURE_RETRY(recv(FOLLOWER_FD, &answer, 1, 0));
	/* Every proxy answers this between two commands, so none is still reading the old data for
	 * a client that it admitted before LOADING. */
	return answer == 1 && client_call(im->server, "CLIENT LIST TYPE master");
}

void import_replica_end(const struct import *im, bool is_caught_up)
{
	report.state = FOLLOWER_NONE;
	report.is_caught_up = is_caught_up;
	snprintf(report.why, sizeof(report.why), "%s", im->failure);
	send_report(im);
}

const struct import_address *import_replica_address(struct import *im)
{
	static struct import_address self;
	const bool uses_tls = im->tls.context != NULL;
	const char *const ports[] = { "replica-announce-port", uses_tls ? "tls-port" : "port",
				      uses_tls ? "port" : "tls-port" };

	if (!im->is_replica || im->is_in_transaction)
		return &self;
	(void)client_setting(im->server, "replica-announce-ip", self.host, sizeof(self.host));
	for (size_t i = 0; i < sizeof(ports) / sizeof(ports[0]); i++) {
		if (strcmp(client_setting(im->server, ports[i], self.port, sizeof(self.port)),
			   "0") != 0)
			break;
	}
	return &self;
}

enum follower_sync import_replica_ask_wal(struct import *im, bool is_now)
{
	const struct buf *answer =
		client_call(im->server, is_now ? "REPLCONF SYNCED NOW" : "REPLCONF SYNCED THEN");

	return answer && answer->data[0] == ':' ? (enum follower_sync)(answer->data[1] - '0')
						: FOLLOWER_WAL_FAILS;
}

/* A master asks again, without new writes, only as its ping or while a client waits. WAIT has had
 * its answer by then, so that client is in WAITAOF. */
void import_replica_note_getack(struct import *im, struct import_wal *wal)
{
	if (im->writes == wal->acked_writes && im->writes != wal->hurried_writes) {
		wal->hurried_writes = im->writes;
		(void)client_call(im->server, "REPLCONF SYNCED SOON");
	}
	wal->acked_writes = im->writes;
}

bool import_replica_watch_wal(struct import *im, struct import_wal *wal, uint64_t offset,
			      bool is_urgent)
{
	const uint64_t now_ms = clock_mono_ms(), before = wal->durable;
	const uint64_t period_ms = wal->is_absent ? NO_WAL_MS : WAL_MS;
	const bool is_new = wal->marked == wal->durable;
	/* Under appendfsync always, a new mark is durable at once. */
	const bool cannot_wait = is_urgent && is_new && !wal->is_absent;

	if (wal->durable == offset || (now_ms - wal->asked_ms < period_ms && !cannot_wait))
		return false;
	const enum follower_sync state = import_replica_ask_wal(im, is_new);

	wal->asked_ms = now_ms;
	wal->is_absent = state == FOLLOWER_NO_WAL;
	if (is_new)
		wal->marked = offset;
	if (state == FOLLOWER_SYNCED)
		wal->durable = wal->marked;
	if (wal->is_absent)
		wal->durable = wal->marked = 0;
	return wal->durable > before;
}
