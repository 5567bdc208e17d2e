#include "commands.h"
#include "reply/reply.h"

void proxy_ft_aggregate(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	client_error(c, "ERR this build has no search");
}

void proxy_ft_config(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	client_error(c, "ERR this build has no search");
}

void proxy_ft_cursor(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	client_error(c, "ERR this build has no search");
}

void proxy_ft_info(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	client_error(c, "ERR this build has no search");
}

void proxy_ft_search(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	client_error(c, "ERR this build has no search");
}

void proxy_ft_tagvals(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	client_error(c, "ERR this build has no search");
}
