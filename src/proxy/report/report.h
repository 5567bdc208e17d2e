/* The interface of src/proxy/report, with a section for each file. */
#ifndef BULKHEAD_PROXY_REPORT_REPORT_H
#define BULKHEAD_PROXY_REPORT_REPORT_H

#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/command/acl.h"
#include "bulkhead/command/table.h"
#include "bulkhead/info/totals.h"
#include "bulkhead/ipc/control.h"

struct client;
struct relay_question;

/* ---- client_registry.c ---- */

/* The clients of this proxy as CLIENT LIST and CLIENT KILL see them. */

enum client_type {
	CLIENT_TYPE_NORMAL,
	CLIENT_TYPE_MASTER,
	CLIENT_TYPE_REPLICA,
	CLIENT_TYPE_PUBSUB
};

enum client_property {
	/* compared with a number */
	PROPERTY_ID, /* how many ids there are */
	PROPERTY_TYPE,
	PROPERTY_DB,
	PROPERTY_AGE,  /* seconds, at least */
	PROPERTY_IDLE, /* likewise */
	/* with a text */
	PROPERTY_ADDR,
	PROPERTY_LADDR,
	PROPERTY_IP,
	PROPERTY_USER,
	PROPERTY_NAME,
	PROPERTY_LIB_NAME,
	PROPERTY_LIB_VER,
	PROPERTY_FLAGS, /* letters, all of which the client has */
	PROPERTY_CAPA,  /* likewise */
	PROPERTY__COUNT
};

struct client_condition {
	uint64_t number;
	uint32_t is_given;
	uint32_t len; /* of the text; one that is too long is cut off behind every possible value */
	char text[ACL_NAME_MAX + 8];
};

/* Question of RELAY_CLIENT_LIST, whose answer is text, and of RELAY_CLIENT_KILL, whose answer is a
 * u64: how many. A client fits if it meets all conditions of `is` and none of `is_not`. */
struct client_filter {
	uint64_t skip_id;          /* never this one; 0: none is skipped */
	uint64_t is_for_sentinels; /* not 0: only the clients of sentinel-port */
	struct client_condition is[PROPERTY__COUNT], is_not[PROPERTY__COUNT];
	uint64_t ids[]; /* those of `is`, then those of `is_not`; each part is sorted */
};

/* One line of CLIENT LIST. */
void client_describe(const struct client *c, struct buf *out);
void client_list(const struct client_filter *f, struct buf *out);
/* Closes the clients that fit, `self` only after its reply. Returns how many fitted. */
uint64_t client_kill(const struct client_filter *f, struct client *self);

/* Messages; see relay.c. */
void client_list_answer(const struct relay_question *q);
void client_kill_answer(const struct relay_question *q);

/* ---- figures.c ---- */

/* Statistics that are sampled, or summed over the node. */

/* Returns this proxy's current view of the node, in static storage. */
const struct node_view *stats_view(void);

/* Samples and own figures, ten times per second. */
void stats_start(void);
void stats_cron(void);

/* ---- hotkeys.c ---- */

/* Counts accesses per key for `bulkheadctl hotkeys`. */

/* NULL unless a measurement is running. */
extern struct hotkeys *hotkeys;

/* Handles CONTROL_HOTKEYS. */
void hotkeys_start(const struct control_message *msg);

void hotkeys_count(unsigned db, const struct command *cmd, uint32_t argc, const struct arg *argv);

/* Call it once for each command that is run or queued. */
static inline void hotkeys_note(unsigned db, const struct command *cmd, uint32_t argc,
				const struct arg *argv)
{
	if (__builtin_expect(hotkeys != NULL, 0))
		hotkeys_count(db, cmd, argc, argv);
}

#endif
