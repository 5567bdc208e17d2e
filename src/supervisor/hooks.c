#include "hooks.h"

#include "config/settings_sync.h"
#include "control/handshake.h"
#include "control/messages.h"
#include "node.h"
#include "process/deaths.h"
#include "process/handover.h"
#include "process/launch.h"
#include "process/restart.h"

static void on_init(struct slot *slot)
{
	deaths_init(slot);
	channel_init(&slot->channel, slot->sup->loop, messages_handle, messages_broken, slot);
}

static int on_spawn(struct slot *slot)
{
	const int err = spawn_role(slot);

	if (err == 0)
		restart_observe(slot, RESTART_STARTED);
	return err;
}

static void on_trouble(struct slot *slot)
{
	restart_observe(slot, RESTART_TROUBLE);
}

static void on_changed(struct slot *slot)
{
	handover_slot_changed(slot);
	node_slot_changed(slot);
}

static const struct slot_hooks slot_hooks = {
	.init = on_init,
	.spawn = on_spawn,
	.greet = handshake_greet,
	.trouble = on_trouble,
	.changed = on_changed,
};

static const struct node_hooks node_hooks = {
	.stop = node_stop,
	.loaded = node_loaded,
	.helper_ended = node_helper_ended,
	.switched = node_switched,
	.retry_handshakes = handshake_retry,
	.resume_settings = settings_sync_resume,
	.change_settings = settings_sync_change,
};

void hooks_install(struct supervisor *sup)
{
	sup->slot_hooks = &slot_hooks;
	sup->node_hooks = &node_hooks;
}
