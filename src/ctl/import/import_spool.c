/* Input is validated before the import destroys anything, so it is read twice. For pipes and
 * sockets the first pass leaves a copy for the second. */
#include "import/import-local.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/io.h"
#include "bulkhead/base/mem.h"

#define TEMPLATE "/bulkhead-import.XXXXXX"

static const char *directory(void)
{
	const char *dir = getenv("TMPDIR");

	return dir && dir[0] ? dir : "/var/tmp"; /* /tmp is often in memory */
}

int import_temporary_file(char **ret_path)
{
	const size_t size = strlen(directory()) + sizeof(TEMPLATE);

	*ret_path = mem_alloc(size);
	snprintf(*ret_path, size, "%s" TEMPLATE, directory());
	return mkostemp(*ret_path, O_CLOEXEC);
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
	char *path;

	*s = (struct import_spool){ .im = im, .in = in, .fill = in->fill, .arg = in->arg };
	s->fd = import_temporary_file(&path);
	if (s->fd < 0)
		(void)fail(im, errno);
	else
		(void)unlink(path);
	mem_free(path);
	if (s->fd < 0)
		return false;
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
