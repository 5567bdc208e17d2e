/* Where an archive lies: a directory, or a bucket of an S3-compatible store. Objects have names,
 * and are written whole: whoever looks finds all of one, or none.
 *
 * All functions block, for as long as the disk or the network takes. They return 0 or a negative
 * errno, and then place_why() says more; none is fatal but place_open(). Archiver and restore.
 */
#ifndef BULKHEAD_LIBEXEC_ARCHIVE_PLACE_H
#define BULKHEAD_LIBEXEC_ARCHIVE_PLACE_H

#include <stdbool.h>
#include <stdint.h>

struct buf;
struct place;

/* Empty strings: not given. */
struct place_options {
	const char *to;       /* a path, or s3://BUCKET/PREFIX */
	const char *endpoint; /* of the store, https:// unless it has a scheme */
	const char *region;
	const char *credentials; /* path of a file; else the environment has them */
};

enum { PLACE_WHY_MAX = 512, PLACE_VERSION_MAX = 128 };

/* Ends the process with EX_CONFIG if the options cannot be right. The strings must stay. */
struct place *place_open(const struct place_options *options);
/* Opens the same place again, for use by another thread. */
struct place *place_clone(const struct place *p);
void place_close(struct place *p);
/* Why the last call failed, for people. */
const char *place_why(const struct place *p);
/* True if the same call may succeed later: the store was overloaded or unreachable. */
bool place_is_failure_temporary(const struct place *p);

/* `version` NULL: nobody else writes this name. Else it says which object is replaced, as
 * place_get() told, and says afterwards which one is there; "": none. -ESTALE: another one is
 * there, and nothing was written. A store that knows no conditions may not notice what happens at
 * the same moment. */
int place_put(struct place *p, const char *name, const struct buf *data, char *version);
/* Appends the object to `out`. -ENOENT: there is none. `version` may be NULL. */
int place_get(struct place *p, const char *name, struct buf *out, char *version);
/* -ENOENT: there is none. */
int place_size(struct place *p, const char *name, uint64_t *ret);
/* 0 also if there is none. */
int place_remove(struct place *p, const char *name);
/* Removes what an interrupted place_put() of this name may have left. */
void place_remove_partial(struct place *p, const char *name);

#endif
