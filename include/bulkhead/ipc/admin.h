/* The control socket that bulkheadctl talks to: ADMIN_SOCKET_NAME in the server's directory, a
 * SOCK_SEQPACKET socket that only the server's user and root may connect to.
 *
 * A client sends one datagram: a command line of words, separated by single blanks ("restart worker
 * 3"). The server answers with datagrams whose first byte says what follows. The last one is
 * ADMIN_END; if the connection ends without it, the outcome is unknown.
 */
#ifndef BULKHEAD_IPC_ADMIN_H
#define BULKHEAD_IPC_ADMIN_H

#define ADMIN_SOCKET_NAME "bulkhead.ctl"
/* Beside it; who runs the server holds a lock on this file. */
#define SERVER_LOCK_NAME "bulkhead.lock"
/* Beside it if `port` is 0: a client socket of mode 0600, for bulkheadctl import and the like. */
#define ADMIN_CLIENT_SOCKET_NAME "bulkhead.ctl-client"

enum {
	ADMIN_REQUEST_MAX = 1024, /* bytes of a command line */
	ADMIN_ANSWER_MAX = 16384, /* bytes of a datagram, its first byte included */
};

enum admin_answer {
	ADMIN_OUT = 'o', /* text for standard output */
	ADMIN_ERR = 'e', /* text for standard error */
	ADMIN_END = 'x', /* the exit code in decimal */
};

/* Request that suspends expiry until the connection is closed. The answer ends at once. A number
 * after it is the set of databases to reserve for that time (ipc/import.h). */
#define ADMIN_IMPORT_MODE "hold-import-mode"
/* Likewise, but keys still expire: it only gives the data the higher limit of import mode. */
#define ADMIN_IMPORT_ROOM "hold-import-room"

/* "audit started|ok|failed NAME WORD...": records in the audit log an operation that bulkheadctl
 * runs as a client. */
#define ADMIN_AUDIT "audit"

/* The answer is the metrics, as the binary records of metrics/snapshot.h. */
#define ADMIN_SAMPLES "samples"

/* Alone, this request lists the members' ids. "member ID VERB ARGUMENT" runs on that member:
 *
 *   check-set =HEX, set =HEX   CONFIG SET, of words that each end with a NUL
 *   rewrite -                  CONFIG REWRITE
 *   reserve TOKEN              excludes other restarts; if the cluster is healthy, prints the
 *                              run id, the number of partitions led, and 1 if they have a successor
 *   release TOKEN
 *   check-restart -, restart RUN_ID
 *
 * EX_TEMPFAIL means that a later attempt may succeed. */
#define ADMIN_MEMBER "member"
#define ADMIN_SECRET_MARK "=" /* the rest of a request is not logged */

/* The word after this option is a placement rule. A byte that no pattern has replaces blanks. */
#define ADMIN_RULE_OPTION "--colocate"
#define ADMIN_RULE_BLANK ','

/* Exit status of the server, and of `stop`: all data is on its disk, but not in the archive. It is
 * beyond sysexits.h, so that a service manager can tell it from failures that a restart cures. */
enum { ADMIN_EXIT_NOT_ARCHIVED = 79 };

#endif
