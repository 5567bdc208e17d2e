/* The subcommands that bulkheadctl runs itself, instead of passing them to the server. */
#ifndef BULKHEAD_CTL_COMMANDS_H
#define BULKHEAD_CTL_COMMANDS_H

#include <stdint.h>

#include "control.h"

/* ---- checkpoint.c: bulkheadctl checkpoint: has all shards saved, and waits for the end. ---- */

/* Returns the exit code. */
int checkpoint_run(const struct control_place *place);

/* ---- cluster.c ---- */
/* `bulkheadctl cluster config` and `cluster restart`, which act on every member in turn. */

/* Returns true if the words are one of these commands. */
bool cluster_has_command(int argc, char **argv);
/* Returns the exit code. */
int cluster_run(const struct control_place *place, int argc, char **argv);

/* ---- cluster_restore.c: `bulkheadctl cluster restore`. ---- */

/* argv[0] is "restore". Returns the exit code. */
int cluster_restore_run(const struct control_place *place, int argc, char **argv);

/* ---- export.c ---- */
/* `bulkheadctl export`: the data of a server, running or not, as an RDB file of Redis. */

/* argv[0] is "export"; returns the exit code. */
int export_run(const struct control_place *place, int argc, char **argv);
/* Writes the data of a running server to the descriptor. Prints errors; returns an exit code. */
int export_running(const struct control_place *place, int out);

/* ---- import/import.c ---- */
/* `bulkheadctl import`: data of a Redis, from its files or by following it. */

/* argv[0] is "import"; returns the exit code. */
int import_run(const struct control_place *place, int argc, char **argv);

/* ---- prefixes.c: `bulkheadctl prefixes`: the memory of the keys, by prefix. ---- */

/* argv[0] is "prefixes". Returns the exit code. */
int prefixes_run(const struct control_place *place, int argc, char **argv);

struct import_choice {
	uint64_t db; /* UINT64_MAX: all */
	bool replaces, is_dry_run;
};

/* Imports the keys of selection.h from the RDB file at standard input. Returns the exit code. */
int import_selected(const struct control_place *place, const struct import_choice *choice);

/* ---- restore_keys.c: `bulkheadctl restore-keys`. ---- */

/* argv[0] is the command's name. Returns the exit code. */
int restore_keys_run(const struct control_place *place, int argc, char **argv);

/* ---- shadow/shadow.c ---- */
/* `bulkheadctl shadow`: relays clients to one server, mirrors their commands to another, and
 * compares the replies (ADR 47). */

/* argv[0] is "shadow"; `place` is not used. Runs until a signal ends it; returns the exit code. */
int shadow_run(const struct control_place *place, int argc, char **argv);

/* ---- top.c: bulkheadctl top: a live table of the node's processes, commands and peers. ---- */

/* argv[0] is "top". Returns the exit code. */
int top_run(const struct control_place *place, int argc, char **argv);

/* ---- unsent/unsent.c: `bulkheadctl unsent`: the writes that a failover has set aside. ---- */

/* argv[0] is "unsent". Returns the exit code. */
int unsent_run(const struct control_place *place, int argc, char **argv);

/* ---- usage.c: Usage errors of bulkheadctl and its subcommands. ---- */

/* Names the running command and its usage text. Both must outlive their use. */
void usage_set(const char *command, const char *text);
/* Prints "COMMAND: " with `why` and `what`, then the usage text, and exits with EX_USAGE. */
_Noreturn void die_usage(const char *why, const char *what);

/* ---- verify.c: `bulkheadctl verify-backup`. ---- */

/* argv[0] is the command's name. No server is contacted. Returns the exit code. */
int verify_run(const struct control_place *place, int argc, char **argv);

#endif
