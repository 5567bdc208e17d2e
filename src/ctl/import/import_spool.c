/* Input is validated before the import destroys anything, so it is read twice. For pipes and
 * sockets the first pass leaves a copy for the second. */
#include "import/import-local.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/io.h"

static const char *directory(void)
{
	const char *dir = getenv("TMPDIR");

	return dir && dir[0] ? dir : "/var/tmp"; /* /tmp is often in memory */
}

static bool fail(struct import *im, int error)
{
	return import_fail(im, EX_IOERR, "cannot write a temporary copy to %s (set TMPDIR): %s",
			   directory(), strerror(error));
}

static bool append(const struct import_spool *s, const void *bytes, size_t n)
{
	const int err = io_write_all(s->fd, bytes, n);

	return err == 0 || fail(s->im, -err);
}

static size_t fill(void *arg, void *dst, size_t n)
{
	const struct import_spool *s = arg;
	const size_t got = s->fill(s->arg, dst, n);

	return append(s, dst, got) ? got : 0;
}

bool import_spool_begin(struct import_spool *s, struct import *im, struct input *in)
{
	const size_t buffered = input_buffered(in);
	char path[PATH_MAX];

	*s = (struct import_spool){ .im = im, .in = in, .fill = in->fill, .arg = in->arg };
	if (snprintf(path, sizeof(path), "%s/bulkhead-import.XXXXXX", directory()) >= PATH_MAX)
		return fail(im, ENAMETOOLONG);
	s->fd = mkostemp(path, O_CLOEXEC);
	if (s->fd < 0)
		return fail(im, errno);
	(void)unlink(path);
	if (buffered > 0 && !append(s, in->bytes.data + in->at, buffered)) {
		close(s->fd);
		return false;
	}
	in->fill = fill;
	in->arg = s;
	return true;
}

int import_spool_end(struct import_spool *s)
{
	s->in->fill = s->fill;
	s->in->arg = s->arg;
	(void)lseek(s->fd, 0, SEEK_SET);
	return s->fd;
}
