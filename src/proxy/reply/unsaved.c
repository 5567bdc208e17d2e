#include "reply/reply.h"

#include <string.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/resp/writer.h"

#define PREFIX "MISCONF Errors writing to the AOF file: "
#define ERR_UNSAVED_WRITE PREFIX "the change is in memory, but not on the disk"
#define ERR_UNSAVED_READ PREFIX "the reply could show a change that is not on the disk"

/* The worker's own refusal names the disk's error, and says that nothing has run. */
static bool is_refusal(const struct reply_head *head, const uint8_t *payload)
{
	static const char start[] = "-MISCONF ";
	return head->kind == REPLY_INLINE && head->len >= sizeof(start) &&
	       memcmp(payload, start, sizeof(start) - 1) == 0;
}

/* Other errors are replaced too: WRONGTYPE or a script's error can show a write. */
const char *unsaved_reply_error(const struct command *cmd, const struct reply_head *head,
				const uint8_t *payload)
{
	if ((head->flags & REPLY_IS_RETRY) || !command_touches_data(cmd) ||
	    is_refusal(head, payload))
		return NULL;
	/* A script keeps the writes that it has made before an error. */
	const bool has_failed = (head->flags & REPLY_IS_ERROR) && !(cmd->flags & CMD_SCRIPT);
	const bool is_unchanged = (cmd->flags & CMD_READONLY) || (head->flags & REPLY_IS_UNCHANGED);
	return is_unchanged || has_failed ? ERR_UNSAVED_READ : ERR_UNSAVED_WRITE;
}

void unsaved_note_part(struct pending *p, const struct reply_head *head)
{
	const struct command *cmd = &command_table[p->command];
	p->has_changed |= command_is_logged(cmd) && !(cmd->flags & CMD_READONLY) &&
			  !(head->flags & REPLY_IS_UNCHANGED);
}

void unsaved_join_parts(struct pending *p)
{
	static const char of_read[] = "-" ERR_UNSAVED_READ "\r\n";
	for (unsigned i = 0; p->has_changed && i < p->parts_total; i++) {
		struct buf *reply = &p->parts[i].reply;
		if (reply->len != sizeof(of_read) - 1 ||
		    memcmp(reply->data, of_read, reply->len) != 0)
			continue;
		buf_clear(reply);
		resp_write_error(reply, ERR_UNSAVED_WRITE);
	}
}

const char *unsaved_read_error(void)
{
	const struct cluster_mode mode = cluster_mode(&proxy.settings);
	if (!mode.holds_replies || mode.replies_need_majority)
		return NULL;
	for (unsigned s = 0; s < proxy.shard_count; s++) {
		const struct log_words *log = &proxy.shards[s].page->log;
		if (log_words_refusal(log) != 0 && log->stable < log->end)
			return ERR_UNSAVED_READ;
	}
	return NULL;
}
