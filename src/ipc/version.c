#include "bulkhead/ipc/version.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bulkhead/ipc/limits.h"

void version_print(const char *program, uint64_t layout)
{
	printf("%s %s, abi %u, layout %016" PRIx64 "\n", program, PACKAGE_VERSION, BH_ABI, layout);
	fflush(stdout);
}

void version_answer(int argc, char **argv, const char *program, uint64_t layout)
{
	if (argc != 2 || strcmp(argv[1], "--version") != 0)
		return;
	version_print(program, layout);
	exit(0);
}

bool version_parse(const char *text, struct version *ret)
{
	char abi[10], layout[17];
	struct version v;

	if (sscanf(text, "%31s %63[^,\n], abi %9[0-9], layout %16[0-9a-f]", v.program, v.release,
		   abi, layout) != 4)
		return false;
	v.abi = (unsigned)strtoul(abi, NULL, 10);
	v.layout = strtoull(layout, NULL, 16);
	*ret = v;
	return true;
}
