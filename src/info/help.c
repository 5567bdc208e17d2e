/* The HELP subcommands. */
#include <stdio.h>

#include "bulkhead/command/debug_protocol.h"
#include "bulkhead/resp/writer.h"
#include "info-local.h"

static const char *write_help(const struct query *q, const char *container,
			      const char *const *lines)
{
	size_t n = 0, at = q->out->len;
	char heading[128];
	snprintf(heading, sizeof(heading),
		 "%s <subcommand> [<arg> [value] [opt] ...]. Subcommands are:", container);
	resp_write_simple(q->out, heading);
	for (; lines[n]; n++)
		resp_write_simple(q->out, lines[n]);
	resp_write_simple(q->out, "HELP");
	resp_write_simple(q->out, "    Show this text.");
	resp_insert_head(q->out, at, 2, '*', n + 3);
	return NULL;
}

const char *query_acl_help(const struct query *q)
{
	static const char *const lines[] = {
		"CAT [<category>]",
		"    Return the categories of commands, or the commands of one.",
		"DELUSER <username> [<username> ...]",
		"    Delete users and disconnect their clients.",
		"DRYRUN <username> <command> [<arg> ...]",
		"    Return whether the user may run the command, without running it.",
		"GETUSER <username>",
		"    Return what a user may do.",
		"GENPASS [<bits>]",
		"    Return a random password of 256 bits, or of as many as you say.",
		"LIST",
		"    Return all users in the form of the ACL file.",
		"LOAD",
		"    Read the users from the ACL file again.",
		"LOG [<count> | RESET]",
		"    Return what was denied lately, or forget it.",
		"SAVE",
		"    Write the users to the ACL file.",
		"SETUSER <username> <rule> [<rule> ...]",
		"    Create a user, or change what it may do.",
		"USERS",
		"    Return the names of all users.",
		"WHOAMI",
		"    Return the name of this connection's user.",
		NULL,
	};
	return write_help(q, "ACL", lines);
}

const char *query_client_help(const struct query *q)
{
	static const char *const lines[] = {
		"CACHING (YES|NO)",
		"    Tell whether the next command's keys are tracked, if tracking asks for it.",
		"CAPA <capability> ...",
		"    Record what the client can do. Only REDIRECT is known.",
		"GETNAME",
		"    Return the connection's name.",
		"GETREDIR",
		"    Return the connection that gets the messages of this one's tracking.",
		"ID",
		"    Return the connection's id.",
		"INFO",
		"    Return the connection's line of CLIENT LIST.",
		"KILL <ip:port>",
		"    Close the connection from that address.",
		"KILL <option> <value> [<option> <value> ...]",
		"    Close all connections that fit, and return how many. Options:",
		"    * ID <client-id> ...",
		"    * ADDR <ip:port>",
		"    * LADDR <ip:port>",
		"    * TYPE (NORMAL|MASTER|REPLICA|PUBSUB)",
		"    * USER <username>",
		"    * IP <ip>, DB <number>, NAME <name>, LIB-NAME <name>, LIB-VER <version>",
		"    * FLAGS <letters>, CAPA <letters>",
		"    * Any of the above with the prefix NOT-",
		"    * MAXAGE <seconds>, IDLE <seconds>",
		"      Only connections at least that old, or idle for that long.",
		"    * SKIPME (YES|NO)",
		"      Spare the connection that asks (default: yes).",
		"LIST [<option> <value> ...]",
		"    Return a line for each connection that fits. The options are those of KILL.",
		"NO-EVICT (ON|OFF)",
		"    Spare this connection when maxmemory-clients is exceeded.",
		"NO-TOUCH (ON|OFF)",
		"    Commands of this connection do not count as use of keys.",
		"PAUSE <timeout> [WRITE|ALL]",
		"    Hold write commands, or all, of all clients for so many milliseconds.",
		"REPLY (ON|OFF|SKIP)",
		"    Turn replies to this connection on or off, or skip the next one.",
		"SETINFO (LIB-NAME|LIB-VER) <value>",
		"    Tell which client library is used.",
		"SETNAME <name>",
		"    Give the connection a name.",
		"TRACKING (ON|OFF) [REDIRECT <id>] [BCAST] [PREFIX <prefix> [...]]",
		"         [OPTIN] [OPTOUT] [NOLOOP]",
		"    Tell this connection, or another one, when keys that it has read change.",
		"TRACKINGINFO",
		"    Return what this connection has asked to be told.",
		"UNBLOCK <client-id> [TIMEOUT|ERROR]",
		"    Wake a connection that waits in a blocking command.",
		"UNPAUSE",
		"    End CLIENT PAUSE.",
		NULL,
	};
	return write_help(q, "CLIENT", lines);
}

const char *query_command_help(const struct query *q)
{
	static const char *const lines[] = {
		"(no subcommand)",
		"    Describe all commands.",
		"COUNT",
		"    Return how many commands there are, without subcommands.",
		"DOCS [<command> ...]",
		"    Return documentation of some or all commands.",
		"GETKEYS <command> [<arg> ...]",
		"    Return the keys in a command line.",
		"GETKEYSANDFLAGS <command> [<arg> ...]",
		"    Return the keys in a command line and how they are used.",
		"INFO [<command> ...]",
		"    Describe some or all commands.",
		"LIST [FILTERBY (MODULE <name>|ACLCAT <category>|PATTERN <pattern>)]",
		"    Return the names of the commands and subcommands.",
		NULL,
	};
	return write_help(q, "COMMAND", lines);
}

const char *query_config_help(const struct query *q)
{
	static const char *const lines[] = {
		"GET <pattern> [<pattern> ...]",
		"    Return the settings whose names match a glob-style pattern.",
		"SET <setting> <value> [<setting> <value> ...]",
		"    Change settings, all or none.",
		"RESETSTAT",
		"    Set the counters of INFO to zero.",
		"REWRITE",
		"    Write the settings to the configuration file.",
		NULL,
	};
	return write_help(q, "CONFIG", lines);
}

const char *query_debug_help(const struct query *q)
{
	static const char *const lines[] = {
		"DIGEST",
		"    Return a hash of the whole dataset.",
		"DIGEST-VALUE <key> [<key> ...]",
		"    Return hashes of values.",
		"DIVERGE <key> [<value>]",
		"    Set or remove a string without telling the peers, to test the audit.",
		"ERROR <string>",
		"    Return the string as an error reply.",
		"JMAP",
		"    Return which memory is mapped where.",
		"LOADAOF",
		"    Reload all shards from their checkpoints and WALs.",
		"OBJECT <key>",
		"    Show internals of a key and its value.",
		"OOM",
		"    Make a shard run out of memory.",
		"PANIC",
		"    Make a shard end itself with a panic.",
		"POPULATE <count> [<prefix> [<size>]]",
		"    Create <count> string keys named <prefix>:<number>. Existing keys are kept.",
		("PROTOCOL (" DEBUG_PROTOCOL_TYPES ")"),
		"    Answer with a reply of this type.",
		"QUICKLIST-PACKED-THRESHOLD <size>",
		"    Set from which size on list elements stand alone.",
		"RELOAD [NOSAVE]",
		"    The same after new checkpoints.",
		"SEGFAULT",
		"    Make a shard crash.",
		"SET-ACTIVE-EXPIRE (0|1)",
		"    Switch the search for expired keys off or on.",
		"SLEEP <seconds>",
		"    Make all shards sleep.",
		"STRINGMATCH-LEN <pattern> <string>",
		"    Return 1 if the glob-style pattern matches the string, else 0.",
		"UNDO-BYTES <size>",
		"    Set how much of what it changes a command can undo. 0: as much as ever.",
		NULL,
	};
	return write_help(q, "DEBUG", lines);
}

const char *query_function_help(const struct query *q)
{
	static const char *const lines[] = {
		"LOAD [REPLACE] <FUNCTION CODE>",
		"    Create a library.",
		"DELETE <LIBRARY NAME>",
		"    Delete a library and its functions.",
		"LIST [LIBRARYNAME PATTERN] [WITHCODE]",
		"    Return the libraries and their functions.",
		"STATS",
		"    Return which function is running, and how many there are.",
		"KILL",
		"    End functions that have been running for longer than busy-reply-threshold",
		"    and undo what they have written.",
		"FLUSH [ASYNC|SYNC]",
		"    Delete all libraries.",
		"DUMP",
		"    Return all libraries in the form that RESTORE takes.",
		"RESTORE <PAYLOAD> [FLUSH|APPEND|REPLACE]",
		"    Create libraries: instead of all others, beside them (the default), or in",
		"    place of those of the same names.",
		NULL,
	};
	return write_help(q, "FUNCTION", lines);
}

/* Clients expect two lines. */
const char *query_json_debug_help(const struct query *q)
{
	resp_write_array_head(q->out, 2);
	resp_write_bulk_str(q->out, "MEMORY <key> [path] - Return the bytes that the values take.");
	resp_write_bulk_str(q->out, "HELP                - Show this text.");
	return NULL;
}

const char *query_latency_help(const struct query *q)
{
	static const char *const lines[] = {
		"DOCTOR",
		"    Explain the latency events.",
		"GRAPH <event>",
		"    Draw the samples of an event.",
		"HISTOGRAM [<command> ...]",
		"    Return how many calls of the commands took up to how many microseconds.",
		"HISTORY <event>",
		"    Return time and milliseconds of the samples of an event.",
		"LATEST",
		"    Return the latest sample of each event.",
		"RESET [<event> ...]",
		"    Forget the samples of some or all events.",
		NULL,
	};
	return write_help(q, "LATENCY", lines);
}

const char *query_memory_help(const struct query *q)
{
	static const char *const lines[] = {
		"DOCTOR",
		"    Look for memory problems.",
		"MALLOC-STATS",
		"    Return figures of the allocators of all processes.",
		"PURGE",
		"    Give free memory back to the system.",
		"STATS",
		"    Return how memory is used.",
		"USAGE <key> [SAMPLES <count>]",
		"    Return the bytes that a key takes with its value.",
		NULL,
	};
	return write_help(q, "MEMORY", lines);
}

const char *query_module_help(const struct query *q)
{
	static const char *const lines[] = {
		"LIST",        "    Return the modules whose commands are built in.",
		"LOAD <path>", "    Not allowed here, like LOADEX and UNLOAD.",
		NULL,
	};
	return write_help(q, "MODULE", lines);
}

const char *query_object_help(const struct query *q)
{
	static const char *const lines[] = {
		"ENCODING <key>",
		"    Return how the value is stored.",
		"FREQ <key>",
		"    Return the use counter of the key, under an lfu policy.",
		"IDLETIME <key>",
		"    Return the seconds since the key was used.",
		"REFCOUNT <key>",
		"    Return the reference count of the value.",
		NULL,
	};
	return write_help(q, "OBJECT", lines);
}

const char *query_pubsub_help(const struct query *q)
{
	static const char *const lines[] = {
		"CHANNELS [<pattern>]",
		"    Return the channels with subscribers, or those that match <pattern>.",
		"NUMPAT",
		"    Return how many patterns clients are subscribed to.",
		"NUMSUB [<channel> ...]",
		"    Return how many subscribers the channels have, without patterns.",
		"SHARDCHANNELS [<pattern>]",
		"    Return the shard channels with subscribers, or those that match <pattern>.",
		"SHARDNUMSUB [<shardchannel> ...]",
		"    Return how many subscribers the shard channels have.",
		NULL,
	};
	return write_help(q, "PUBSUB", lines);
}

const char *query_script_help(const struct query *q)
{
	static const char *const lines[] = {
		"DEBUG (YES|SYNC|NO)",
		"    Is refused: there is no debugger.",
		"EXISTS <sha1> [<sha1> ...]",
		"    Return whether the scripts are known, a 0 or 1 each.",
		"FLUSH [ASYNC|SYNC]",
		"    Forget all scripts.",
		"KILL",
		"    End the scripts that have been running for longer than busy-reply-threshold;",
		"    what they have written is undone.",
		"LOAD <script>",
		"    Make a script known without running it, and return its SHA-1.",
		NULL,
	};
	return write_help(q, "SCRIPT", lines);
}

const char *query_slowlog_help(const struct query *q)
{
	static const char *const lines[] = {
		"GET [<count>]",
		"    Return the newest entries (default: 10, -1 means all), each with its id,",
		"    the time, the microseconds it took, the arguments, and the client's address",
		"    and name.",
		"LEN",
		"    Return how many entries there are.",
		"RESET",
		"    Forget all entries.",
		NULL,
	};
	return write_help(q, "SLOWLOG", lines);
}

const char *query_xgroup_help(const struct query *q)
{
	static const char *const lines[] = {
		"CREATE <key> <group> <id|$> [MKSTREAM] [ENTRIESREAD <entries>]",
		"    Make a group that reads from the id on; MKSTREAM makes the stream too.",
		"CREATECONSUMER <key> <group> <consumer>",
		"    Make a consumer.",
		"DELCONSUMER <key> <group> <consumer>",
		"    Remove a consumer with its pending entries, and return their number.",
		"DESTROY <key> <group>",
		"    Remove a group.",
		"SETID <key> <group> <id|$> [ENTRIESREAD <entries>]",
		"    Set up to where the group has read.",
		NULL,
	};
	return write_help(q, "XGROUP", lines);
}

const char *query_xinfo_help(const struct query *q)
{
	static const char *const lines[] = {
		"CONSUMERS <key> <group>",
		"    List the consumers of a group.",
		"GROUPS <key>",
		"    List the groups of a stream.",
		"STREAM <key> [FULL [COUNT <count>]]",
		"    Describe a stream; FULL shows entries, groups and consumers.",
		NULL,
	};
	return write_help(q, "XINFO", lines);
}
