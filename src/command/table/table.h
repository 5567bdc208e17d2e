/* The interface of src/command/table, with a section for each file. */
#ifndef BULKHEAD_COMMAND_TABLE_TABLE_H
#define BULKHEAD_COMMAND_TABLE_TABLE_H

#include "bulkhead/command/table.h"

/* ---- finders ---- */

/* Finders of keys that do not lie at fixed positions, or whose flags depend on the arguments;
 * named by rows of table.def. All are pure and check every position against argc.
 */

/* Only reads unless there is a SET or INCRBY. */
key_finder_fn keys_bitfield;
/* A target and any number of sources. */
key_finder_fn keys_bitop;
key_finder_fn keys_pfmerge;
/* One source and one target, each with its own flags. */
key_finder_fn keys_copy;
key_finder_fn keys_rename;
/* ZRANGESTORE, GEOSEARCHSTORE: a target and a source. */
key_finder_fn keys_target;
/* numkeys key …, as the first arguments, or behind the first one, which is the target. */
key_finder_fn keys_counted;
/* BLMPOP, BZMPOP: behind the first argument, which is the timeout. */
key_finder_fn keys_counted_behind;
key_finder_fn keys_target_counted;
/* MSETEX: numkeys key value key value …. */
key_finder_fn keys_counted_pairs;
/* GEORADIUS and GEORADIUSBYMEMBER: STORE and STOREDIST name a target. */
key_finder_fn keys_georadius;
/* SINTERSTORE and its kind: a target and sources. */
key_finder_fn keys_target_sources;
/* SET reads the old value only with the option GET. */
key_finder_fn keys_set;
/* One collection to take from and one to give to. */
key_finder_fn keys_move_element;
/* EVAL, FCALL: a number of keys, which may be 0, as argument 2, then the keys. */
key_finder_fn keys_script;
/* MIGRATE: one key, or those behind KEYS. */
key_finder_fn keys_migrate;
/* SORT: the last STORE names a target. */
key_finder_fn keys_sort;
/* The streams of XREAD and XREADGROUP: the first half of what follows STREAMS. */
key_finder_fn keys_xread;

/* ---- renames.c ---- */

/* What lookup.c needs of the setting rename-command. */

extern bool command_has_renames;

/* Returns the command that has this name now, or NULL. `original` had it at first; may be NULL. */
const struct command *renames_resolve(const struct command *original, const void *name, size_t len);

#endif
