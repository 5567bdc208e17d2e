/* The server's control socket (ipc/admin.h), from the side of bulkheadctl. */
#ifndef BULKHEAD_CTL_CONTROL_H
#define BULKHEAD_CTL_CONTROL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>

/* Where the socket is, and who logs in for the commands that run as a client. */
struct control_place {
	const char *socket_path; /* NULL: dir/ADMIN_SOCKET_NAME */
	const char *dir;
	bool is_dir_given; /* by --dir, not by default */
	const char *user;  /* NULL: the default user */
};

/* Returns an O_PATH descriptor of the socket's directory, or -1 with errno set. */
int control_open_directory(const struct control_place *place);

/* Returns a connected socket, or -1 with errno set. */
int control_connect(const struct control_place *place);

/* The same, but says why not and ends the program with EX_UNAVAILABLE. */
int control_connect_or_die(const struct control_place *place);

/* Sends one request and prints the answer to `out`, errors to stderr; returns the exit code. */
int control_converse(int fd, const char *request, FILE *out);

/* The same, but closes the connection and gives the answer as a string for free(), even after a
 * failure. */
int control_fetch(int fd, const char *request, char **ret_text, size_t *ret_len);

/* control_converse() for a request that can make the server restart itself. If the connection ends
 * early, sends it once more, to the restarted server. */
int control_converse_across_restart(const struct control_place *place, const char *request,
				    FILE *out);

/* Sends a request on a new connection, and returns its exit code. `answer` gets all its text,
 * without the last line end. A server that is absent, silent for the timeout or closes gives
 * EX_TEMPFAIL. */
int control_ask(const struct control_place *place, const char *request, int timeout_ms,
		char *answer, size_t size);

/* Has the server record this program's operation in its audit log: now, and with the result when
 * the program exits. `words` must stay valid. A server that cannot do so stops nothing. */
void control_audit(const struct control_place *place, const char *words);

#endif
