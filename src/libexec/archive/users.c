/*
 * The archive has the latest users, not those of each moment: a restore must revive no password.
 *
 * A node that has lost its disk starts with only its configured users, which must not replace the
 * archived ones. So the object has a copy of bulkhead.users for each data directory, oldest first:
 *
 *   (since, the time of that directory's first copy | the file, as a byte string)... | CRC-32C
 *
 * A restore takes the copy of the directory that was in use at its time, and all later ones. The
 * supervisor merges them by the users' versions.
 */
#include "archive-local.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/newfile.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/crdt/wire.h"
#include "bulkhead/ipc/saved_users.h"

#define OBJECT_NAME "users"
#define SINCE_NAME "archive-users" /* in the data directory */

enum { EARLIER_BYTES_MAX = PIECE_BYTES }; /* of other directories, beyond which the oldest go */

static int read_in(const char *dir, const char *name, struct buf *out)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	return io_read_file(path, USERS_FILE_BYTES_MAX, out);
}

/* The file gets the directory's owner, because root restores for the server's user. */
static int write_in(const char *dir, const char *name, const void *bytes, size_t len)
{
	static struct newfile file;
	char path[PATH_MAX];
	struct stat st;

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	int err = stat(dir, &st) == 0 ? newfile_open(&file, path, "new") : -errno;

	if (err != 0)
		return err;
	err = geteuid() == 0 && fchown(file.fd, st.st_uid, st.st_gid) != 0
		      ? -errno
		      : io_write_all(file.fd, bytes, len);
	if (err == 0)
		return newfile_keep(&file);
	newfile_drop(&file);
	return err;
}

/* Returns 0 if the directory's users have never been archived. */
static uint64_t read_since(const char *dir)
{
	struct buf bytes = { 0 };

	(void)read_in(dir, SINCE_NAME, &bytes);
	struct wire in = wire_of(slice_of_buf(&bytes));
	const uint64_t since_ms = wire_u64(&in);

	buf_free(&bytes);
	return since_ms;
}

/* Removes the checksum. Returns false, and empties the object, if it is corrupt. */
static bool verify(struct buf *object)
{
	struct wire in = wire_of(slice_of_buf(object));
	const struct slice copies = wire_take(&in, object->len - sizeof(uint64_t));
	const bool is_intact = wire_u64(&in) == crc32c(0, copies.ptr, copies.len) && !in.is_bad;

	object->len = is_intact ? copies.len : 0;
	return is_intact;
}

static int upload(struct archiver *a, uint64_t own_ms, const struct buf *users)
{
	char version[PLACE_VERSION_MAX] = "";
	struct buf old = { 0 }, object = { 0 };
	int err = place_get(a->place, OBJECT_NAME, &old, version);

	if (err == 0 && !verify(&old))
		log_warn("replacing the archive's copy of the users, which is corrupt");
	for (struct wire in = wire_of(slice_of_buf(&old)); in.left > 0;) {
		const uint64_t since_ms = wire_u64(&in);
		const struct slice copy = wire_bytes(&in);

		if (since_ms == own_ms || in.left > EARLIER_BYTES_MAX)
			continue;
		wire_put_u64(&object, since_ms);
		wire_put_bytes(&object, copy);
	}
	wire_put_u64(&object, own_ms);
	wire_put_bytes(&object, slice_of_buf(users));
	wire_put_u64(&object, crc32c(0, object.data, object.len));
	/* S3 denies access to a missing object if the key may not list the bucket. With the empty
	 * version, the write fails if the object does exist. */
	if (err == 0 || err == -ENOENT || err == -EACCES)
		err = place_put(a->place, OBJECT_NAME, &object, version);
	buf_free(&old);
	buf_free(&object);
	return err == 0 ? 0 : archiver_refused(a, err);
}

int users_archive(struct archiver *a)
{
	static uint64_t copied; /* a digest of the users, and of the session that has copied them */
	uint64_t since_ms = 0, digest[2];
	struct buf users = { 0 };
	int err = read_in(a->dir, USERS_FILE_NAME, &users);

	if (err == -ENOENT)
		return 0;
	if (err == 0 && (since_ms = read_since(a->dir)) == 0) {
		since_ms = clock_real_ms();
		err = write_in(a->dir, SINCE_NAME, &since_ms, sizeof(since_ms));
	}
	hash_xxh3_pair(a->session, sizeof(a->session), users.data, users.len, digest);
	if (err != 0)
		snprintf(a->why, sizeof(a->why), "cannot copy the users from %.300s: %s", a->dir,
			 strerror(-err));
	else if (digest[0] != copied && (err = upload(a, since_ms, &users)) == 0)
		copied = digest[0];
	buf_free(&users);
	return err;
}

/* Leaves `object` empty if the archive has no users. */
static void download(const struct restore_request *r, struct buf *object)
{
	int err;

	for (unsigned attempt = 0;; attempt++) {
		buf_clear(object);
		err = place_get(r->place, OBJECT_NAME, object, NULL);
		/* S3 denies access to a missing object if the key may not list the bucket. */
		if (err == -EACCES)
			log_warn("restoring no replicated users: %s", place_why(r->place));
		if (err == 0 || err == -ENOENT || err == -EACCES)
			break;
		if (attempt == r->retries || !place_is_failure_temporary(r->place))
			fatal(EX_UNAVAILABLE, "cannot read the archive's users: %s",
			      place_why(r->place));
		sleep(1);
	}
	if (err != 0)
		buf_clear(object);
	else if (!verify(object) && !r->accepts_loss)
		fatal(EX_DATAERR, "the archive's copy of the users is corrupt; --accept-data-loss "
				  "restores the data without them");
}

void users_restore(const struct restore_request *request, uint64_t time_ms)
{
	struct buf own = { 0 }, object = { 0 }, copies = { 0 };
	const uint64_t own_ms =
		read_in(request->dir, USERS_FILE_NAME, &own) == 0 ? read_since(request->dir) : 0;

	if (own_ms == 0 || own_ms > time_ms)
		download(request, &object);
	for (struct wire in = wire_of(slice_of_buf(&object)); in.left > 0;) {
		if (wire_u64(&in) <= time_ms)
			buf_clear(&copies);
		wire_put_bytes(&copies, wire_bytes(&in));
	}
	if (copies.len > 0 && !request->is_trial) {
		const int err =
			write_in(request->dir, USERS_RESTORED_NAME, copies.data, copies.len);

		if (err != 0)
			fatal(EX_CANTCREAT, "cannot write %s/" USERS_RESTORED_NAME ": %s",
			      request->dir, strerror(-err));
	}
	buf_free(&own);
	buf_free(&object);
	buf_free(&copies);
}
