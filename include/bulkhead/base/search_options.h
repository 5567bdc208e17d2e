/* The names that FT.CONFIG and the arguments of `loadmodule` have for the search settings. */
#ifndef BULKHEAD_BASE_SEARCH_OPTIONS_H
#define BULKHEAD_BASE_SEARCH_OPTIONS_H

#include "bulkhead/base/settings.h"

struct search_option {
	const char *name;
	enum settings_id setting;
};

/* The last row has no name. */
extern const struct search_option search_options[];

/* Returns the option with this name in any case, or NULL. */
const struct search_option *search_option_find(const char *name, size_t len);

#endif
