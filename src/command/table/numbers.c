#include "bulkhead/command/numbers.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bulkhead/base/hash.h"

#define LINE_START "commands "

enum { IS_INTERNAL = 1 };

_Static_assert((int)COMMAND__COUNT <= (int)COMMAND_NUMBERS_MAX, "raise it, and BH_ABI");

static uint32_t fingerprint(const struct command *cmd)
{
	char text[128];
	int len = snprintf(text, sizeof(text), "%s %d %d %d %d %d %d %d", cmd->name, cmd->arity,
			   cmd->first_key, cmd->last_key, cmd->key_step, cmd->where, cmd->merge,
			   command_is_logged(cmd));

	return (uint32_t)hash_xxh3(text, (size_t)len) << 1 | ((cmd->flags & CMD_INTERNAL) != 0);
}

const struct command_numbers *command_numbers(void)
{
	static struct command_numbers own;

	for (; own.count < COMMAND__COUNT; own.count++)
		own.fingerprint[own.count] = fingerprint(&command_table[own.count]);
	return &own;
}

bool command_numbers_extend(const struct command_numbers *newer,
			    const struct command_numbers *older, char *why, size_t size)
{
	for (uint32_t i = 0; i < older->count; i++) {
		if (i < newer->count && i < COMMAND_NUMBERS_MAX &&
		    newer->fingerprint[i] == older->fingerprint[i])
			continue;
		snprintf(why, size, "the command tables differ at number %u (%s)", i,
			 i < COMMAND__COUNT ? command_table[i].name : "unknown to this version");
		return false;
	}
	return true;
}

bool command_numbers_can_join(const struct command_numbers *newer,
			      const struct command_numbers *older, char *why, size_t size)
{
	if (!command_numbers_extend(newer, older, why, size))
		return false;
	for (uint32_t i = older->count; i < newer->count; i++) {
		if (i < COMMAND_NUMBERS_MAX && !(newer->fingerprint[i] & IS_INTERNAL))
			continue;
		snprintf(why, size, "its command table adds the internal command number %u", i);
		return false;
	}
	return true;
}

void command_numbers_print(void)
{
	const struct command_numbers *own = command_numbers();

	printf(LINE_START);
	for (uint32_t i = 0; i < own->count; i++)
		printf("%08x%c", own->fingerprint[i], i + 1 < own->count ? ' ' : '\n');
}

void command_numbers_answer(int argc, char **argv)
{
	if (argc != 2 || strcmp(argv[1], "--commands") != 0)
		return;
	command_numbers_print();
	exit(0);
}

void command_numbers_parse(const char *text, struct command_numbers *ret)
{
	const char *at = text;

	ret->count = 0;
	if (strncmp(text, LINE_START, strlen(LINE_START)) != 0)
		at = strstr(text, "\n" LINE_START);
	for (at = at ? strchr(at, ' ') : ""; *at == ' ' && ret->count < COMMAND_NUMBERS_MAX;) {
		char *end;
		uint32_t value = (uint32_t)strtoul(at, &end, 16);

		if (end == at)
			break;
		ret->fingerprint[ret->count++] = value;
		at = end;
	}
}
