#include "bulkhead/command/permission.h"

#include <stdio.h>

#define DEBUG_NOT_ALLOWED \
	"ERR DEBUG command not allowed. If the enable-debug-command option is set to \"local\", " \
	"you can run it from a local connection, otherwise you need to set this option in the " \
	"configuration file, and then restart the server."

const char *permission_refusal(const struct permissions *p, const struct command *cmd)
{
	bool is_debug = cmd->id == COMMAND_debug || cmd->parent == COMMAND_debug;
	if (is_debug && !p->may_debug)
		return DEBUG_NOT_ALLOWED;
	if (!p->is_authenticated && !(cmd->flags & CMD_NO_AUTH))
		return "NOAUTH Authentication required.";
	return NULL;
}

const char *permission_denial(const struct arg *user_name, const struct command *cmd,
			      enum acl_verdict verdict)
{
	static char text[ACL_NAME_MAX + 128];
	if (verdict == ACL_DENIED_KEY)
		return "No permissions to access a key";
	if (verdict == ACL_DENIED_CHANNEL)
		return "No permissions to access a channel";
	snprintf(text, sizeof(text), "User %.*s has no permissions to run the '%s' command",
		 (int)user_name->len, (const char *)user_name->ptr, cmd->name);
	return text;
}
