/* The callbacks through which lower layers reach higher ones. All members are required. */
#ifndef BULKHEAD_SUPERVISOR_HOOKS_H
#define BULKHEAD_SUPERVISOR_HOOKS_H

struct slot;
struct supervisor;

/* What process/roles.c needs to carry out a slot's policy. */
struct slot_hooks {
	/* Prepares the watchers and the control channel of a new slot. */
	void (*init)(struct slot *slot);
	/* Starts the slot's next process. Returns 0 or a negative errno. */
	int (*spawn)(struct slot *slot);
	/* Continues the handshake after a valid HELLO. */
	void (*greet)(struct slot *slot);
	/* Reports that the slot backs off or is held. */
	void (*trouble)(struct slot *slot);
	/* Runs last for every event that the policy has not ignored. */
	void (*changed)(struct slot *slot);
};

/* Must be called before roles_init(). */
void hooks_install(struct supervisor *sup);

extern const struct shard_hooks shard_hooks; /* process/shard_switch.c */

#endif
