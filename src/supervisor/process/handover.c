/*
 * The supervisor never reads a connection or the state file. It checks that a proxy passes only
 * sockets, only when asked, and no more than it was allowed.
 *
 *   NONE → ASKED → COMPLETE → HELD → NONE
 *               HANDED_OVER   exit 0   the successor gets GO
 *
 * Any other end of the old proxy is an ordinary death, which closes its connections.
 */
#include "process/process-local.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/handover.h"
#include "bulkhead/ipc/procfd.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/supervisor/fdstore.h"
#include "bulkhead/supervisor/inherit.h"

#include "admin/admin-local.h"
#include "crossshard/crossshard-local.h"

/* Descriptors that the supervisor needs for itself. */
enum { FDS_RESERVED = 128, FDS_PER_SLOT = 24, NAME_BYTES = 32 };

static struct handover {
	enum { NONE, ASKED, COMPLETE, HELD } state;
	int file;
	struct buf sockets; /* of int, none below PROCFD_FIRST_FREE */
	uint32_t sockets_max;
	bool keeps_link;
} handovers[BH_PROXIES_MAX];

/* Outlives a handover that has failed. */
static struct losses {
	uint64_t clients;       /* all of them, until the handover has completed */
	uint64_t closed_before; /* handover_closed of the proxypage, when it began */
} losses[BH_PROXIES_MAX];

static const struct proxypage *page_of(const struct slot *proxy)
{
	return proxy->sup->node.proxy_page[proxy->index];
}

static uint32_t count(const struct handover *h)
{
	return (uint32_t)(h->sockets.len / sizeof(int));
}

static int *sockets(const struct handover *h)
{
	return (int *)(void *)h->sockets.data;
}

static void release(struct handover *h)
{
	if (h->state == NONE)
		return;
	for (uint32_t i = 0; i < count(h); i++)
		close(sockets(h)[i]);
	buf_free(&h->sockets);
	close(h->file);
	*h = (struct handover){ .state = NONE };
}

static int compare_ints(const void *a, const void *b)
{
	return *(const int *)a - *(const int *)b;
}

/* ---- across an upgrade ---------------------------------------------------------------------- */

static const char *file_name(char name[NAME_BYTES], uint32_t slot, bool keeps_link)
{
	snprintf(name, NAME_BYTES, "handover-%s%u", keeps_link ? "with-link-" : "", slot);
	return name;
}

static const char *socket_name(char name[NAME_BYTES], uint32_t slot)
{
	snprintf(name, NAME_BYTES, "client-%u", slot);
	return name;
}

static void hold(struct handover *h, uint32_t slot)
{
	char name[NAME_BYTES];

	h->state = HELD;
	if (count(h) > 0)
		qsort(sockets(h), count(h), sizeof(int), compare_ints);
	inherit_note(file_name(name, slot, h->keeps_link), h->file);
	socket_name(name, slot);
	for (uint32_t i = 0; i < count(h); i++)
		inherit_note(name, sockets(h)[i]);
}

void handover_open(struct supervisor *sup)
{
	char name[NAME_BYTES];

	for (uint32_t i = 0; sup->node.is_adopted && i < sup->node.proxies; i++) {
		struct handover *h = &handovers[i];

		h->keeps_link = fdstore_has(file_name(name, i, true));
		h->file = fdstore_take(file_name(name, i, h->keeps_link));
		if (h->file < 0)
			continue;
		fdstore_take_all(socket_name(name, i), &h->sockets);
		hold(h, i);
	}
}

/* ---- the old proxy -------------------------------------------------------------------------- */

/* Returns its clients, with a margin for those that are arriving or lingering. */
static uint64_t weight_of(const struct supervisor *sup, uint32_t slot)
{
	const uint64_t clients = sup->node.proxy_page[slot]->stats.connected_clients;

	return MIN(clients, INT32_MAX) + 2 * TRANSFER_LANES;
}

/* Returns the descriptors that the supervisor needs besides those of a new handover. */
static uint64_t descriptors_reserved(const struct supervisor *sup)
{
	uint64_t reserved = FDS_RESERVED + FDS_PER_SLOT * (sup->node.shards + sup->node.proxies);

	for (const struct handover *h = handovers; h < handovers + sup->node.proxies; h++)
		reserved += h->state == ASKED ? h->sockets_max : count(h);
	return reserved;
}

static uint64_t descriptors_max(void)
{
	struct rlimit files;

	return getrlimit(RLIMIT_NOFILE, &files) == 0 ? MIN(files.rlim_cur, INT32_MAX) : 0;
}

static uint64_t weight_of_all(const struct supervisor *sup)
{
	uint64_t all = 0;

	for (uint32_t i = 0; i < sup->node.proxies; i++)
		all += handovers[i].state == NONE ? weight_of(sup, i) : 0;
	return all;
}

bool handover_has_room(const struct supervisor *sup, const struct slot *proxy,
		       char why[HANDOVER_WHY_MAX])
{
	const bool is_under_way = proxy && handovers[proxy->index].state != NONE;
	const uint64_t needed = descriptors_reserved(sup) +
				(proxy ? weight_of(sup, proxy->index) : weight_of_all(sup));

	if (is_under_way || needed <= descriptors_max())
		return true;
	snprintf(why, HANDOVER_WHY_MAX,
		 "the supervisor cannot hold the connections within its limit of %" PRIu64
		 " open files. Raise it with: prlimit --pid %d --nofile=%" PRIu64,
		 descriptors_max(), (int)getpid(), needed + needed / 4);
	return false;
}

/* An upgrade holds the connections of all proxies at once. So the descriptors that no other
 * handover may use are divided among the remaining proxies, in proportion to their clients. If they
 * do not suffice for all, this proxy comes first. */
static uint32_t sockets_allowed(const struct supervisor *sup, uint32_t slot)
{
	const uint64_t own = weight_of(sup, slot), all = MAX(weight_of_all(sup), own);
	const uint64_t left = descriptors_max() - MIN(descriptors_reserved(sup), descriptors_max());

	return (uint32_t)MIN(left, MAX(own, left * own / all));
}

void handover_ask(struct slot *slot, uint32_t deadline_ms)
{
	struct control_handover order = { .drain_ms = deadline_ms / 2 };
	int file;

	if (slot->role != ROLE_PROXY || !slot->is_granted || slot->policy.state > SLOT_UP)
		return;
	losses[slot->index] = (struct losses){
		.clients = page_of(slot)->stats.connected_clients,
		.closed_before = page_of(slot)->handover_closed,
	};
	order.connections_max = sockets_allowed(slot->sup, slot->index);
	file = region_create("bulkhead-handover", HANDOVER_FILE_BYTES);
	if (file < 0) {
		log_warn("%s: its connections will be closed: cannot create a handover file: %s",
			 slot_label(slot), strerror(-file));
		return;
	}
	handovers[slot->index] = (struct handover){ .state = ASKED,
						    .file = file,
						    .sockets_max = order.connections_max };
	channel_send(&slot->channel, CONTROL_HANDOVER, &order, sizeof(order), file);
}

void handover_on_connection(struct slot *proxy, const struct control_message *msg)
{
	struct handover *h = &handovers[proxy->index];
	struct stat st;
	int fd;

	if (h->state != ASKED || count(h) == h->sockets_max || fstat(msg->fd, &st) != 0 ||
	    !S_ISSOCK(st.st_mode)) {
		slot_violation(proxy, "it sent an unexpected file descriptor");
		return;
	}
	fd = fcntl(msg->fd, F_DUPFD_CLOEXEC, PROCFD_FIRST_FREE);
	if (fd < 0)
		slot_violation(proxy, "the supervisor has no descriptor left for its connections");
	else
		buf_append(&h->sockets, &fd, sizeof(fd));
}

void handover_on_done(struct slot *proxy, const struct control_message *msg)
{
	const struct control_takeover *done = (const void *)msg->payload;
	struct handover *h = &handovers[proxy->index];

	if (h->state != ASKED || done->connections != count(h)) {
		slot_violation(proxy, "it sent an unexpected handover report");
		return;
	}
	h->state = COMPLETE;
	h->keeps_link = done->keeps_link != 0;
}

void handover_proxy_gone(struct slot *proxy, bool is_clean)
{
	struct handover *h = &handovers[proxy->index];

	/* With GO it got its predecessor's connections. */
	BH_ASSERT(h->state != HELD);
	if (h->state != COMPLETE || !is_clean) {
		release(h);
		return;
	}
	/* Workers would wait for this publication for as long as the link lives. */
	if (page_of(proxy)->intent != 0)
		h->keeps_link = false;
	losses[proxy->index].clients =
		page_of(proxy)->handover_closed - losses[proxy->index].closed_before;
	tickets_repair(proxy->sup, proxy->index);
	hold(h, proxy->index);
	log_info("%s: holding %u connections for its successor", slot_name(proxy), count(h));
}

bool handover_report_dropped(const struct slot *slot, struct admin_client *client)
{
	if (slot->role != ROLE_PROXY || losses[slot->index].clients == 0)
		return false;
	if (client)
		admin_err(client,
			  "%s: connections lost in the handover: %" PRIu64 "; see the log\n",
			  slot_name(slot), losses[slot->index].clients);
	losses[slot->index].clients = 0;
	return true;
}

uint32_t handover_connections(const struct slot *slot)
{
	return slot->role == ROLE_PROXY ? count(&handovers[slot->index]) : 0;
}

bool handover_keeps_link(const struct slot *proxy)
{
	return handovers[proxy->index].state == HELD && handovers[proxy->index].keeps_link;
}

/* ---- the new proxy -------------------------------------------------------------------------- */

/* In ascending order no move overwrites a socket that has yet to move. */
int handover_place(const struct slot *slot)
{
	int to = PROCFD_FIRST_FREE;

	for (uint32_t i = 0; i < handover_connections(slot); i++, to++) {
		if (dup2(sockets(&handovers[slot->index])[i], to) < 0 || fcntl(to, F_SETFD, 0) != 0)
			return -1;
	}
	return to;
}

void handover_grant(struct slot *proxy)
{
	struct handover *h = &handovers[proxy->index];
	struct control_takeover order = { .connections = count(h), .keeps_link = h->keeps_link };

	/* The predecessor no longer uses the connections. */
	BH_ASSERT(h->state == NONE || h->state == HELD);
	if (h->state != HELD)
		return;
	lseek(h->file, 0, SEEK_SET);
	channel_send(&proxy->channel, CONTROL_TAKEOVER, &order, sizeof(order), h->file);
	release(h);
}

void handover_slot_changed(struct slot *slot)
{
	struct handover *h = slot->role == ROLE_PROXY ? &handovers[slot->index] : NULL;
	bool keeps_link;

	if (!h || h->state != HELD || policy_is_live(slot->policy.state) ||
	    slot->sup->node.upgrade.is_stopping)
		return;
	log_warn("%s has no successor: closing %u connections", slot_name(slot), count(h));
	keeps_link = h->keeps_link;
	release(h);
	if (keeps_link)
		proxydeath_begin(slot);
}
