#include "wal/logswitch_state.h"

#include "bulkhead/log/names.h"

static const char *wal_dir = LOG_DIR; /* belongs to the queue DISK_DATA */

bool logswitch_is_on(const struct supervisor *sup)
{
	return sup->log.state == LOGSWITCH_BEGINS || sup->log.state == LOGSWITCH_WHOLE;
}

bool logswitch_has_all(const struct supervisor *sup)
{
	return sup->log.state == LOGSWITCH_WHOLE;
}

bool logswitch_has_shard(const struct slot *worker)
{
	const struct supervisor *sup = worker->sup;

	return logswitch_has_all(sup) ||
	       (sup->log.state == LOGSWITCH_BEGINS && (sup->log.saved >> worker->index & 1) != 0);
}

const char *logswitch_dir(void)
{
	return wal_dir;
}

void logswitch_set_dir(const char *name)
{
	wal_dir = name;
}
