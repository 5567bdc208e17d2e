/* From the setting loglevel, which has Redis' words, to the levels of base/log.h. */
#include "bulkhead/base/log.h"
#include "bulkhead/base/settings.h"

void settings_apply_log_level(const struct settings *s)
{
	static const enum log_level levels[] = {
		[LOGLEVEL_DEBUG] = LOG_LEVEL_DEBUG,   [LOGLEVEL_VERBOSE] = LOG_LEVEL_INFO,
		[LOGLEVEL_NOTICE] = LOG_LEVEL_INFO,   [LOGLEVEL_WARNING] = LOG_LEVEL_WARN,
		[LOGLEVEL_NOTHING] = LOG_LEVEL_ERROR,
	};

	log_set_level(levels[s->loglevel]);
	log_hides_user_data = s->hide_user_data_from_log;
}
