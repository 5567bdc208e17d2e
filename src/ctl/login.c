#include "login.h"

#include <fcntl.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/ipc/admin.h"

#define PASSWORD_ENVIRONMENT "BULKHEAD_PASSWORD"

/* Returns the answer to `status --json`, which servers of every version give. Exits on failure. */
static json_t *fetch_status(const struct control_place *place, const char *who)
{
	static const char request[] = "status --json";
	int fd = control_connect_or_die(place);
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);
	json_error_t error;
	json_t *status;

	if (!out || control_converse(fd, request, sizeof(request) - 1, out) != 0)
		exit(EX_UNAVAILABLE);
	fclose(out);
	close(fd);
	status = json_loadb(text, len, JSON_DECODE_INT_AS_REAL, &error);
	free(text);
	if (!status) {
		fprintf(stderr, "%s: cannot parse the server's status: %s\n", who, error.text);
		exit(EX_PROTOCOL);
	}
	return status;
}

static bool has_ctl_listener(const json_t *listeners)
{
	for (size_t i = 0; i < json_array_size(listeners); i++) {
		const json_t *type = json_object_get(json_array_get(listeners, i), "type");

		if (json_is_string(type) && strcmp(json_string_value(type), "ctl") == 0)
			return true;
	}
	return false;
}

void login_find_address(const struct control_place *place, const char *who,
			char address[LOGIN_ADDRESS_MAX])
{
	json_t *status = fetch_status(place, who);
	const json_t *listeners = json_object_get(status, "listeners");
	const json_t *first = json_object_get(json_array_get(listeners, 0), "address");

	if (has_ctl_listener(listeners)) {
		/* A socket address is too short for some paths. The directory stays open. */
		snprintf(address, LOGIN_ADDRESS_MAX, "/proc/self/fd/%d/" ADMIN_CLIENT_SOCKET_NAME,
			 control_open_directory(place));
	} else if (json_is_string(first)) {
		snprintf(address, LOGIN_ADDRESS_MAX, "%s", json_string_value(first));
	} else {
		fprintf(stderr, "%s: the server has no TCP port\n", who);
		exit(EX_UNAVAILABLE);
	}
	json_decref(status);
}

/* From the environment or a person; NULL if there is neither. */
static const char *find_password(void)
{
	static const char *typed;
	const char *password = typed ? typed : getenv(PASSWORD_ENVIRONMENT);
	int terminal;

	if (password)
		return password;
	terminal = open("/dev/tty", O_RDWR | O_CLOEXEC);
	if (terminal < 0)
		return NULL;
	close(terminal);
	typed = getpass("password of the Bulkhead server: ");
	return typed;
}

static bool is_error(const struct buf *answer, const char *code)
{
	return answer && answer->len > strlen(code) && answer->data[0] == '-' &&
	       memcmp(answer->data + 1, code, strlen(code)) == 0;
}

int login_authenticate(struct client *c, const char *user, char *error, size_t error_size)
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
	/* A server that cannot take writes fails PING, but can still be examined and exported. */
	if (answer->data[0] != '-' || is_error(answer, "MISCONF") || is_error(answer, "WORKERLOST"))
		return 0;
	snprintf(error, error_size, "%.*s", (int)answer->len - 3, answer->data + 1);
	return strncmp(error, "LOADING", 7) == 0 ? EX_TEMPFAIL : EX_NOPERM;
}

struct client *login(const char *address, const char *user, struct losses *losses, int *ret_code,
		     char *error, size_t error_size)
{
	struct client *c = client_open(address, losses, error, error_size);
	int code = c ? login_authenticate(c, user, error, error_size) : EX_UNAVAILABLE;

	if (code == 0)
		return c;
	*ret_code = code;
	if (c)
		client_close(c);
	return NULL;
}
