/* Libraries of functions in a checkpoint: written when all keys are. They change rarely, and are
 * not followed: after a change they are written again from the first, and if that happens again and
 * again, at last in one step. */
#include "checkpoint-local.h"

enum { PASSES_MAX = 8 };

static void begin_pass(struct checkpoint *c, const struct scripts *s)
{
	checkpoint_note(c, NOTE_NO_LIBRARIES, NULL, 0, NULL, 0);
	for (const struct library_version *v = s->versions; v != NULL; v = v->next) {
		const struct note_library_version head = { v->version, v->removed_ms };
		checkpoint_note(c, NOTE_LIBRARY_VERSION, &head, sizeof(head), v->name, v->name_len);
	}
	c->passes++;
	c->libraries_seen = s->library_changes;
	buf_clear(&c->libraries);
	for (const struct library *lib = s->libraries; lib != NULL; lib = lib->next)
		buf_append(&c->libraries, &lib, sizeof(lib));
}

/* The newest comes last, as they had come. */
static void write_library(struct checkpoint *c)
{
	const struct library *lib;
	c->libraries.len -= sizeof(lib);
	memcpy(&lib, c->libraries.data + c->libraries.len, sizeof(lib));
	const struct note_library head = { lib->name_len, lib->code_len, lib->functions };
	checkpoint_note(c, NOTE_LIBRARY, &head, sizeof(head), lib->data, lib->data_len);
}

bool checkpoint_libraries_go_on(struct checkpoint *c)
{
	const struct scripts *s = scripts_of(c->sh);
	if (c->passes == 0 || c->libraries_seen != s->library_changes)
		begin_pass(c, s);
	while (c->libraries.len > 0) {
		if (c->passes < PASSES_MAX && checkpoint_has_enough(c))
			return false;
		write_library(c);
	}
	return true;
}
