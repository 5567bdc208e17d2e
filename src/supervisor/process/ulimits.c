
#include "bulkhead/supervisor/ulimits.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <sys/resource.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/link.h"
#include "bulkhead/ipc/shardpage.h"

/* For the heap, the rings and the libraries, beside the fixed address window. */
#define OTHER_ADDRESS_BYTES (1ull << 40)

/* What a proxy needs besides its clients and one doorbell per shard, including its reserve. */
enum { PROXY_OTHER_FILES = 64 };

static void require(int resource, uint64_t bytes, const char *name, const char *reason)
{
	struct rlimit limit;

	if (getrlimit(resource, &limit) == 0 && limit.rlim_cur < bytes)
		fatal(EX_CONFIG,
		      "%s is %" PRIu64 " KiB, but %s: set it to unlimited, or at least %" PRIu64
		      " KiB",
		      name, (uint64_t)limit.rlim_cur >> 10, reason, bytes >> 10);
}

static uint64_t largest_segment(const struct settings *s)
{
	uint64_t arena = (uint64_t)s->arena_gib << 30;
	uint64_t requests =
		request_segment_bytes(BH_SHARDS_MAX, (uint32_t)s->ring_bytes, s->slab_bytes);
	uint64_t bytes = arena > requests ? arena : requests;

	return bytes > SHARDPAGE_BYTES ? bytes : SHARDPAGE_BYTES;
}

void ulimits_check(const struct settings *s)
{
	require(RLIMIT_AS, BH_MAP_END - BH_MAP_BEGIN + OTHER_ADDRESS_BYTES,
		"the address space limit (ulimit -v, LimitAS=)",
		"each process reserves addresses for all shards");
	require(RLIMIT_FSIZE, largest_segment(s), "the file size limit (ulimit -f, LimitFSIZE=)",
		"it also applies to the sparse files of the shared memory");
}

/* Each proxy has the whole limit, and one that is full leaves new connections to the others. */
static int clients_allowed(const struct settings *s)
{
	const rlim_t others = PROXY_OTHER_FILES + (rlim_t)s->shards;
	struct rlimit files;

	if (getrlimit(RLIMIT_NOFILE, &files) != 0 || files.rlim_cur > INT_MAX / BH_PROXIES_MAX)
		return INT_MAX;
	return (files.rlim_cur > others ? (int)(files.rlim_cur - others) : 1) * s->proxies;
}

void ulimits_limit_maxclients(struct settings *s)
{
	const int allowed = clients_allowed(s);

	if (s->maxclients > allowed)
		s->maxclients = allowed;
}

void ulimits_lower_maxclients(struct settings *s)
{
	const int wanted = s->maxclients;

	ulimits_limit_maxclients(s);
	if (s->maxclients < wanted)
		log_warn("maxclients is lowered from %d to %d by the open file limit; raise "
			 "ulimit -n or LimitNOFILE= to %d",
			 wanted, s->maxclients,
			 (wanted + s->proxies - 1) / s->proxies + PROXY_OTHER_FILES + s->shards);
}

bool ulimits_allow_maxclients(const struct settings *s, char reason[SETTINGS_REASON_MAX])
{
	const int allowed = clients_allowed(s);

	if (s->maxclients > allowed)
		snprintf(reason, SETTINGS_REASON_MAX,
			 "the open file limit (ulimit -n) allows a maxclients of at most %d",
			 allowed);
	return s->maxclients <= allowed;
}
