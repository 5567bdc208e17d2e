/* How connections are divided among the proxies (ADR 118): the supervisor's plan, and the words of
 * a proxypage by which proxies agree on who accepts and who owns a moving connection. */
#ifndef BULKHEAD_IPC_BALANCE_H
#define BULKHEAD_IPC_BALANCE_H

#include <stdatomic.h>
#include <stdint.h>

#include "bulkhead/ipc/limits.h"

enum {
	BALANCE_ALL = 1000, /* loads and shares are in thousandths */
	TRANSFER_LANES = 8, /* connections that one proxy moves at a time */
};

/* An order to move `share` of the active connections to the proxy `target`. BALANCE_ALL includes
 * the idle ones, and 0 cancels the previous order. */
struct balance_order {
	uint32_t target, share;
};

/* CONTROL_BALANCE. The first `width` proxies that are able to do so accept connections. */
struct control_balance {
	uint32_t width;
	uint32_t pool_width; /* instead for TLS, while a proxy shows BALANCE_HAS_TLS_POOL */
	uint32_t down;       /* slots that are dead, starting or stalled */
	struct balance_order order;
};

/* CONTROL_TRANSFER. The rest of the message is between the two proxies. */
struct control_transfer {
	uint32_t from_slot, to_slot;
};

enum balance_flag {
	BALANCE_TAKES_PLAIN = 1u << 0, /* it is able to accept such connections */
	BALANCE_TAKES_TLS = 1u << 1,
	BALANCE_TAKES_MOVED = 1u << 2,
	BALANCE_HAS_TLS_POOL = 1u << 3,
};

/* Part of a proxypage, so it survives the slot's generations. */
struct balance_words {
	_Atomic uint32_t flags;           /* enum balance_flag */
	_Atomic uint32_t beats;           /* changes whenever it has attended to the listeners */
	_Atomic uint64_t asking_until_ms; /* monotonic: it is asking the others for their clients */
	_Atomic uint64_t offers[TRANSFER_LANES];                   /* tickets; 0: none */
	_Atomic uint64_t verdicts[BH_PROXIES_MAX][TRANSFER_LANES]; /* on each proxy's offers */
	uint64_t last_ticket;
	uint64_t last_client_number; /* ids are not reused, because clients outlive their proxy */
	uint64_t polled_ns;          /* CPU time that is no load */
};

#endif
