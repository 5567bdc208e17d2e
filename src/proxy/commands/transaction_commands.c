/* MULTI, DISCARD, UNWATCH; EXEC and WATCH where they are wrong, else they are transaction.c's. */
#include "commands.h"
#include "multi/transaction.h"
#include "reply/reply.h"

void proxy_multi(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	if (c->transaction) {
		client_error(c, "ERR MULTI calls can not be nested");
		return;
	}
	transaction_begin(c);
	reply_ok(c);
}

void proxy_exec(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	client_error(c, "ERR EXEC without MULTI");
}

void proxy_discard(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	if (!c->transaction) {
		client_error(c, "ERR DISCARD without MULTI");
		return;
	}
	transaction_end(c);
	transaction_unwatch(c);
	reply_ok(c);
}

void proxy_watch(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	client_error(c, "ERR WATCH inside MULTI is not allowed");
}

/* In a transaction it comes too late to mean anything, as in Redis. */
void proxy_unwatch(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	transaction_unwatch(c);
	reply_ok(c);
}
