#ifndef TESTS_SIM_INVARIANTS_H
#define TESTS_SIM_INVARIANTS_H

struct mesh;

/* Returns NULL if the mesh's invariants hold, else the first broken one as a static text. Call it
 * right after mesh_step(). */
const char *mesh_check(const struct mesh *m);
/* Prints what the node lacks of each peer's writes. */
void mesh_describe(const struct mesh *m);
/* Frees all streams too. */
void mesh_destroy(struct mesh *m);

#endif
