/* Carries out the mesh's jobs on its files (mesh/file.h). A thread does the I/O, so that a
 * slow disk delays no lease. Without a file, all functions do nothing. */
#ifndef BULKHEAD_GOSSIP_FILE_H
#define BULKHEAD_GOSSIP_FILE_H

struct mesh;

/* Keeps each descriptor of enum mesh_file, and then starts the thread. Before the sandbox. */
void file_open(int fd);
/* Before the mesh's first step. */
void file_attach(struct mesh *m);
/* After each step. */
void file_start_job(struct mesh *m);
/* Returns the descriptor that is readable when a job is done, or -1. */
int file_done_fd(void);
/* When that is readable. */
void file_finish_job(struct mesh *m);

#endif
