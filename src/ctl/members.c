#include "ctl-local.h"

#include <inttypes.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

static bool is_set(struct client *server, const char *name)
{
	char value[8];

	return strcmp(client_setting(server, name, value, sizeof(value)), "yes") == 0;
}

void members_open(struct member_access *access, const struct control_place *place,
		  struct client *local)
{
	static const char *const names[CREDENTIAL__COUNT] = {
		[CREDENTIAL_CERT] = "tls-cert-file",
		[CREDENTIAL_KEY] = "tls-key-file",
		[CREDENTIAL_CLIENT_CERT] = "tls-client-cert-file",
		[CREDENTIAL_CLIENT_KEY] = "tls-client-key-file",
		[CREDENTIAL_CA] = "tls-ca-cert-file",
		[CREDENTIAL_CA_DIR] = "tls-ca-cert-dir",
	};
	static char paths[CREDENTIAL__COUNT][PATH_MAX];
	struct import_tls *tls = &access->tls;
	const int dir = control_open_directory(place);
	char value[PATH_MAX / 2];

	*access = (struct member_access){
		.user = place->user,
		.prefers_tls = is_set(local, "tls-replication") || is_set(local, "tls-cluster"),
		.tls_error = "it needs TLS, and this node has no certificate",
	};
	for (int kind = 0; kind < CREDENTIAL__COUNT; kind++) {
		if (!names[kind] || !client_setting(local, names[kind], value, sizeof(value))[0])
			continue;
		if (value[0] == '/')
			snprintf(paths[kind], PATH_MAX, "%s", value);
		else
			snprintf(paths[kind], PATH_MAX, "/proc/self/fd/%d/%s", dir, value);
		tls->paths[kind] = paths[kind];
	}
	tls->accepts_any_name = tls->paths[CREDENTIAL_CA] || tls->paths[CREDENTIAL_CA_DIR];
	if (tls->paths[CREDENTIAL_CERT])
		(void)import_tls_open(tls, access->tls_error);
	if (dir >= 0)
		close(dir);
}

void members_close(struct member_access *access)
{
	tls_context_destroy(access->tls.context);
	access->tls.context = NULL;
}

json_t *members_read_view(const struct buf *reply)
{
	struct resp_head head;

	if (!reply || resp_read_head(reply->data, reply->len, &head) != RESP_READ_DONE ||
	    head.type != '$' || head.value <= 0)
		return NULL;
	return json_loadb(reply->data + head.bytes, (size_t)head.value, 0, NULL);
}

struct member_address members_address(const struct member_access *access, const char *host,
				      const json_t *member)
{
	const int64_t port = json_integer_value(json_object_get(member, "port"));
	const int64_t tls_port = json_integer_value(json_object_get(member, "tls_port"));
	struct member_address a = { .uses_tls =
					    tls_port != 0 && (port == 0 || access->prefers_tls) };

	snprintf(a.text, sizeof(a.text), strchr(host, ':') ? "[%s]:%" PRId64 : "%s:%" PRId64, host,
		 a.uses_tls ? tls_port : port);
	return a;
}

struct client *members_login(const struct member_access *access,
			     const struct member_address *address, int timeout_ms,
			     char error[TLS_ERROR_MAX])
{
	static const struct import_tls plain;
	struct tls_session *tls;

	if (address->uses_tls && !access->tls.context) {
		memcpy(error, access->tls_error, TLS_ERROR_MAX);
		return NULL;
	}
	const int fd = import_tls_connect(address->uses_tls ? &access->tls : &plain, address->text,
					  &tls, error, TLS_ERROR_MAX);

	if (fd < 0)
		return NULL;
	struct client *member = client_adopt(fd, tls);

	member->timeout_ms = timeout_ms;
	if (login_authenticate(member, access->user, error, TLS_ERROR_MAX) == 0)
		return member;
	client_close(member);
	return NULL;
}
