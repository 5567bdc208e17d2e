#include "bulkhead/command/fingerprint.h"

#include <string.h>

#include "bulkhead/base/hash.h"

/* A key may have 512 MiB; its beginning and its length tell keys apart well enough. */
enum { KEY_BYTES_MAX = 4096 };

uint64_t command_fingerprint(const struct command *cmd, uint32_t argc, const struct arg *argv)
{
	uint64_t part[4] = { hash_xxh3(cmd->name, strlen(cmd->name)),
			     cmd->where == RUN_SPLIT ? 0 : argc, 0, 0 };
	struct key_ref ref;
	if (command_keys(cmd, argc, argv, &ref, 1) > 0) {
		const struct arg *key = &argv[ref.index];
		part[2] = key->len;
		part[3] = hash_xxh3(key->ptr, key->len < KEY_BYTES_MAX ? key->len : KEY_BYTES_MAX);
	}
	if ((cmd->flags & CMD_SCRIPT) && argc > 1)
		part[1] ^= hash_xxh3(argv[1].ptr, argv[1].len); /* another script may do */
	for (uint32_t i = 1; (cmd->traits & TRAIT_SEARCHES) && i < argc; i++)
		part[2] = part[2] * 31 + hash_xxh3(argv[i].ptr, argv[i].len); /* so may a query */
	uint64_t fp = hash_xxh3(part, sizeof(part));
	return fp != 0 ? fp : 1;
}
