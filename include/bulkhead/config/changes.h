/* Changes of settings and users while the node runs. All processes take a change, or none does.
 * No function blocks. */
#ifndef BULKHEAD_CONFIG_CHANGES_H
#define BULKHEAD_CONFIG_CHANGES_H

#include "bulkhead/supervisor/task.h"

enum change_kind {
	CHANGE_SET,        /* the text has "name = value" lines */
	CHANGE_USERS,      /* it has the words of ipc/users.h */
	CHANGE_PEER_USERS, /* it has a batch of notices from gossip (crdt/definition.h) */
	CHANGE_REWRITE,
	CHANGE_RELOAD,
	CHANGE_MACHINE, /* the automatic memory limits follow the cgroup */
	CHANGE_RENEWAL, /* the TLS files have changed on disk */
	/* These make all checks of a reload, and end with a report instead of a change. */
	CHANGE_DRY_RUN,
	CHANGE_SHOW,
	CHANGE_SHOW_JSON,
};

/* Queues a change. The admin client with this id gets the outcome, unless the id is 0. */
void settings_sync_submit(enum change_kind kind, uint64_t client, const void *text, size_t len);
/* The same for a proxy's message, which has a struct control_request and then the text. */
void settings_sync_request(enum change_kind kind, uint32_t proxy,
			   const struct control_message *msg);

/* Takes a process's CONTROL_CONFIG_ACK. */
void settings_sync_acknowledged(enum role role, uint32_t index, const struct control_message *msg);
/* Stops waiting for the answer of a process that has been reaped. */
void settings_sync_gone(enum role role, uint32_t index);

/* Continues the change that a job has delayed. */
void settings_sync_resume(void);

/* Submits CHANGE_MACHINE if the available memory has changed and no other change is under way. */
void settings_sync_follow_machine(void);

/* No change begins while a reshard switches. The first makes node->shards and `rule` the settings
 * for the processes that start from now on, and the second begins the changes that have waited. */
void settings_sync_set_shards(const char *rule);
void settings_sync_continue(void);

/* Before a proxy is greeted. On failure, stops the proxy and returns false. */
bool settings_send_prepare(const struct node *node, uint32_t proxy);
/* Sends the settings in force and the certificates to a process that is about to get GO. */
void settings_send_greet(const struct node *node, enum role role, uint32_t index);

/* Returns the credentials for gossip, which may be the cluster secret. The descriptor is lent. */
int certificates_peer_bundle(const struct settings *s);

/* Tasks. */
void settings_sync_tick(const struct node *node);
void overrides_save(const struct node *node);
void overrides_check_health(const struct node *node, struct health *h);
void secret_files_check(const struct node *node);
void secret_files_tick(const struct node *node);
void secret_files_check_health(const struct node *node, struct health *h);

/* These watch the TLS files for a renewed certificate. */
void renewal_tick(const struct node *node);
void renewal_check_health(const struct node *node, struct health *h);
void dropped_edits_check_health(const struct node *node, struct health *h);

#endif
