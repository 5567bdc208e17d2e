#include "commands.h"

#include <stdio.h>
#include <string.h>
#include <sysexits.h>

#include "login.h"
#include "losses.h"

/* The server is of an older release, or the user may only SAVE. */
static bool lacks_command(const struct buf *answer)
{
	return memmem(answer->data, answer->len, "-ERR unknown command", 20) ||
	       memmem(answer->data, answer->len, "-NOPERM", 7);
}

int checkpoint_run(const struct control_place *place)
{
	static struct losses losses;
	char address[LOGIN_ADDRESS_MAX], error[256];
	const struct buf *answer;
	struct client *c;
	int code = 0;

	control_audit(place, "checkpoint");
	login_find_address(place, "bulkheadctl checkpoint", address);
	c = login(address, place->user, &losses, &code, error, sizeof(error));
	if (!c) {
		fprintf(stderr, "bulkheadctl checkpoint: %s\n", error);
		return code;
	}
	c->timeout_ms = -1; /* it takes as long as it takes */
	answer = client_call(c, "CHECKPOINT");
	if (answer && lacks_command(answer))
		answer = client_call(c, "SAVE");
	if (!answer) {
		fprintf(stderr, "bulkheadctl checkpoint: %s\n", c->failure);
		code = EX_UNAVAILABLE;
	} else if (answer->data[0] == '-') {
		fprintf(stderr, "bulkheadctl checkpoint: %.*s\n", (int)answer->len - 3,
			answer->data + 1);
		code = 1;
	} else {
		puts("all shards are saved");
	}
	client_close(c);
	return code;
}
