/*
 * Proxies that stand still in the middle of a publication. Between bakery_begin() and bakery_end()
 * a proxy holds up every operation over several shards that comes after its own, on all other
 * proxies (PROTOCOLS 3). Those are a few hundred instructions without a system call, so whoever is
 * seen there twice with the same ticket does not run, and only its death lets the others go on.
 */
#ifndef BULKHEAD_SUPERVISOR_CROSSSHARD_PUBLICATION_H
#define BULKHEAD_SUPERVISOR_CROSSSHARD_PUBLICATION_H

#include <stdbool.h>
#include <stdint.h>

struct node;

/* What one look at a proxy found. */
struct publication_look {
	uint64_t intent, ticket; /* of its bakery page; intent 0: it does not publish */
	uint32_t elapsed_ms;     /* since the last look; 0: that time does not count */
	bool is_halted;          /* the kernel does not even try to run it */
};

/* The memory of one proxy slot. All zero: nothing seen. */
struct publication_watch {
	uint64_t intent, ticket; /* of the publication under way; intent 0: none */
	uint32_t still_ms;       /* it stands still */
	uint32_t halted_ms;      /* of these, the last ones in a row in which it was halted */
};

enum publication_verdict {
	PUBLICATION_GOES_ON,
	PUBLICATION_HALTED, /* somebody has stopped the process: no fault of its own */
	PUBLICATION_STUCK,  /* it could have run and did not get through */
};

enum {
	/* A process that waits for a CPU or a page gets that much longer: killing it helps nobody
	 * on a machine that is merely overloaded. */
	PUBLICATION_STUCK_FACTOR = 10,
};

/* Pure: takes one look into account. `limit_ms` 0 never finds anybody guilty. */
enum publication_verdict publication_next(struct publication_watch *watch,
					  const struct publication_look *look, uint32_t limit_ms);

/* Pure: tells whether a process in this state of /proc/PID/stat is halted. */
bool publication_is_halted(char state);

/* Looks at all proxies and kills those that hold the others up. `elapsed_ms` since the last call;
 * reads /proc only for a proxy that is found in a publication twice. */
void publication_tick(const struct node *node);

#endif
