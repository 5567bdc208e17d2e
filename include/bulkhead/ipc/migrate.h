/* How bulkhead-migrate is started and what it is told (ADR 25). It has one socket, to the proxy
 * that runs the MIGRATE; the other one it makes itself, to the server where the keys go.
 *
 *	proxy → migrator   struct migrate_order
 *	then, as often as the proxy likes:
 *	proxy → migrator   an array of commands for that server: "*2", "*3" "$7" "RESTORE" …
 *	migrator → proxy   an array of what it has answered to them, in their order:
 *	                   + -  as they came, of what fits MIGRATE_LINE_MAX; only the
 *	                        beginning, but for the first error
 *	                   $    it has not: why, in Redis' words
 *
 * It ends when the proxy closes the socket, or without an answer if the server had closed its
 * connection, by which it had answered before.
 */
#ifndef BULKHEAD_IPC_MIGRATE_H
#define BULKHEAD_IPC_MIGRATE_H

#include <stdint.h>

/* With this argument it connects with TLS, and has a bundle (base/credentials.h). */
#define MIGRATE_TLS_OPTION "--tls"

enum {
	MIGRATE_SOCKET_FD = 0,
	MIGRATE_BUNDLE_FD = 3,
	MIGRATE_HOST_MAX = 256, /* with its terminator, like the port */
	MIGRATE_PORT_MAX = 16,
	MIGRATE_LINE_MAX = 1024,  /* of an answer */
	MIGRATIONS_PER_PROXY = 8, /* at a time; others wait */
};

struct migrate_order {
	uint32_t abi;
	uint32_t timeout_ms; /* for the server to connect, to take 64 KiB, to answer a command */
	char host[MIGRATE_HOST_MAX], port[MIGRATE_PORT_MAX];
};

#endif
