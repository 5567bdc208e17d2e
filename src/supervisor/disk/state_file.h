/* Small files in the data directory that tell the next start about the node's state. Each is
 * replaced as a whole, durably and in the background. Only its newest content matters. */
#ifndef BULKHEAD_SUPERVISOR_DISK_STATE_FILE_H
#define BULKHEAD_SUPERVISOR_DISK_STATE_FILE_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"

struct state_file {
	const char *name; /* in the working directory */
	const char *what; /* as in struct disk_job */
	/* Reports on the newest content: 0 once it is durable, or a negative errno after each
	 * failed attempt. -EBUSY means that the disk does not respond. */
	void (*on_saved)(void *arg, int err);
	void *arg;
	/* A last line tells the file from a copy of it; see state_file_strip_origin(). */
	bool has_origin;

	/* Private. */
	struct buf text;
	uint64_t version;
	bool must_retry;
};

/* Sets the content; an empty text removes the file. The text is copied. */
void state_file_save(struct state_file *file, const void *text, size_t len);

/* Removes that line from the file's text, if it has one. Returns false if the text was written to
 * another file than the one that has the name now, as after a restore from a backup. */
bool state_file_strip_origin(const struct state_file *file, struct buf *text);

/* Repeats the last attempt if it has failed. */
void state_file_retry(struct state_file *file);

#endif
