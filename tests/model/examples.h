/* The rows of examples.def, as command lines. */
#ifndef BULKHEAD_TESTS_MODEL_EXAMPLES_H
#define BULKHEAD_TESTS_MODEL_EXAMPLES_H

#include <ctype.h>
#include <string.h>

#include "bulkhead/base/panic.h"
#include "bulkhead/command/table.h"

enum { EXAMPLE_BYTES_MAX = 2048 };

struct example {
	char setup[EXAMPLE_BYTES_MAX]; /* the commands to run first, each followed by "|" */
	char command[EXAMPLE_BYTES_MAX];
};

/* Appends the first `len` bytes of `text` to `out`, with "|" after each command. K becomes `key`, V
 * `value`, and N 1. */
static inline void example_expand(const char *text, size_t len, char key, char value, char *out)
{
	size_t n = strlen(out);
	BH_ASSERT(n + len + 2 <= EXAMPLE_BYTES_MAX);
	for (size_t i = 0; i < len; i++) {
		const bool is_word = i > 0 && text[i - 1] == ' ' && strchr(" ;", text[i + 1]);
		char c = text[i];
		if (c == ' ' && (n == 0 || out[n - 1] == '|'))
			continue;
		if (c == ';')
			c = '|';
		else if (is_word && c == 'K')
			c = key;
		else if (is_word && c == 'V')
			c = value;
		else if (is_word && c == 'N')
			c = '1';
		out[n++] = c;
	}
	if (n > 0 && out[n - 1] != '|')
		out[n++] = '|';
	out[n] = '\0';
}

/* Returns true if the line is a call of the command. */
static inline bool example_calls(const char *line, const struct command *cmd)
{
	for (const char *name = cmd->name; *name; name++, line++) {
		if (tolower((unsigned char)*line) != (*name == '|' ? ' ' : *name))
			return false;
	}
	return strchr(" ;", *line) != NULL;
}

/* Returns the row's example up to its last call of the command. Returns false if it has none. */
static inline bool example_of(unsigned row, struct example *ret)
{
	static const struct {
		unsigned id;
		const char *fill, *commands;
	} rows[] = {
#define EXAMPLE(id, fill, commands) { COMMAND_##id, fill, commands },
#include "examples.def"
#undef EXAMPLE
	};
	size_t i = 0;
	while (rows[i].id != row) {
		if (++i == sizeof(rows) / sizeof(rows[0]))
			return false;
	}
	const char *fill = rows[i].fill, *commands = rows[i].commands, *own = NULL;
	for (const char *at = commands; *at; at += strspn(at, "; ")) {
		if (example_calls(at, &command_table[row]))
			own = at;
		at += strcspn(at, ";");
	}
	if (!own)
		panic("the EXAMPLE of %s does not call it", command_table[row].name);
	ret->setup[0] = ret->command[0] = '\0';
	/* The keys start with another value, so that writing V changes them. */
	example_expand(fill, strlen(fill), 'A', 'W', ret->setup);
	example_expand(fill, strlen(fill), 'B', 'W', ret->setup);
	example_expand(commands, (size_t)(own - commands), 'K', 'V', ret->setup);
	example_expand(own, strcspn(own, ";"), 'K', 'V', ret->command);
	ret->command[strlen(ret->command) - 1] = '\0';
	return true;
}

#endif
