/*
 * The title that ps(1) and top(1) show for this process, so that an operator can tell the roles and
 * their slots apart.
 */
#ifndef BULKHEAD_BASE_PROCTITLE_H
#define BULKHEAD_BASE_PROCTITLE_H

/* Longest title, terminator included; what the process was started with may allow less. */
#define PROCTITLE_MAX 256

/*
 * Claims the memory of the arguments and the environment for the title, after moving both
 * elsewhere: argv[] and environ point to copies afterwards, but pointers into the old strings that
 * the caller took before (getenv() results, too) are dead. The three arguments are those of main().
 * Once, first thing in main(); the copies live as long as the process.
 */
void proctitle_init(int argc, char **argv, char **envp);

/*
 * Sets the title, cut to the memory there is, and the short name of the main thread (its first 15
 * characters). Without proctitle_init() it sets only the short name. Does not block.
 */
void proctitle_set(const char *fmt, ...) __attribute__((format(printf, 1, 2)));

/*
 * Sets the short name from argv[0] if the program was executed through a descriptor: older kernels
 * name such a process after the descriptor's number. log_open() calls it.
 */
void proctitle_restore_name(void);

#endif
