/* FT.CREATE, FT.ALTER, FT.DROPINDEX and the alias commands. */
#ifndef BULKHEAD_WORKER_REQUEST_INDEX_COMMANDS_H
#define BULKHEAD_WORKER_REQUEST_INDEX_COMMANDS_H

struct settings;

/* Sets their handlers, once. The settings must stay valid. */
void index_commands_install(const struct settings *s);

#endif
