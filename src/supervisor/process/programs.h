/* The executables from which the supervisor starts its children (ADR 140). */
#ifndef BULKHEAD_SUPERVISOR_PROCESS_PROGRAMS_H
#define BULKHEAD_SUPERVISOR_PROCESS_PROGRAMS_H

#include <stdbool.h>
#include <stdint.h>

#define PROGRAM_PATH_MAX 1200

/* Changes when a file is replaced or overwritten. All zero: there is no file. */
struct program_id {
	uint64_t device, inode, bytes, modified_ns;
};

/* An open executable. */
struct program {
	const char *name;
	int fd;
	struct program_id id;
	char path[PROGRAM_PATH_MAX]; /* where it was found */
};

/* ---- the installed programs ---- */

/* Finds an executable by name, or checks a path. Returns 0 or a negative errno; `path` is set
 * either way. */
int program_find(const char *name, char path[PROGRAM_PATH_MAX]);

/* Returns the identity of the file that program_find() finds. */
struct program_id program_identify(const char *name);

bool program_id_equals(struct program_id a, struct program_id b);

/* Opens the installed program. `name` must outlive it. Returns NULL and sets errno on failure. */
struct program *program_open(const char *name);

/* Accepts NULL. */
void program_close(struct program *program);

/* Executes the program in a child. `fd` is a close-on-exec copy of its descriptor, and `path` is
 * where it was found. Returns only on failure, and sets errno. */
void program_execute(int fd, const char *path, char *const *argv);

/* ---- the node's programs ---- */

/* Opens all that are installed: beside bulkheadd first, then in the installation's directories.
 * Precedes every other call of this file. Repeating it replaces no program. */
void programs_open(void);

/* Returns the node's program, which is valid until programs_adopt(). One that has been missing so
 * far is opened now. Returns NULL and sets errno on failure. */
const struct program *programs_get(const char *name);

/* The same for the start: fatal(EX_OSFILE) on failure. */
const struct program *programs_require(const char *name);

/* Takes ownership of `program`, and closes the node's previous one of that name. */
void programs_adopt(struct program *program);

/* Returns the path of a program that has been replaced or removed on disk, or NULL. */
const char *programs_find_replaced(void);

/* ---- across a crash of the supervisor; in the order of the calls ---- */

/* Before fdstore_open(). If the previous supervisor has crashed and was another program, executes
 * that one. Returns if there is none, or it fails. */
void programs_resume_supervisor(char *const *argv);

/* After a crash, returns the path that the service manager starts. Otherwise NULL. */
const char *programs_installed_supervisor(void);

/* After notify_open(): takes the programs out of the store. After a crash they are the node's. */
void programs_take_stored(void);

/* Once the start has succeeded. */
void programs_store(void);

/* At a graceful stop, so that the next start runs the installed programs. */
void programs_unstore(void);

#endif
