/* Small files in the data directory that tell the next start about the node's state. Each is
 * replaced as a whole or appended to, durably and in the background. Only its newest content
 * matters. A failed write is repeated with each tick. A struct state_file must be static. */
#ifndef BULKHEAD_SUPERVISOR_STATE_FILE_H
#define BULKHEAD_SUPERVISOR_STATE_FILE_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"

struct node;

struct state_file {
	const char *name; /* in the working directory */
	const char *what; /* as in struct disk_job */
	/* Reports on the newest content: 0 once it is durable, or a negative errno after each
	 * failed attempt. -EBUSY means that the disk does not respond. */
	void (*on_saved)(void *arg, int err);
	void *arg;
	/* A last line tells the file from a copy of it; see state_file_strip_origin(). */
	bool has_origin;
	/* A failure is final. For an owner that then abandons the change which the file
	 * describes. */
	bool is_tried_once;

	/* Private. */
	struct state_file *next; /* of the files that have been written */
	struct buf text;
	uint64_t version;
	bool must_retry;
	bool is_saved; /* the file has `text` */
	bool is_failing;
};

/* Initializes the variable `self` for a file whose failures need only be logged. */
#define STATE_FILE_LOGGED(self, name_) \
	{ .name = name_, .what = "writing " name_, .on_saved = state_file_log, .arg = &(self) }
void state_file_log(void *file, int err);

/* Sets the content; an empty text removes the file. The text is copied. */
void state_file_save(struct state_file *file, const void *text, size_t len);

/* The same without a copy; leaves *text empty. */
void state_file_take(struct state_file *file, struct buf *text);

/* Returns the length of the content if it is on the disk, and 0 otherwise. */
size_t state_file_saved_bytes(const struct state_file *file);

/* Adds to such a content, of a file without has_origin. A crash can leave a part of `text`, so the
 * reader must be able to recognize that. The retry after a failure replaces the file. */
void state_file_append(struct state_file *file, const void *text, size_t len);

/* Removes that line from the file's text, if it has one. Returns false if the text was written to
 * another file than the one that has the name now, as after a restore from a backup. */
bool state_file_strip_origin(const struct state_file *file, struct buf *text);

/* The tick of their task: repeats each file's last attempt if it has failed. */
void state_files_retry(const struct node *node);

#endif
