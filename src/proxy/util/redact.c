/* Passwords in a command line: everything behind AUTH, what follows AUTH in HELLO and MIGRATE, the
 * values of CONFIG SET's sensitive settings, and whatever is said about users.
 */
#include "util/util.h"

#include "bulkhead/base/mem.h"
#include "bulkhead/base/settings.h"
#include "bulkhead/command/arg.h"

static const struct arg hidden = { (const uint8_t *)"(redacted)", 10 };

/* True if argument i is a secret. */
static bool is_secret(const struct command *cmd, const struct arg *argv, uint32_t i)
{
	switch (cmd->id) {
	case COMMAND_hello:
		return (i >= 3 && arg_is(&argv[i - 1], "auth")) ||
		       (i >= 4 && arg_is(&argv[i - 2], "auth"));
	case COMMAND_migrate:
		return i >= 7 && (arg_is(&argv[i - 1], "auth") || arg_is(&argv[i - 1], "auth2") ||
				  arg_is(&argv[i - 2], "auth2"));
	case COMMAND_config_set: {
		if (i < 3 || i % 2 == 0)
			return false;
		int id = settings_find((const char *)argv[i - 1].ptr, argv[i - 1].len);
		return id >= 0 && (settings_flags((enum settings_id)id) & SETTING_SENSITIVE);
	}
	default:
		return i >= (cmd->parent < 0 ? 1u : 2u); /* all but the command's name */
	}
}

/* Behind the last argument that may be a secret: MIGRATE's keys may have any name. */
static uint32_t secrets_end(const struct command *cmd, uint32_t argc, const struct arg *argv)
{
	struct key_ref first;
	if (cmd->id == COMMAND_migrate && command_keys(cmd, argc, argv, &first, 1) > 0 &&
	    first.index > 3)
		return first.index;
	return argc;
}

const struct arg *redact(struct redacted *r, const struct command *cmd, uint32_t argc,
			 const struct arg *argv)
{
	r->many = NULL;
	if (!(cmd->traits & TRAIT_SECRETS))
		return argv;
	struct arg *copy = r->few;
	if (argc > sizeof(r->few) / sizeof(r->few[0]))
		copy = r->many = mem_alloc(argc * sizeof(*copy));
	uint32_t end = secrets_end(cmd, argc, argv);
	for (uint32_t i = 0; i < argc; i++)
		copy[i] = i < end && is_secret(cmd, argv, i) ? hidden : argv[i];
	return copy;
}

void redact_end(struct redacted *r)
{
	mem_free(r->many);
}
