/* Queues replies for a client. Nothing here writes to a socket. */
#ifndef BULKHEAD_PROXY_REPLY_REPLY_H
#define BULKHEAD_PROXY_REPLY_REPLY_H

#include "proxy.h"

#define ERR_UNCERTAIN \
	"UNCERTAIN no majority has confirmed the command, which may or may not take effect"

/* The values for a "%.*s" that quotes the beginning of a client's argument in an error. */
enum { ARG_ECHO_MAX = 128 };
#define ARG_ECHO(a) (a)->len < ARG_ECHO_MAX ? (int)(a)->len : ARG_ECHO_MAX, (const char *)(a)->ptr

/* Where a reply of the running command goes, in order; end with client_reply_end(). */
struct buf *client_reply(struct client *c);
void client_reply_end(struct client *c);
/* The reply is this argument of the running command, whose memory may go with it. */
void client_reply_arg(struct client *c, const struct arg *a);
/* The reply is what `reply` holds. A long one may take its memory along and leave it empty. */
void client_reply_buf(struct client *c, struct buf *reply);
/* Answers "+OK". */
void reply_ok(struct client *c);
void reply_int(struct client *c, int64_t v);
void client_error(struct client *c, const char *text);
void client_errorf(struct client *c, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Answers the wrong number of arguments for a subcommand whose arity the table cannot express. */
void reply_wrong_subcommand(struct client *c, const char *container, const struct arg *sub);
/* Something was appended to c->out: write it at the end of the turn. */
void client_wrote(struct client *c);

#endif
