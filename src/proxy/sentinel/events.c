/* Events are the difference between two versions of the routes. A message is made for each client,
 * since addresses depend on how it has connected. */
#include "sentinel/sentinel.h"

#include <stdio.h>

#include "redirect/redirect.h"

enum { MESSAGE_SIZE = 4 * MESH_ADDRESS_SIZE + MESH_NAME_SIZE };

static uint64_t seen_version;
static bool had_master;     /* at that version */
static struct topology led; /* the last that had a master; without settings: there was none */

static unsigned master_id(const struct topology *t)
{
	return routes_sole_primary(&t->routes)->node_id;
}

static struct instance master_of(const struct topology *t, const struct client *c)
{
	return view_instance(t, t->routes.primary[0], INSTANCE_MASTER, c);
}

static void tell_of_master(struct client *c, const char *channel)
{
	const struct instance m = master_of(&led, c);
	char message[MESSAGE_SIZE];
	snprintf(message, sizeof(message), "master %s %s %u", m.name, m.host, m.port);
	channels_deliver(c, channel, message);
}

/* The first master that this process learns of is also the old one in the message: a client may
 * have subscribed while there was none. */
static void tell_of_switch(struct client *c, const struct topology *t)
{
	const struct instance from = master_of(led.settings ? &led : t, c), to = master_of(t, c);
	char message[MESSAGE_SIZE];
	snprintf(message, sizeof(message), "%s %s %u %s %u", to.name, from.host, from.port, to.host,
		 to.port);
	channels_deliver(c, "+switch-master", message);
}

/* Returns the event for a replica or a Sentinel, or NULL. */
static const char *change_of(const struct topology *t, unsigned node, enum instance_role role)
{
	const bool is_down = view_is_down(t, node, role);
	if (!view_lists(t, node, role))
		return NULL;
	for (unsigned old = 0; old < led.routes.node_count; old++) {
		if (led.routes.node[old].node_id != t->routes.node[node].node_id ||
		    !view_lists(&led, old, role))
			continue;
		if (view_is_down(&led, old, role) == is_down)
			return NULL;
		return is_down ? "+sdown" : "-sdown";
	}
	return role == INSTANCE_REPLICA ? "+slave" : "+sentinel";
}

static void tell_of_others(struct client *c, const struct topology *t, enum instance_role role)
{
	const struct instance m = master_of(t, c);
	char message[MESSAGE_SIZE];
	for (unsigned node = 0; node < t->routes.node_count; node++) {
		const char *channel = change_of(t, node, role);
		if (channel == NULL)
			continue;
		const struct instance i = view_instance(t, node, role, c);
		snprintf(message, sizeof(message), "%s %s %s %u @ %s %s %u", view_role_name(role),
			 i.name, i.host, i.port, view_name(), m.host, m.port);
		channels_deliver(c, channel, message);
	}
}

static void tell(struct client *c, const struct topology *t, bool has_master)
{
	if (!has_master) {
		if (had_master)
			tell_of_master(c, "+sdown");
		return;
	}
	if (led.settings == NULL || master_id(&led) != master_id(t))
		tell_of_switch(c, t);
	else if (!had_master)
		tell_of_master(c, "-sdown");
	tell_of_others(c, t, INSTANCE_REPLICA);
	tell_of_others(c, t, INSTANCE_SENTINEL);
}

void events_step(void)
{
	const struct topology *t = redirect_topology();
	const bool has_master = view_master(t) != ROUTE_NONE;
	if (t->version == seen_version && has_master == had_master)
		return;
	list_each (it, &proxy.clients) {
		struct client *c = list_container(it, struct client, all);
		if (!c->sentinel_channels)
			continue;
		do {
			tell(c, t, has_master);
		} while (view_next_name());
	}
	view_note_master(t);
	seen_version = t->version;
	had_master = has_master;
	if (has_master)
		led = *t;
}
