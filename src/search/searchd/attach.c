#include "attach.h"

#include <unistd.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/logfile.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/procfd.h"
#include "bulkhead/ipc/proxypage.h"
#include "bulkhead/ipc/startup.h"
#include "activity.h"
#include "graphs.h"
#include "handover.h"
#include "heap.h"
#include "images.h"
#include "links.h"

static void take_segment(const struct control_message *msg)
{
	const struct control_segment *seg = (const void *)msg->payload;
	const uint64_t i = seg->index;
	BH_ASSERT(i < BH_SHARDS_MAX);
	switch (seg->kind) {
	case SEGMENT_CRASHPAGE:
		searchd.crash = startup_map(msg, seg, 0, true);
		crashpage_own(searchd.crash, searchd.generation, activity_describe);
		break;
	case SEGMENT_CLOCK:
		searchd.clock = startup_map(msg, seg, 0, false);
		hash_set_seed(searchd.clock->hash_seed);
		break;
	case SEGMENT_SEARCHPAGE:
		searchd.page = startup_map(msg, seg, 0, true);
		break;
	case SEGMENT_ARENA:
		searchd.views[i].arena =
			startup_map(msg, seg, BH_ARENA_BASE + i * BH_ARENA_STRIDE, false);
		searchd.views[i].bytes = seg->bytes;
		searchd.shards++;
		break;
	case SEGMENT_SHARDPAGE:
		searchd.views[i].page =
			startup_map(msg, seg, BH_SHARDPAGE_BASE + i * BH_SHARDPAGE_STRIDE, false);
		heap_watch(seg->index, &searchd.views[i].page->claim.booked_bytes);
		break;
	case SEGMENT_PROXYPAGE: {
		const struct proxypage *page = startup_map(msg, seg, 0, false);
		heap_watch(LEDGER_FIRST_PROXY + seg->index, &page->booked_bytes);
		break;
	}
	default:
		panic("segment of unknown kind %u", seg->kind);
	}
}

static void take_link(const struct control_message *msg)
{
	const struct control_bell *peer = (const void *)msg->payload;
	BH_ASSERT(peer->index < (peer->role == ROLE_PROXY ? BH_PROXIES_MAX : searchd.shards));
	if (peer->role == ROLE_PROXY)
		links_connect(peer->index, msg->fd);
	else
		changes_connect(searchd.changes, peer->index, msg->fd);
	searchd.changes_due_ms = 0;
}

static void apply_settings(void *arg, const char *users, size_t len)
{
	(void)arg;
	(void)users;
	(void)len;
}

/* Returns true if it keeps the message's descriptor. */
static bool dispatch(const struct control_message *msg)
{
	switch (msg->head.type) {
	case CONTROL_CONFIG:
		control_take_config(PROCFD_CONTROL, searchd.generation, msg, &searchd.settings,
				    apply_settings, NULL);
		return false;
	case CONTROL_SEGMENT:
		take_segment(msg);
		return false;
	case CONTROL_SEARCH_CACHE:
		graphs_open(msg->fd);
		return true;
	case CONTROL_SEARCH_FILE:
		(searchd.is_going ? images_set_target : images_set_source)(msg->fd);
		return true;
	case CONTROL_SEARCH_SAVE:
		handover_begin(msg->payload[0]);
		return false;
	case CONTROL_SEARCH_LINK:
		take_link(msg);
		return true;
	case CONTROL_QUARANTINE:
		activity_take_quarantine(msg);
		return false;
	case CONTROL_GO:
		searchd.is_going = true;
		return false;
	case CONTROL_STDERR:
		logfile_adopt(msg->fd);
		return false;
	case CONTROL_STOP:
		searchd.stops_after_save = handover_delays_stop();
		searchd.is_stopping |= !searchd.stops_after_save;
		return false;
	default:
		log_warn("unexpected control message %u", msg->head.type);
		return false;
	}
}

void attach_read_control(void)
{
	static struct control_message msg;
	const int rc = control_recv(PROCFD_CONTROL, &msg);
	if (rc < 0)
		panic("control socket: %s", strerror(-rc));
	searchd_lock();
	if (rc == 0) {
		log_info("the supervisor has exited; stopping");
		searchd.is_stopping = true;
	} else if (!dispatch(&msg) && msg.fd >= 0) {
		close(msg.fd);
	}
	searchd_unlock();
}
