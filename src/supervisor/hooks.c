
#include "bulkhead/config/changes.h"
#include "bulkhead/jobs/saves.h"

#include "control/control-local.h"
#include "process/process-local.h"

static void on_init(struct slot *slot)
{
	deaths_init(slot);
	channel_init(&slot->channel, slot->sup->node.loop, messages_handle, messages_broken, slot);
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

static void set_exit_code(const struct node *node, int code)
{
	supervisor_of(node)->exit_code = code;
}

static void add_job_memory(const struct node *node, uint64_t *bytes, uint64_t *loan_bytes)
{
	*bytes += snapshots_memory();
	*loan_bytes += exports_buffer_bytes(node);
}

static void change_settings(const struct node *node, const char *text, size_t len)
{
	(void)node;
	settings_sync_submit(CHANGE_SET, 0, text, len);
}

static const struct node_hooks node_hooks = {
	.stop = node_stop,
	.loaded = node_loaded,
	.helper_ended = node_helper_ended,
	.set_exit_code = set_exit_code,
	.add_job_memory = add_job_memory,
	.retry_handshakes = handshake_retry,
	.resume_settings = settings_sync_resume,
	.change_settings = change_settings,
};

void hooks_install(struct supervisor *sup)
{
	sup->slot_hooks = &slot_hooks;
	sup->node.hooks = &node_hooks;
	sup->node.shard_hooks = &shard_hooks;
}
