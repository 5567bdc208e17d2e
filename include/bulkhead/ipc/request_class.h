/* The classes by which cross-shard requests are counted. */
#ifndef BULKHEAD_IPC_REQUEST_CLASS_H
#define BULKHEAD_IPC_REQUEST_CLASS_H

enum request_class {
	CLASS_COMMAND,
	CLASS_TRANSACTION,
	CLASS_SCRIPT,
	CLASS_BLOCKING,
	REQUEST_CLASSES
};

/* Returns the name in INFO and in the metrics. */
static inline const char *request_class_name(enum request_class kind)
{
	static const char *const names[] = { "commands", "transactions", "scripts", "blocking" };
	return names[kind];
}

#endif
