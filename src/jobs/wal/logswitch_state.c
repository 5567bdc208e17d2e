#include "bulkhead/log/names.h"

#include "jobs-local.h"

struct logswitch logswitch = { .dir = LOG_DIR };

bool logswitch_is_on(void)
{
	return logswitch.state == LOGSWITCH_BEGINS || logswitch.state == LOGSWITCH_WHOLE;
}

bool logswitch_has_all(void)
{
	return logswitch.state == LOGSWITCH_WHOLE;
}

bool logswitch_has_shard(uint32_t shard)
{
	return logswitch_has_all() ||
	       (logswitch.state == LOGSWITCH_BEGINS && (logswitch.saved >> shard & 1) != 0);
}
