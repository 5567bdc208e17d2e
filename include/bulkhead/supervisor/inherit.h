/*
 * Descriptors that the supervisor keeps when it executes its successor (ADR 43). They keep their
 * numbers. BULKHEAD_INHERITED is the number of a file with one line "NUMBER NAME" for each; other
 * releases read it, so the format is fixed. The successor takes them from fdstore.h.
 */
#ifndef BULKHEAD_SUPERVISOR_INHERIT_H
#define BULKHEAD_SUPERVISOR_INHERIT_H

#include <stdbool.h>
#include <sys/stat.h>

/* Passes `fd` to the successor under this name, unless it has been closed by then. The descriptor
 * stays the caller's. Names contain no blanks and need not be unique. */
void inherit_note(const char *name, int fd);
/* The same for a file whose status the caller has, since asking a disk for it can block. */
void inherit_note_file(const char *name, int fd, const struct stat *st);

/* Returns a descriptor that would be passed on under this name, or -1. It stays its owner's. */
int inherit_find(const char *name);

/* Calls `visit` for each descriptor from the predecessor. Returns false if the process was not
 * started by an upgrade. Once, at start. */
bool inherit_open(void (*visit)(const char *name, int fd));

/* Executes the program with the noted descriptors. Returns a negative errno if that fails. */
int inherit_exec(const char *path, char *const *argv);

#endif
