#include "persist/persist.h"

#include <inttypes.h>
#include <stdio.h>

#include "proxy.h"
#include "routing/routing.h"

/* The number of the cut whose reply is due; 0: none. Under appendfsync always, a stalled disk holds
 * the reply back although the cut was executed. */
static uint64_t in_flight;

static void on_done(struct pending *p, void *arg)
{
	(void)p;
	(void)arg;
	in_flight = 0;
}

void snapshot_send_cut(const struct control_message *msg)
{
	const struct control_snapshot *order = control_payload(msg, sizeof(*order));
	const struct command *cmd = &command_table[COMMAND_shard_snapshot_cut];
	char number[24];
	if (!order || in_flight == order->number)
		return;
	int len = snprintf(number, sizeof(number), "%" PRIu64, order->number);
	const struct arg argv[] = { arg_of_text(cmd->name),
				    { (const uint8_t *)number, (uint32_t)len } };
	struct pending *p = route_for_nobody(cmd, 0, 2, argv);
	if (!p)
		return;
	p->on_done = on_done;
	in_flight = order->number;
}
