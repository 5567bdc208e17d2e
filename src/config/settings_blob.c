#include "settings_blob.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bulkhead/base/io.h"

int settings_blob_open(const struct settings *s, unsigned roles, const char *mark,
		       const struct buf *users)
{
	const unsigned seals = F_SEAL_SEAL | F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_WRITE;
	struct buf text;
	int fd = memfd_create("bulkhead-settings", MFD_CLOEXEC | MFD_ALLOW_SEALING), err;

	if (fd < 0)
		return -errno;
	buf_init(&text);
	settings_encode(s, roles, &text);
	if (users) {
		buf_append(&text, "", 1);
		buf_append_str(&text, mark);
		buf_append(&text, users->data, users->len);
	}
	err = io_write_all(fd, text.data, text.len);
	explicit_bzero(text.data, text.len);
	buf_free(&text);
	/* It may hold a password: nobody opens it again through /proc. */
	if (err == 0 && (fcntl(fd, F_ADD_SEALS, seals) != 0 || fchmod(fd, 0) != 0))
		err = -errno;
	/* Readers share this file position. */
	if (err == 0 && lseek(fd, 0, SEEK_SET) != 0)
		err = -errno;
	if (err != 0) {
		close(fd);
		return err;
	}
	return fd;
}
