#include "ctl-local.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/ipc/admin.h"

#define PASSWORD_ENVIRONMENT "BULKHEAD_PASSWORD"

/* Returns the answer to `status --json`, which servers of every version give. Exits on failure. */
static json_t *fetch_status(const struct control_place *place, const char *who)
{
	char *text = NULL;
	size_t len = 0;
	json_error_t error;

	if (control_fetch(control_connect_or_die(place), "status --json", &text, &len) != 0)
		exit(EX_UNAVAILABLE);
	json_t *status = json_loadb(text, len, JSON_DECODE_INT_AS_REAL, &error);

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

int login_authenticate(struct client *c, const char *user, char *error, size_t error_size)
{
	const bool is_named = user && user[0];
	const char *password = "";

	(void)client_call(c, "PING");
	if (is_named || client_has_error(c, "NOAUTH")) {
		password = find_password();
		/* A user with nopass accepts any. */
		const char *const auth[] = { "AUTH", is_named ? user : "default",
					     password ? password : "" };

		(void)client_call_args(c, 3, auth);
	}
	if (client_has_error(c, "WRONGPASS")) {
		snprintf(error, error_size, "%s%s",
			 password ? "WRONGPASS: wrong password, or the user is disabled"
				  : "the server requires a password: set " PASSWORD_ENVIRONMENT
				    " in the environment",
			 is_named ? "" : "; --user selects an ACL user");
		return EX_NOPERM;
	}
	/* A server that cannot take writes fails PING, but can still be examined and exported. */
	if (!client_error(c) || client_has_error(c, "MISCONF") || client_has_error(c, "WORKERLOST"))
		return 0;
	snprintf(error, error_size, "%s", client_error(c));
	if (c->failure[0])
		return EX_UNAVAILABLE;
	return client_has_error(c, "LOADING") ? EX_TEMPFAIL : EX_NOPERM;
}

struct client *login(const char *address, const char *user, int *ret_code, char *error,
		     size_t error_size)
{
	const int fd = client_connect(address, error, error_size);
	struct client *c = fd >= 0 ? client_adopt(fd, NULL) : NULL;
	int code = c ? login_authenticate(c, user, error, error_size) : EX_UNAVAILABLE;

	if (code == 0)
		return c;
	*ret_code = code;
	if (c)
		client_close(c);
	return NULL;
}

int login_locally(const struct control_place *place, const char *who, struct client **ret)
{
	char address[LOGIN_ADDRESS_MAX], error[256];
	int code = 0;

	login_find_address(place, who, address);
	*ret = login(address, place->user, &code, error, sizeof(error));
	if (!*ret)
		fprintf(stderr, "%s: %s\n", who, error);
	return code;
}
