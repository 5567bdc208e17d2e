/* What the proxy tells an import about other clients (ipc/import.h). */
#ifndef BULKHEAD_PROXY_COMMANDS_CRDT_COMMANDS_H
#define BULKHEAD_PROXY_COMMANDS_CRDT_COMMANDS_H

#include "proxy.h"

/* Returns true if the command may write to a database that an import has reserved. */
bool crdt_import_refuses(const struct client *c, const struct command *cmd, uint32_t argc,
			 const struct arg *argv);
/* Reports the command to the supervisor if it may write. Returns false if it has to wait for an
 * import's flush. Due only in import mode. */
bool crdt_import_admits(const struct client *c, const struct command *cmd, uint32_t argc,
			const struct arg *argv);

#endif
