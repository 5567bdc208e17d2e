/* JSONPath and Redis' legacy paths. A path that Redis accepts selects what it does there; the rest
 * of RFC 9535 follows the RFC. Any process and thread; nothing here blocks. */
#ifndef BULKHEAD_JSON_PATH_H
#define BULKHEAD_JSON_PATH_H

#include "bulkhead/json/value.h"

enum { JSON_PATH_BYTES_MAX = 256 << 10 };

/* The caller provides the two buffers, which hold the compiled path. */
struct json_path {
	struct buf *nodes, *literals;
	uint32_t first;    /* segment; 0: the path selects the root */
	bool is_legacy;    /* also set after an error */
	const char *error; /* static text, or NULL */
	size_t error_offset;
};

bool json_path_is_legacy(struct json_bytes text);
/* Compiles untrusted text. Returns false, and sets the error, if it is no path. */
bool json_path_compile(struct json_path *path, struct json_bytes text);
/* Likewise for the FT commands, where `$name` means `$.name`, as in Redis. */
bool json_path_compile_for_search(struct json_path *path, struct json_bytes text);
/* Returns true if each segment is one name or one index. */
bool json_path_is_singular(const struct json_path *path);
/* Removes the last segment of a singular path, which must have one. Returns its name, which is
 * empty for an index. */
struct json_bytes json_path_pop(struct json_path *path);

struct json_selection {
	/* Gets each match in order, and returns false to stop. It must not leave by longjmp(). */
	bool (*visit)(struct json_selection *s, struct json_value match);
	struct buf *location; /* optional: holds that of the match during a visit */
	int64_t work;         /* what is left, roughly in bytes read */
};

/* A request may spend this much work, and json_work_for() more for each document. */
enum { JSON_WORK_BASE = 32 << 20 };
int64_t json_work_for(struct json_value document);

/* Returns false if the work ran out, or a regular expression needed too much memory. */
bool json_path_select(const struct json_path *path, struct json_value root,
		      struct json_selection *s);

#endif
