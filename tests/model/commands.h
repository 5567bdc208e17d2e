/* Random commands of every kind that a shard runs, on few keys, so that they meet. A shape is a
 * command line with letters for what is made up. */
#ifndef BULKHEAD_TESTS_MODEL_COMMANDS_H
#define BULKHEAD_TESTS_MODEL_COMMANDS_H

#include "../unit/harness.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/store/effect.h"

enum { WORDS_MAX = 16, WORD_BYTES_MAX = 4096, SHAPES_MAX = 12 };

struct shapes {
	enum command_id row;
	const char *shape[SHAPES_MAX]; /* NULL behind the last one; none: the row's EXAMPLE */
};

struct commands {
	struct harness *on; /* the shard whose data the words may name */
	struct rng rng;
	const char *tag;    /* in front of all keys; may be NULL */
	struct buf payload; /* of the last DUMP that found something */
	bool has_modules;   /* their commands are drawn too, which gives a seed another history */
	char words[WORDS_MAX][WORD_BYTES_MAX];
	struct arg argv[WORDS_MAX]; /* the line that was made last */
	uint32_t argc;
};

/* Rows that end the process on purpose, and others that no line can stand for. */
bool commands_leave_out(enum command_id row);
/* NULL: there are none. */
const struct shapes *commands_of(unsigned row);
/* So that all commands meet all states; FLUSH… and SWAPDB rarely. */
const struct shapes *commands_any_row(struct commands *g);
/* Has any command effects of the kind? */
bool commands_tell(enum effect_kind kind);
/* Any row, but mostly one whose effects may be of the kind. */
const struct shapes *commands_row_for(struct commands *g, enum effect_kind kind);
/* Makes a line of the shape; of any of the row's. */
void commands_line(struct commands *g, const char *shape);
void commands_row_line(struct commands *g, const struct shapes *s);
/* After DUMP: its reply is what RESTORE gets. */
void commands_keep_payload(struct commands *g);

#endif
