/* Settings in all processes: the blob each role gets, and changes that all of them take or none. */
#ifndef BULKHEAD_CONFIG_SETTINGS_SYNC_H
#define BULKHEAD_CONFIG_SETTINGS_SYNC_H

#include "config_report.h"
#include "supervisor.h"

enum {
	SETTINGS_QUEUE_MAX = 64, /* changes of one proxy, or reloads, that wait for their turn */
	SETTINGS_ACK_DEADLINE_MS = 5000,
};

/* Encodes sup->node.settings. Once, at start; fatal when the machine refuses a memfd. */
void settings_sync_init(struct supervisor *sup);

/* Before a proxy is greeted. On failure, stops the proxy and returns false. */
bool settings_sync_prepare(struct slot *proxy);

/* Sends the settings in force to a process that is about to get GO. */
void settings_sync_greet(struct slot *slot);

/* A process was reaped: nobody waits for its answer. */
void settings_sync_gone(struct slot *slot);

/* Messages. */
void settings_sync_acknowledged(struct slot *slot, const struct control_config_ack *ack,
				const char *reason, size_t reason_len);
void settings_sync_set(struct slot *proxy, const struct control_request *request, const char *text,
		       size_t len);
void settings_sync_users(struct slot *proxy, const struct control_request *request,
			 const char *words, size_t len);
void settings_sync_rewrite(struct slot *proxy, const struct control_request *request);

/* The notices of a batch of users from gossip (crdt/definition.h). */
void settings_sync_peer_users(struct supervisor *sup, const void *notices, size_t len);

/* CONFIG SET and CONFIG REWRITE for an admin client; admin_change_done() tells the outcome. */
void settings_sync_set_for(struct supervisor *sup, uint64_t client, const char *text, size_t len);
void settings_sync_rewrite_for(struct supervisor *sup, uint64_t client);

/* A change that this process makes itself: "name = value" lines. */
void settings_sync_change(struct supervisor *sup, const char *text, size_t len);

/* Changes the automatic memory limits if the cgroup's or machine's memory has changed. Does nothing
 * while another change is under way. */
void settings_sync_follow_machine(struct supervisor *sup);

/* With each tick: lets clients log in once the wait for the cluster's users has ended. */
void settings_sync_tick(struct supervisor *sup);

/* Continues the change that follower_delays_change() has delayed. */
void settings_sync_resume(struct supervisor *sup);

/* Reads the configuration file again. admin_reload_done() and the log tell the outcome; `client`
 * is the admin client's id, 0 for SIGHUP. */
void settings_sync_reload(struct supervisor *sup, uint64_t client);

/* Answers the admin client with that report, which needs all checks of a reload. Changes
 * nothing. */
void settings_sync_preview(struct supervisor *sup, uint64_t client, enum config_report report);

/* No change begins while a reshard switches. The first makes sup->node.shards and `rule` the settings
 * for the processes that start from now on, and the second begins the changes that have waited. */
void settings_sync_set_shards(struct supervisor *sup, const char *rule);
void settings_sync_continue(struct supervisor *sup);

#endif
