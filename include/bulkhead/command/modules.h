/* The modules of Redis whose commands are built in. Clients probe for them by name. A command
 * belongs to a module by its ACL category. Any process. */
#ifndef BULKHEAD_COMMAND_MODULES_H
#define BULKHEAD_COMMAND_MODULES_H

#include "bulkhead/base/buf.h"
#include "bulkhead/command/table.h"

struct settings;

enum { ACL_FILTERS = ACL_BLOOM | ACL_CUCKOO | ACL_CMS | ACL_TOPK };

/* Returns the name of the command's module, or NULL. */
const char *modules_name_of(const struct command *cmd);
/* Appends the reply to MODULE LIST. */
void modules_write_list(struct buf *out, int resp, const struct settings *settings);
/* Appends the lines of INFO modules. */
void modules_write_info(struct buf *out, const struct settings *settings);

#endif
