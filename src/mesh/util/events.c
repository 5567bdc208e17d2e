/* Log lines and last errors, for operators.
 *
 * Invariant: a warning that is among the last RECENT_WARNINGS is not logged again.
 */
#include "util/util.h"

#include <stdarg.h>
#include <stdio.h>

enum { LINE_SIZE = MESH_ADDRESS_SIZE + MESH_ERROR_SIZE + 64 };

/* Returns true if the text is not among the recent warnings, and adds it. */
static bool is_news(struct mesh *m, const char *text)
{
	uint64_t hash = 0;
	for (; *text != '\0'; text++)
		hash = hash * 131 + (uint8_t)*text;
	for (uint64_t i = 0; i < num_min(m->warnings, RECENT_WARNINGS); i++) {
		if (m->warning[i] == hash)
			return false;
	}
	m->warning[m->warnings++ % RECENT_WARNINGS] = hash;
	return true;
}

void events_forget_warnings(struct mesh *m)
{
	m->warnings = 0;
}

void events_log(struct mesh *m, bool is_warning, const char *fmt, ...)
{
	if (m->log == NULL)
		return;
	char line[LINE_SIZE];
	va_list args;
	va_start(args, fmt);
	vsnprintf(line, sizeof(line), fmt, args);
	va_end(args);
	if (!is_warning || is_news(m, line))
		m->log(m->log_context, is_warning, line);
}

void events_set_error(struct mesh *m, struct last_error *error, const struct mesh_stream *s,
		      const char *cause)
{
	printable_copy_string(error->text, sizeof(error->text), cause);
	error->wall_ms = m->now.wall_ms;
	if (s->link != NULL)
		events_log(m, true, "peer %s (node %u): %s", s->address, s->remote.node_id,
			   error->text);
	else
		events_log(m, true, "peer %s: %s", s->address, error->text);
}

void mesh_reject(struct mesh *m, const char *remote_address, const char *cause)
{
	char line[LINE_SIZE];
	snprintf(line, sizeof(line), "%s: %s", remote_address, cause);
	printable_copy_string(m->last_rejection, sizeof(m->last_rejection), line);
	m->rejected++;
	/* The address has a new port each time. */
	if (is_news(m, cause))
		events_log(m, true, "rejected a peer connection from %s", m->last_rejection);
}
