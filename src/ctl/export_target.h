#ifndef BULKHEAD_CTL_EXPORT_TARGET_H
#define BULKHEAD_CTL_EXPORT_TARGET_H

enum export_content {
	EXPORT_CONTENT_NONE,    /* no file, no bytes, or an RDB file without keys and libraries */
	EXPORT_CONTENT_DATA,    /* any other RDB file, even a corrupt one */
	EXPORT_CONTENT_FOREIGN, /* no RDB file, or one that cannot be opened */
};

/* Tells what is lost if the file is replaced. Reads it up to its first key. */
enum export_content export_inspect(const char *path);

#endif
