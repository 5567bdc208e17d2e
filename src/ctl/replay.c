#include "replay.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "bulkhead/resp/writer.h"

/* `prefix` is the start of a request in RESP. */
static bool begins_with(const char *request, size_t len, const char *prefix)
{
	return len >= strlen(prefix) && strncasecmp(request, prefix, strlen(prefix)) == 0;
}

static void follow_state(struct replay *r, const char *request, size_t len, bool is_error)
{
	static const char select[] = "*2\r\n$6\r\nSELECT\r\n";

	if (begins_with(request, len, select) && !is_error) {
		const char *line_end = memchr(request + strlen(select), '\n', len - strlen(select));

		r->next_db = strtoull(line_end + 1, NULL, 10);
	} else if (begins_with(request, len, "*1\r\n$5\r\nMULTI\r\n")) {
		r->is_in_transaction = true;
	} else if (begins_with(request, len, "*1\r\n$4\r\nEXEC\r\n")) {
		r->is_in_transaction = false;
		r->next_db = is_error ? r->db : r->next_db;
	} else if (begins_with(request, len, "*1\r\n$7\r\nDISCARD\r\n")) {
		r->is_in_transaction = false;
		r->next_db = r->db;
	}
}

bool replay_note_reply(struct replay *r, bool is_error)
{
	const char *request = r->bytes.data + r->answered;
	size_t len;

	if (r->repeated > 0) {
		r->repeated--;
		return false;
	}
	/* An error can answer a request before its end, and then the server closes. */
	if (resp_skip(request, r->sent - r->answered, &len) != RESP_READ_DONE)
		return true;
	follow_state(r, request, len, is_error);
	r->answered += len;
	r->queued = r->is_in_transaction ? r->queued + 1 : 0;
	if (r->is_in_transaction)
		return true;
	r->db = r->next_db;
	r->executed = r->answered;
	if (r->executed > r->bytes.len / 2) {
		buf_consume(&r->bytes, r->executed);
		r->sent -= r->executed;
		r->executed = r->answered = 0;
	}
	return true;
}

void replay_rewind(struct replay *r)
{
	r->sent = r->executed;
	r->repeated = r->queued;
}
