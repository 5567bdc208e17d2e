/* An event for the audit log (ADR 154), on its way to the supervisor. The texts are terminated, but
 * a receiver must not rely on that. Their unused bytes are zero, so equal events have equal
 * bytes. */
#ifndef BULKHEAD_IPC_AUDIT_H
#define BULKHEAD_IPC_AUDIT_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

enum audit_kind {
	AUDIT_LOGIN,
	AUDIT_DENIAL,
	AUDIT_COMMAND,
	AUDIT_CONTROL,
	AUDIT_CHANGE,
	AUDIT_KINDS
};

enum audit_result {
	AUDIT_OK,
	AUDIT_FAILED,
	AUDIT_DENIED,
	AUDIT_STARTED,
	AUDIT_UNKNOWN,
	AUDIT_OMITTED, /* stands for `count` events of its kind that found no room */
	AUDIT_RESULTS
};

struct audit_event {
	uint64_t time_ms; /* wall clock, of the first of `count` events */
	uint64_t count;
	uint32_t kind, result;
	char user[128], address[64], action[32], object[256];
};

/* The payload of REPLY_AUDITED. The beginning of the command's first argument follows. */
struct audit_call {
	uint32_t command, db, has_failed;
};

/* Appends a word to one of those texts. One that does not fit ends in "...". */
#define AUDIT_ADD(text, word, len) audit_add(text, sizeof(text), word, len)
#define AUDIT_ADD_STR(text, word) AUDIT_ADD(text, word, strlen(word))
static inline void audit_add(char *text, size_t size, const void *word, size_t len)
{
	const char *bytes = word;
	size_t at = strlen(text), i = 0;
	if (at > 0 && at + 1 < size)
		text[at++] = ' ';
	for (; i < len && at + 1 < size; i++)
		text[at++] = bytes[i] != '\0' ? bytes[i] : '?';
	if (i < len)
		memset(text + size - 4, '.', 3);
}

#endif
