/* Client connections to the other members of a cluster. They use the certificates of the node on
 * this host, and the password that the operator has given for it. */
#ifndef BULKHEAD_CTL_MEMBERS_H
#define BULKHEAD_CTL_MEMBERS_H

#include <jansson.h>

#include "client.h"
#include "control.h"
#include "import/import_tls.h"

enum { MEMBER_ADDRESS_MAX = 300 };

struct member_access {
	const char *user;
	struct import_tls tls;
	bool prefers_tls;              /* for a member that has both kinds of ports */
	char tls_error[TLS_ERROR_MAX]; /* why there is no context */
};

struct member_address {
	char text[MEMBER_ADDRESS_MAX]; /* empty: not known */
	bool uses_tls;
};

/* Reads the settings through `local`, a connection to the node on this host. */
void members_open(struct member_access *access, const struct control_place *place,
		  struct client *local);
void members_close(struct member_access *access);

/* Returns the JSON text in a reply to CRDT.IMPORT, or NULL. `reply` may be NULL. */
json_t *members_read_view(const struct buf *reply);
/* Chooses the port of `member`, an element of `members` in that text. */
struct member_address members_address(const struct member_access *access, const char *host,
				      const json_t *member);
/* Connects and logs in. Returns NULL, and says why in `error`, if that fails. */
struct client *members_login(const struct member_access *access,
			     const struct member_address *address, int timeout_ms,
			     char error[TLS_ERROR_MAX]);

#endif
