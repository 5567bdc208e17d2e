/* bulkhead-monitor: publishes the metrics that the supervisor gives it (ADR 45).
 *
 *   bulkhead-monitor http SANDBOX
 *   bulkhead-monitor statsd SANDBOX ADDRESS INTERVAL FORMAT PREFIX TAGS
 *
 * SANDBOX is "sandbox" or "no-sandbox". The other arguments are the statsd-* settings.
 */
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/sandbox/sandbox.h"

#include "monitor-local.h"

static _Noreturn void run_statsd(char **args, bool is_sandboxed)
{
	struct statsd statsd = { .address = args[0],
				 .interval_s = (unsigned)strtoul(args[1], NULL, 10),
				 .has_tags = strcmp(args[2], "dogstatsd") == 0,
				 .prefix = args[3],
				 .tags = args[4] };

	statsd_open(&statsd);
	if (is_sandboxed)
		sandbox_enter_monitor(false);
	statsd_run(&statsd);
}

int main(int argc, char **argv)
{
	bool is_sandboxed = argc < 3 || strcmp(argv[2], "no-sandbox") != 0;

	log_open("monitor", -1);
	if (argc == 8 && strcmp(argv[1], "statsd") == 0)
		run_statsd(argv + 3, is_sandboxed);
	if (argc != 3 || strcmp(argv[1], "http") != 0)
		fatal(EX_USAGE, "this program is started by bulkheadd; see admin-port");
	http_open();
	if (is_sandboxed)
		sandbox_enter_monitor(true);
	http_serve();
}
