#ifndef BULKHEAD_BASE_SETTINGS_LOADMODULE_H
#define BULKHEAD_BASE_SETTINGS_LOADMODULE_H

#include "bulkhead/base/settings.h"

/* Applies `loadmodule PATH [ARGUMENT …]`, whose words are joined by spaces. Returns false with the
 * reason unless that module is built in and its arguments are valid. */
bool settings_load_module(struct settings *s, const char *words, char reason[SETTINGS_REASON_MAX]);

#endif
