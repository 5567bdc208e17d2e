/* From which peers a node has had the replicated users since it started (ADR 138). */
#ifndef BULKHEAD_MESH_USER_SOURCES_H
#define BULKHEAD_MESH_USER_SOURCES_H

/* The numbers are in the gossip page. From USER_SOURCES_SOME on, they only rise. */
enum user_sources {
	USER_SOURCES_AWAITED,     /* peers may still connect, or users are on their way */
	USER_SOURCES_UNREACHABLE, /* there are other members, but none has answered */
	USER_SOURCES_UNJOINED,    /* it knows no other member, and a seed has not answered */
	USER_SOURCES_ALONE,       /* it has no such seed either */
	USER_SOURCES_SOME,        /* the users of all reachable members are in force */
	USER_SOURCES_ALL,         /* and no member was unreachable */
};

struct mesh;

/* Returns the state that follows `last`. For the driver of mesh/mesh.h, after a step. */
enum user_sources mesh_user_sources(const struct mesh *m, enum user_sources last);

#endif
