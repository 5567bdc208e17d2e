#include "login.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/ipc/admin.h"

#define PASSWORD_ENVIRONMENT "BULKHEAD_PASSWORD"

void login_find_address(const struct control_place *place, const char *who,
			char address[LOGIN_ADDRESS_MAX])
{
	static char status[ADMIN_ANSWER_MAX * 4];
	static const char key[] = "\"listeners\":[{\"address\":\"";
	int fd = control_connect_or_die(place);
	FILE *out = fmemopen(status, sizeof(status) - 1, "w");
	const char *at;

	if (!out || control_converse(fd, "status --json", 13, out) != 0)
		exit(EX_UNAVAILABLE);
	fclose(out);
	close(fd);
	if (strstr(status, "\"type\":\"ctl\"")) {
		/* A socket address is too short for some paths. The directory stays open. */
		snprintf(address, LOGIN_ADDRESS_MAX, "/proc/self/fd/%d/" ADMIN_CLIENT_SOCKET_NAME,
			 control_open_directory(place));
		return;
	}
	at = strstr(status, key);
	if (!at) {
		fprintf(stderr, "%s: the server has no TCP port\n", who);
		exit(EX_UNAVAILABLE);
	}
	snprintf(address, LOGIN_ADDRESS_MAX, "%.*s", (int)strcspn(at + strlen(key), "\""),
		 at + strlen(key));
}

/* From the environment or a person; NULL if there is neither. */
static const char *find_password(void)
{
	const char *password = getenv(PASSWORD_ENVIRONMENT);
	int terminal;

	if (password)
		return password;
	terminal = open("/dev/tty", O_RDWR | O_CLOEXEC);
	if (terminal < 0)
		return NULL;
	close(terminal);
	return getpass("password of the Bulkhead server: ");
}

static bool is_error(const struct buf *answer, const char *code)
{
	return answer && answer->len > strlen(code) && answer->data[0] == '-' &&
	       memcmp(answer->data + 1, code, strlen(code)) == 0;
}

/* 0 or an exit code. */
static int authenticate(struct client *c, const char *user, char *error, size_t error_size)
{
	const bool is_named = user && user[0];
	const struct buf *answer = client_call(c, "PING");
	const char *password = "";

	if (is_named || is_error(answer, "NOAUTH")) {
		password = find_password();
		/* A user with nopass accepts any. */
		answer =
			client_call_args(c, 3,
					 (const char *const[]){ "AUTH", is_named ? user : "default",
								password ? password : "" });
	}
	if (is_error(answer, "WRONGPASS")) {
		snprintf(error, error_size, "%s%s",
			 password ? "WRONGPASS: wrong password, or the user is disabled"
				  : "the server requires a password: set " PASSWORD_ENVIRONMENT
				    " in the environment",
			 is_named ? "" : "; --user selects an ACL user");
		return EX_NOPERM;
	}
	if (!answer) {
		snprintf(error, error_size, "%s", c->failure);
		return EX_UNAVAILABLE;
	}
	if (answer->data[0] != '-')
		return 0;
	snprintf(error, error_size, "%.*s", (int)answer->len - 3, answer->data + 1);
	return strncmp(error, "LOADING", 7) == 0 ? EX_TEMPFAIL : EX_NOPERM;
}

struct client *login(const char *address, const char *user, struct losses *losses, int *ret_code,
		     char *error, size_t error_size)
{
	struct client *c = client_open(address, losses, error, error_size);
	int code = c ? authenticate(c, user, error, error_size) : EX_UNAVAILABLE;

	if (code == 0)
		return c;
	*ret_code = code;
	if (c)
		client_close(c);
	return NULL;
}
