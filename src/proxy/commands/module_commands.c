/* MODULE as a Redis answers that may load no modules. */
#include "bulkhead/command/modules.h"
#include "commands.h"
#include "reply/reply.h"

/* clang-format off */
#define NO_MODULES(row) \
	void proxy_##row(struct client *c, uint32_t argc, const struct arg *argv) \
	{ \
		(void)argc; \
		(void)argv; \
		client_error(c, "ERR MODULE command not allowed: this server loads no modules"); \
	}
NO_MODULES(module_load)
NO_MODULES(module_loadex)
NO_MODULES(module_unload)
/* clang-format on */

void proxy_module_list(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	modules_write_list(client_reply(c), c->resp, &proxy.settings);
	client_reply_end(c);
}
