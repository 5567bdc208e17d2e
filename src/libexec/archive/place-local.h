/* The kinds of places; place.c says what each function does. */
#ifndef BULKHEAD_LIBEXEC_ARCHIVE_PLACE_LOCAL_H
#define BULKHEAD_LIBEXEC_ARCHIVE_PLACE_LOCAL_H

#include "archive-local.h"

/* No object is longer. */
enum { OBJECT_BYTES_MAX = 1 << 30 };

struct place {
	const struct place_kind {
		void (*close)(struct place *p);
		int (*put)(struct place *p, const char *name, const struct buf *data,
			   char *version);
		int (*get)(struct place *p, const char *name, struct buf *out, char *version);
		int (*size)(struct place *p, const char *name, uint64_t *ret);
		int (*remove)(struct place *p, const char *name);
		void (*remove_partial)(struct place *p, const char *name); /* may be NULL */
	} * kind;
	struct place_options options;
	char why[PLACE_WHY_MAX];
	bool is_failure_temporary;
};

/* Notes why, and returns the error. */
int place_fail(struct place *p, int error, const char *what, const char *name);
/* SHA-256 of the bytes, in hexadecimal. `text` has room for 65 characters. */
void place_sum(const struct buf *data, char *text);

struct place *directory_open(const struct place_options *options);
struct place *s3_open(const struct place_options *options);
/* Returns 0 if that version of the object is there, -ESTALE if another is, or a negative errno. */
int place_check_version(struct place *p, const char *name, const char *version);

#endif
