/* DIR/unsent/: the writes that a node has dropped for its primary's copy (ADR 248, 249).
 *
 *   NAME.new/    links that are being made; a crash may leave it
 *   NAME/        the checkpoints and WAL files from before the replacement, laid out like a data
 *                directory. While it has UNSENT_REQUEST_NAME, bulkhead-export has yet to read it.
 *                It stays only if NAME.resp may lack a write.
 *   NAME.resp    the transactions, as RESP commands
 *
 * NAME is the new primary's epoch, and has a suffix such as -2 if that name is taken. Each
 * transaction is
 *
 *   SELECT db | MULTI | ECHO of UNSENT_TIME_PREFIX and Unix milliseconds | commands | EXEC
 *
 * The files of release 0.4.0 are named by a time. They have no times of transactions, may have
 * commands outside MULTI, and end in UNSENT_PENDING_SUFFIX until that release had dropped the
 * writes.
 *
 * The supervisor makes all of this. Only bulkheadctl and the operator remove what is finished.
 */
#ifndef BULKHEAD_IPC_UNSENT_H
#define BULKHEAD_IPC_UNSENT_H

#include <dirent.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define UNSENT_DIR "unsent"
#define UNSENT_SUFFIX ".resp"
#define UNSENT_PENDING_SUFFIX ".pending"
#define UNSENT_TIME_PREFIX "written at "
/* In NAME/: the request of mesh/unsent.h, and the file that becomes NAME.resp. */
#define UNSENT_REQUEST_NAME "request"
#define UNSENT_OUTPUT_NAME "transactions"

/* Of bulkhead-export --unsent: the output is valid, but the links have more. */
enum { UNSENT_EXIT_INCOMPLETE = 3 };

enum unsent_kind {
	UNSENT_OTHER,
	UNSENT_FILE,       /* of transactions */
	UNSENT_UNEXPORTED, /* links with a request; or the file that is being made of them */
	UNSENT_KEPT_LINKS,
};

/* Tells what an entry of UNSENT_DIR is. Blocks on the disk. */
static inline enum unsent_kind unsent_kind_of(int dir_fd, const char *name)
{
	const char *suffix = strchrnul(name, '.');
	char request[NAME_MAX + sizeof("/" UNSENT_REQUEST_NAME)];
	struct stat st;
	const bool is_file =
		strcmp(suffix, UNSENT_SUFFIX) == 0 || strcmp(suffix, UNSENT_PENDING_SUFFIX) == 0;

	if (suffix == name || (*suffix != '\0' && !is_file) || fstatat(dir_fd, name, &st, 0) != 0 ||
	    !(is_file ? S_ISREG(st.st_mode) : S_ISDIR(st.st_mode)))
		return UNSENT_OTHER;
	snprintf(request, sizeof(request), "%.*s/" UNSENT_REQUEST_NAME, (int)(suffix - name), name);
	if (faccessat(dir_fd, request, F_OK, 0) == 0)
		return UNSENT_UNEXPORTED;
	return is_file ? UNSENT_FILE : UNSENT_KEPT_LINKS;
}

#endif
