/* MIGRATE: keys go to another server, without holding anybody up. See migrate.c. */
#ifndef BULKHEAD_PROXY_PERSIST_MIGRATE_H
#define BULKHEAD_PROXY_PERSIST_MIGRATE_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/command/table.h"
#include "bulkhead/ipc/control.h"
#include "bulkhead/ipc/migrate.h"

struct client;

struct migrate_wish {
	struct migrate_order order;
	int64_t db;                        /* of the other server */
	const struct arg *user, *password; /* NULL: none */
	bool copies, replaces;
	const struct arg *keys;
	uint32_t count;
};

/* Runs the command of c, who gets the reply when it is done; the wish is copied. By its handler. */
void migrate_begin(struct client *c, const struct migrate_wish *wish);

/* The supervisor's answers; false: this one is to somebody else. */
void migrate_given(struct control_message *msg);
bool migrate_refused(const struct control_message *msg);

/* Once a turn. */
void migrate_step(void);
/* Gives up those of clients that have left, unless they get on. From the proxy's timer. */
void migrate_cron(void);

#endif
