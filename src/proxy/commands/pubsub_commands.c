/* SUBSCRIBE and its kin; PUBLISH and most of PUBSUB run in shards. */
#include "commands.h"
#include "pubsub/pubsub.h"

void proxy_subscribe(struct client *c, uint32_t argc, const struct arg *argv)
{
	pubsub_subscribe(c, CHANNEL_EXACT, argc - 1, argv + 1);
}

void proxy_psubscribe(struct client *c, uint32_t argc, const struct arg *argv)
{
	pubsub_subscribe(c, CHANNEL_PATTERN, argc - 1, argv + 1);
}

void proxy_ssubscribe(struct client *c, uint32_t argc, const struct arg *argv)
{
	pubsub_subscribe(c, CHANNEL_SHARD, argc - 1, argv + 1);
}

void proxy_unsubscribe(struct client *c, uint32_t argc, const struct arg *argv)
{
	pubsub_unsubscribe(c, CHANNEL_EXACT, argc - 1, argv + 1);
}

void proxy_punsubscribe(struct client *c, uint32_t argc, const struct arg *argv)
{
	pubsub_unsubscribe(c, CHANNEL_PATTERN, argc - 1, argv + 1);
}

void proxy_sunsubscribe(struct client *c, uint32_t argc, const struct arg *argv)
{
	pubsub_unsubscribe(c, CHANNEL_SHARD, argc - 1, argv + 1);
}
