#include "reply/unsaved.h"

#include <string.h>

#include "bulkhead/base/cluster_mode.h"
#include "proxy.h"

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
	return (cmd->flags & CMD_READONLY) || has_failed ? ERR_UNSAVED_READ : ERR_UNSAVED_WRITE;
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
