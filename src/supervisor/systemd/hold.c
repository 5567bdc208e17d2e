#include "systemd/hold.h"

#include <unistd.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"

#include "systemd/notify.h"

enum { ASK_EVERY_S = 10 };

/* Signals still have their default action at the start, so SIGTERM ends this, and systemctl restart
 * begins anew with the same descriptors. */
static void wait_for_operator(const char *text)
{
	log_error("startup failed, but the previous instance's data is still in shared memory. "
		  "Fix the cause, then run systemctl restart. To discard that memory and recover "
		  "from disk, run systemctl stop, then start");
	for (;;) {
		notify_send("EXTEND_TIMEOUT_USEC=%d\nSTATUS=Failed, keeping the data: %.400s",
			    3 * ASK_EVERY_S * 1000000, text);
		sleep(ASK_EVERY_S);
	}
}

void hold_begin(void)
{
	fatal_set_hook(wait_for_operator);
}

void hold_end(void)
{
	fatal_set_hook(NULL);
}
