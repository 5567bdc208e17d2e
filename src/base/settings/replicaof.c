#include "bulkhead/base/replicaof.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "bulkhead/base/num.h"
#include "settings-local.h"

bool replicaof_parse(const char *text, struct master_address *ret)
{
	const char *port_text;
	uint64_t port;
	size_t len = 0;

	memset(ret, 0, sizeof(*ret));
	while (isalnum((unsigned char)text[len]) || (text[len] && strchr(".-_:%", text[len])))
		len++;
	port_text = text + len + strspn(text + len, " \t");
	if (len == 0 || len >= sizeof(ret->host) ||
	    !num_parse_u64(port_text, strlen(port_text), &port) || port == 0 || port > UINT16_MAX)
		return false;
	memcpy(ret->host, text, len);
	ret->port = (int)port;
	return true;
}

/* Another spelling of the same master must not count as an edit, which would replace the data. */
void settings_normalize_replicaof(char *text, size_t size)
{
	struct master_address master;

	if (strcasecmp(text, "no one") == 0) {
		memset(text, 0, size);
	} else if (replicaof_parse(text, &master)) {
		memset(text, 0, size);
		snprintf(text, size, "%s %d", master.host, master.port);
	}
}

bool settings_check_replicaof(const struct settings *s, char *reason)
{
	struct master_address master;

	if (!s->replicaof[0])
		return true;
	if (!replicaof_parse(s->replicaof, &master))
		return settings_refuse(reason, "expected a host and a port, separated by a space");
	return s->node_id == 0 ||
	       settings_refuse(
		       reason,
		       "a member of a cluster (node-id) cannot be a replica of another server: "
		       "a full sync would erase its peers' data too. Follow the master "
		       "with a standalone node, cut over, then give that node a node-id");
}
