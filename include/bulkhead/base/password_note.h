/* The comment that marks a saved password of the default user as a copy of requirepass (ADR 110).
 * The parsers and CONFIG REWRITE treat it as one of the users' lines; the supervisor reads it. */
#ifndef BULKHEAD_BASE_PASSWORD_NOTE_H
#define BULKHEAD_BASE_PASSWORD_NOTE_H

#include <string.h>

#include "bulkhead/base/lines.h"

#define PASSWORD_NOTE "# default follows requirepass:"

/* Returns the rest of the line after PASSWORD_NOTE, or NULL if the line is something else. */
static inline const char *password_note_value(const struct text_line *line)
{
	const char *at = line->start, *end = at + line->len;
	const size_t len = strlen(PASSWORD_NOTE);

	while (at < end && (*at == ' ' || *at == '\t'))
		at++;
	return (size_t)(end - at) >= len && memcmp(at, PASSWORD_NOTE, len) == 0 ? at + len : NULL;
}

#endif
