/* `bulkheadctl shadow`: relays clients to one server, mirrors their commands to another, and
 * compares the replies (ADR 47). */
#ifndef BULKHEAD_CTL_SHADOW_SHADOW_H
#define BULKHEAD_CTL_SHADOW_SHADOW_H

struct control_place;

/* argv[0] is "shadow"; `place` is not used. Runs until a signal ends it; returns the exit code. */
int shadow_run(const struct control_place *place, int argc, char **argv);

#endif
