#include "systemd/systemd-local.h"

#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/supervisor/notify.h"

static void exit_for_retry(const char *text)
{
	log_error("startup failed, but the data is still kept in memory, and systemd retries until "
		  "the cause is fixed; `systemctl stop` discards the memory");
	notify_send("STATUS=Failed, keeping the data: %.400s", text);
	_exit(EX_TEMPFAIL);
}

static void report_failure(const char *text)
{
	notify_send("STATUS=Failed: %.400s", text);
}

void hold_begin(void)
{
	fatal_set_hook(exit_for_retry);
}

void hold_end(void)
{
	fatal_set_hook(report_failure);
}
