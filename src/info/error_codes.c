#include "bulkhead/info/error_codes.h"

#include <string.h>

#include "bulkhead/ipc/proxypage.h"

/* tests/process/test_admin_port.py compares this list with the error texts in the sources. */
static const char *const builtin[] = {
	"BUSY",         "BUSYGROUP", "BUSYKEY",     "CLUSTERDOWN", "CROSSSLOT",    "DENIED",
	"ERR",          "EXECABORT", "INPROG",      "INVALIDOBJ",  "IOERR",        "LOADING",
	"MASTERDOWN",   "MISCONF",   "MOVED",       "NOAUTH",      "NOGOODSLAVE",  "NOGROUP",
	"NOMASTERLINK", "NOPERM",    "NOPROTO",     "NOQUORUM",    "NOREPLICAS",   "NOSCRIPT",
	"NOTBUSY",      "OOM",       "QUARANTINED", "READONLY",    "SNAPSHOTLOST", "STEPPEDDOWN",
	"TESTFAILED",   "TRYAGAIN",  "UNBLOCKED",   "UNCERTAIN",   "WORKERLOST",   "WRONGPASS",
	"WRONGTYPE",
};

enum { BUILTIN_COUNT = sizeof(builtin) / sizeof(builtin[0]) };
_Static_assert(ERROR_CODES_SHARED + BUILTIN_COUNT <= ERROR_CODES_MAX, "each always finds a place");

bool error_code_is_builtin(const char *code, size_t n)
{
	for (size_t i = 0; i < BUILTIN_COUNT; i++) {
		if (strlen(builtin[i]) == n && memcmp(builtin[i], code, n) == 0)
			return true;
	}
	return false;
}
