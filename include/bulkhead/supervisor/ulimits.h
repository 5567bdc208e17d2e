/* Resource limits that the children inherit. */
#ifndef BULKHEAD_SUPERVISOR_ULIMITS_H
#define BULKHEAD_SUPERVISOR_ULIMITS_H

#include "bulkhead/base/settings.h"

/* fatal(EX_CONFIG), naming the limit, if the shared memory cannot be created or mapped under it. */
void ulimits_check(const struct settings *s);

/* Lowers maxclients, with a warning, to what the open file limit allows. */
void ulimits_lower_maxclients(struct settings *s);
/* The same without the warning. */
void ulimits_limit_maxclients(struct settings *s);

/* Returns false, with the reason, if the open file limit does not allow maxclients. */
bool ulimits_allow_maxclients(const struct settings *s, char reason[SETTINGS_REASON_MAX]);

#endif
