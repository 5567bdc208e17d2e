#include "bulkhead/log/names.h"

#include "jobs-local.h"

struct logswitch logswitch;
static const char *wal_dir = LOG_DIR; /* belongs to the queue DISK_DATA */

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

const char *logswitch_dir(void)
{
	return wal_dir;
}

void logswitch_set_dir(const char *name)
{
	wal_dir = name;
}
