/* The clients of this proxy as CLIENT LIST and CLIENT KILL see them. */
#ifndef BULKHEAD_PROXY_REPORT_CLIENT_REGISTRY_H
#define BULKHEAD_PROXY_REPORT_CLIENT_REGISTRY_H

#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/command/acl.h"

struct client;

enum client_type {
	CLIENT_TYPE_ANY,
	CLIENT_TYPE_NORMAL,
	CLIENT_TYPE_MASTER,
	CLIENT_TYPE_REPLICA,
	CLIENT_TYPE_PUBSUB
};

/* Question of RELAY_CLIENT_LIST; the answer is text. */
struct client_list_filter {
	uint32_t type;     /* enum client_type */
	uint32_t id_count; /* of ids behind this struct; 0: all clients */
	uint64_t ids[];
};

/* Question of RELAY_CLIENT_KILL; the answer is a u64: how many. All that is set must fit. */
struct client_kill_filter {
	uint64_t id;              /* 0: any */
	uint64_t skip_id;         /* never this one; 0: none is skipped */
	uint64_t age_s;           /* at least that long connected */
	uint32_t type;            /* enum client_type */
	uint32_t user_len;        /* 0: any */
	char addr[64], laddr[64]; /* empty: any */
	char user[ACL_NAME_MAX];
};

/* One line of CLIENT LIST. */
void client_describe(const struct client *c, struct buf *out);
void client_list(const struct client_list_filter *f, struct buf *out);
/* Closes the clients that fit, `self` only after its reply. Returns how many fitted. */
uint64_t client_kill(const struct client_kill_filter *f, struct client *self);

/* Messages; see relay.c. */
void client_list_answer(unsigned from, const uint8_t *question, size_t len, struct buf *out);
void client_kill_answer(unsigned from, const uint8_t *question, size_t len, struct buf *out);

#endif
