/* After the loss of a disk, the replacement server often starts before anyone has restored it. It
 * begins a new history, which is then the latest, although all data is in the one before.
 *
 * Such a history has no checkpoint at its beginning. Neither has that of a small dataset that was
 * restored, or copied from a member's peers. But their logs begin with writes from the time of the
 * earlier history, and the log of a server that started empty does not. */
#include "ancestry.h"

#include <sys/param.h>
#include <sysexits.h>

#include "bulkhead/base/panic.h"
#include "download.h"

static bool has_write_before(const struct restore_request *r, const struct archived_log *log,
			     uint64_t time_ms)
{
	char name[OBJECT_NAME_MAX];
	struct buf data = { 0 };
	struct wal_view frame;
	bool has_write = false, is_membership = false;

	name_log(name, log->session, log->shard, 0);
	if (download_object(r->place, name, r->retries, &data) != 0)
		fatal(EX_UNAVAILABLE, "%s", place_why(r->place));
	object_unpack(name, &data);
	for (uint64_t at = 0; !has_write && at < data.len &&
			      wal_frame_read(data.data + at, data.len - at, at, &frame);
	     at += frame.bytes) {
		const uint64_t written_ms = restore_inspect_frame(&frame, &is_membership);

		has_write = written_ms != 0 && written_ms <= time_ms;
	}
	buf_free(&data);
	return has_write;
}

const struct history *ancestry_find_hidden(const struct restore_request *request,
					   const struct manifest *m, const struct history *chosen)
{
	const struct manifest before = { m->history, (size_t)(chosen - m->history) };
	const struct history *earlier = manifest_choose(&before, request->time_ms);

	if (!earlier || (request->time_ms != UINT64_MAX && earlier->reached_ms < request->time_ms))
		return NULL;
	for (unsigned i = 0; i < chosen->shards; i++) {
		if (!chosen->begins_empty[i])
			return NULL;
	}
	for (const struct archived_log *log = chosen->log; log < chosen->log + chosen->logs;
	     log++) {
		if (log->from == 0 && log->to > 0 &&
		    has_write_before(request, log, MIN(earlier->reached_ms, chosen->begun_ms)))
			return NULL;
	}
	return earlier;
}
