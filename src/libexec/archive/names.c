#include <inttypes.h>
#include <stdio.h>

#include "archive-local.h"

void name_log(char name[OBJECT_NAME_MAX], const char *session, unsigned shard, uint64_t at)
{
	snprintf(name, OBJECT_NAME_MAX, "%s/shard-%u/%020" PRIu64 ".log", session, shard, at);
}

void name_checkpoint(char name[OBJECT_NAME_MAX], const struct archived_checkpoint *c, uint64_t n)
{
	snprintf(name, OBJECT_NAME_MAX, "%s/shard-%u/%020" PRIu64 ".checkpoint.%06" PRIu64,
		 c->session, c->shard, c->cut, n);
}
