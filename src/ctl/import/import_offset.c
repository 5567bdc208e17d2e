/* The import never waits for an answer here: when a master hangs, its replica must still apply what
 * it has received, and be promoted without delay. At most one question is pending. */
#include "import/import.h"

#include <sysexits.h>

#include "bulkhead/base/clock.h"

void import_offset_close(struct import_offset *o)
{
	if (o->client)
		client_close(o->client);
	o->client = NULL;
	o->is_pending = false;
}

static bool connect_source(struct import_offset *o)
{
	char error[256];
	struct tls_session *tls;
	const int fd = import_tls_connect(&o->im->tls, o->address, &tls, error, sizeof(error));

	if (fd < 0)
		return false;
	o->client = client_adopt(fd, tls);
	if (o->password && o->user[0])
		client_ask(o->client, 3, (const char *const[]){ "AUTH", o->user, o->password });
	else if (o->password)
		client_ask(o->client, 2, (const char *const[]){ "AUTH", o->password });
	return true;
}

void import_offset_ask(struct import_offset *o)
{
	if (o->is_pending || o->is_denied)
		return;
	o->asked_ms = clock_mono_ms();
	if (o->unanswered_ms == 0)
		o->unanswered_ms = o->asked_ms;
	o->is_pending = o->client || connect_source(o);
	if (o->is_pending)
		client_ask(o->client, 2, (const char *const[]){ "INFO", "replication" });
}

bool import_offset_take(struct import_offset *o, uint64_t *ret)
{
	if (!o->is_pending)
		return false;
	client_flush(o->client);
	if (o->client->failure[0])
		import_offset_close(o);
	if (!o->client || o->client->answered < o->client->sent)
		return false;
	o->is_pending = false;
	o->unanswered_ms = 0;
	*ret = client_info_field(o->client, "master_repl_offset");
	/* Redis' replicas need no INFO, so a masteruser usually lacks it. */
	o->is_denied = client_has_error(o->client, "NOPERM");
	if (o->is_denied && !o->im->is_replica)
		return import_fail(o->im, EX_NOPERM,
				   "%s: the user may not run INFO, which is needed to read the "
				   "replication offset",
				   o->address);
	return o->client->answer.data[0] != '-';
}
