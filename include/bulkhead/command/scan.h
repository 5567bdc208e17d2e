/* What SCAN must know about the node. Worker. */
#ifndef BULKHEAD_COMMAND_SCAN_H
#define BULKHEAD_COMMAND_SCAN_H

#include <stdint.h>

/* Sets clockpage.rule_changes. An iteration that began with another number begins again. */
void scan_set_rule_changes(uint32_t changes);

#endif
