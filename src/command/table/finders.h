/* Finders of keys that do not lie at fixed positions, or whose flags depend on the arguments;
 * named by rows of table.def. All are pure and check every position against argc.
 */
#ifndef BULKHEAD_COMMAND_TABLE_FINDERS_H
#define BULKHEAD_COMMAND_TABLE_FINDERS_H

#include "bulkhead/command/table.h"

/* Only reads unless there is a SET or INCRBY. */
int keys_bitfield(const struct command *cmd, uint32_t argc, const struct arg *argv,
		  struct key_ref *out, uint32_t max);
/* A target and any number of sources. */
int keys_bitop(const struct command *cmd, uint32_t argc, const struct arg *argv,
	       struct key_ref *out, uint32_t max);
int keys_pfmerge(const struct command *cmd, uint32_t argc, const struct arg *argv,
		 struct key_ref *out, uint32_t max);
/* One source and one target, each with its own flags. */
int keys_copy(const struct command *cmd, uint32_t argc, const struct arg *argv, struct key_ref *out,
	      uint32_t max);
int keys_rename(const struct command *cmd, uint32_t argc, const struct arg *argv,
		struct key_ref *out, uint32_t max);
/* ZRANGESTORE, GEOSEARCHSTORE: a target and a source. */
int keys_target(const struct command *cmd, uint32_t argc, const struct arg *argv,
		struct key_ref *out, uint32_t max);
/* numkeys key …, as the first arguments, or behind the first one, which is the target. */
int keys_counted(const struct command *cmd, uint32_t argc, const struct arg *argv,
		 struct key_ref *out, uint32_t max);
/* BLMPOP, BZMPOP: behind the first argument, which is the timeout. */
int keys_counted_behind(const struct command *cmd, uint32_t argc, const struct arg *argv,
			struct key_ref *out, uint32_t max);
int keys_target_counted(const struct command *cmd, uint32_t argc, const struct arg *argv,
			struct key_ref *out, uint32_t max);
/* MSETEX: numkeys key value key value …. */
int keys_counted_pairs(const struct command *cmd, uint32_t argc, const struct arg *argv,
		       struct key_ref *out, uint32_t max);
/* GEORADIUS and GEORADIUSBYMEMBER: STORE and STOREDIST name a target. */
int keys_georadius(const struct command *cmd, uint32_t argc, const struct arg *argv,
		   struct key_ref *out, uint32_t max);
/* SINTERSTORE and its kind: a target and sources. */
int keys_target_sources(const struct command *cmd, uint32_t argc, const struct arg *argv,
			struct key_ref *out, uint32_t max);
/* SET reads the old value only with the option GET. */
int keys_set(const struct command *cmd, uint32_t argc, const struct arg *argv, struct key_ref *out,
	     uint32_t max);
/* One collection to take from and one to give to. */
int keys_move_element(const struct command *cmd, uint32_t argc, const struct arg *argv,
		      struct key_ref *out, uint32_t max);
/* A number of keys, then the keys, from argument 1 on; all with the row's flags. */
int keys_numkeys(const struct command *cmd, uint32_t argc, const struct arg *argv,
		 struct key_ref *out, uint32_t max);
/* EVAL, FCALL: a number of keys, which may be 0, as argument 2, then the keys. */
int keys_script(const struct command *cmd, uint32_t argc, const struct arg *argv,
		struct key_ref *out, uint32_t max);
/* MIGRATE: one key, or those behind KEYS. */
int keys_migrate(const struct command *cmd, uint32_t argc, const struct arg *argv,
		 struct key_ref *out, uint32_t max);
/* SORT: the last STORE names a target. */
int keys_sort(const struct command *cmd, uint32_t argc, const struct arg *argv, struct key_ref *out,
	      uint32_t max);
/* The streams of XREAD and XREADGROUP: the first half of what follows STREAMS. */
int keys_xread(const struct command *cmd, uint32_t argc, const struct arg *argv,
	       struct key_ref *out, uint32_t max);

#endif
