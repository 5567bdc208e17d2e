#include "import/import.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "bulkhead/feed/reader.h"
#include "bulkhead/resp/writer.h"

bool import_history_follow(struct import *im, struct import_history *h, uint64_t *ret_likely)
{
	const struct buf *answer = client_call(im->server, "REPLCONF FOLLOW");
	struct feed_history *at = &h->at;
	uint64_t *const fields[] = { &at->offset, &at->since, &at->tested, &at->db, ret_likely };
	char line[256], *next = line + FEED_REPLID_SIZE;

	if (!answer || answer->data[0] != '+' || answer->len <= FEED_REPLID_SIZE)
		return false;
	snprintf(line, sizeof(line), "%.*s", (int)answer->len, answer->data);
	memcpy(at->replid, line + 1, FEED_REPLID_SIZE - 1);
	for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++)
		*fields[i] = strtoull(next, &next, 10);
	return true;
}

void import_history_begin(struct import *im, struct import_history *h, const char *replid,
			  uint64_t offset)
{
	char size[32];

	(void)client_setting(im->server, "repl-backlog-size", size, sizeof(size));
	h->backlog_max = MIN(strtoull(size, NULL, 10), FEED_BACKLOG_BYTES);
	if (offset != h->at.offset || h->at.replid[0] == '\0') {
		/* What precedes this offset is unknown, so it may be a write and a test. */
		h->at.offset = h->at.since = h->at.tested = offset;
		h->backlog.len = 0;
	}
	snprintf(h->at.replid, sizeof(h->at.replid), "%s", replid);
	h->writes = im->writes;
}

bool import_history_resume(struct import *im)
{
	const struct buf *answer = client_call(im->server, "REPLCONF RESUMED");

	return answer && strncmp(answer->data, ":1", 2) == 0 && im->losses.count == 0;
}

/* It grows to twice its limit, so that the bytes are rarely moved. */
static void extend_backlog(struct import_history *h, const char *bytes, size_t len)
{
	if (len >= h->backlog_max) {
		h->backlog.len = 0;
		bytes += len - h->backlog_max;
		len = h->backlog_max;
	} else if (h->backlog.len + len > 2 * h->backlog_max) {
		buf_consume(&h->backlog, h->backlog.len + len - h->backlog_max);
	}
	buf_append(&h->backlog, bytes, len);
}

bool import_history_add(struct import *im, struct import_history *h, const char *bytes, size_t len,
			bool is_getack)
{
	extend_backlog(h, bytes, len);
	h->open_bytes += len;
	if (im->is_in_transaction) {
		h->is_in_test |= is_getack;
		return !(h->is_in_test && h->doubts_tests);
	}
	h->at.offset += h->open_bytes;
	h->at.db = im->stream_db;
	if (h->writes != im->writes)
		h->at.since = h->at.offset;
	if (h->is_in_test)
		h->at.tested = h->at.offset + FEED_GETACK_BYTES;
	h->writes = im->writes;
	h->open_bytes = 0;
	h->is_in_test = false;
	return true;
}

static void discard_transaction(struct import *im, struct import_history *h)
{
	(void)client_call(im->server, "DISCARD");
	im->is_in_transaction = h->is_in_test = false;
	im->selected_db = IMPORT_DB_NONE;
	im->stream_db = h->at.db;
	h->backlog.len -= MIN(h->backlog.len, h->open_bytes);
	h->open_bytes = 0;
}

void import_history_end(struct import *im, struct import_history *h, bool is_trusted)
{
	const struct feed_history *at = &h->at;
	const uint64_t numbers[] = { at->offset, at->since, at->tested, at->db };

	if (im->is_in_transaction)
		discard_transaction(im, h);
	client_finish(im->server);
	if (!is_trusted || im->losses.count > 0 || im->failure[0] || im->server->failure[0])
		return;
	const size_t len = MIN(h->backlog.len, h->backlog_max);
	struct buf *out = client_begin(im->server, "REPLCONF", 7);

	buf_reserve(&h->backlog, 0);
	resp_write_bulk_str(out, "UNFOLLOW");
	resp_write_bulk_str(out, at->replid);
	for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
		resp_write_bulk_int(out, (int64_t)numbers[i]);
	resp_write_bulk(out, h->backlog.data + h->backlog.len - len, len);
	client_sent(im->server, ABOUT_ANSWER, 0, at->offset, NULL, 0);
	client_finish(im->server);
}
