/* One request ring of a live or dead proxy. */
#ifndef BULKHEAD_WORKER_REQUEST_LINKS_H
#define BULKHEAD_WORKER_REQUEST_LINKS_H

#include "worker.h"

struct link_position *link_position(struct worker *w, const struct link *l);
/* As the bits of masks of links know it. */
unsigned links_number(const struct link *l);
struct link *links_by_number(struct worker *w, unsigned number);
/* Logs the link's first violation and asks the supervisor to replace its proxy. */
void link_accuse(struct worker *w, struct link *l, const char *why);
/* The same for a ring whose records cannot be told apart or ordered: nothing more is read from
 * it. */
void link_broken(struct worker *w, struct link *l, const char *why);
/* Tells the supervisor that the live proxy in `slot` breaks a rule. What it has published stays
 * valid: what becomes of the rest is decided after its death, for all shards alike. */
void link_report(struct worker *w, unsigned slot, const char *why);

/* Adds flags to the link's replies between two positions of its ring. */
void link_flag(struct worker *w, const struct link *l, uint64_t from, uint64_t to, uint16_t flags);
/* Adds the link's positions to those that wait. Without a free place they replace the last. */
void link_hold(struct link *l, struct held_replies now);
/* Removes the oldest `count` of them and returns the last of those. False if `count` is 0. */
bool link_release(struct link *l, unsigned count, uint64_t *ret_applied, uint64_t *ret_reply_tail);

#endif
