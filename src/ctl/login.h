/* A connection to the running server as one of its clients. */
#ifndef BULKHEAD_CTL_LOGIN_H
#define BULKHEAD_CTL_LOGIN_H

#include <stddef.h>

#include "client.h"
#include "control.h"

enum { LOGIN_ADDRESS_MAX = 160 };

/* The first address that the server listens on, as the control socket tells it; without a plain TCP
 * port, its private Unix socket. Ends the program if there is none; `who` begins the message. */
void login_find_address(const struct control_place *place, const char *who,
			char address[LOGIN_ADDRESS_MAX]);

/* Connects, and logs in as `user`, or if that is NULL or empty as the default user. The password
 * comes from the environment or the terminal. NULL: `error` says why, and *ret_code is an exit
 * code. */
struct client *login(const char *address, const char *user, int *ret_code, char *error,
		     size_t error_size);

/* Both of these. Returns 0, or prints the error after `who` and returns an exit code. */
int login_locally(const struct control_place *place, const char *who, struct client **ret);

/* Logs in on an open connection. Returns 0 or an exit code. The terminal is asked only once. */
int login_authenticate(struct client *c, const char *user, char *error, size_t error_size);

#endif
