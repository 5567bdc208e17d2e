#include "commands.h"

#include <stdio.h>
#include <stdlib.h>
#include <sysexits.h>

static const char *usage_command, *usage_text;

void usage_set(const char *command, const char *text)
{
	usage_command = command;
	usage_text = text;
}

_Noreturn void die_usage(const char *why, const char *what)
{
	fprintf(stderr, "%s: %s%s\n%s", usage_command, why, what, usage_text);
	exit(EX_USAGE);
}
