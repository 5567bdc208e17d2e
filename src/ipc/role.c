#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/control.h"

const char *role_name(enum role role)
{
	switch (role) {
	case ROLE_SUPERVISOR:
		return "supervisor";
	case ROLE_PROXY:
		return "proxy";
	case ROLE_WORKER:
		return "worker";
	case ROLE_CTL:
		return "ctl";
	case ROLE_GOSSIP:
		return "gossip";
	case ROLE_SEARCH:
		return "search";
	case ROLE__COUNT:
		break;
	}
	BH_NEVER("not a role");
}
