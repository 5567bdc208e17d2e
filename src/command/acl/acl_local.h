/* Between the files of acl.h. */
#ifndef BULKHEAD_COMMAND_ACL_ACL_LOCAL_H
#define BULKHEAD_COMMAND_ACL_ACL_LOCAL_H

#include <string.h>
#include <strings.h>

#include "bulkhead/command/acl.h"
#include "bulkhead/command/arg.h"

#define ACL_UNKNOWN_COMMAND "Unknown command or category name in ACL"

/* "+get", "-@read", "+select|0"; NULL, or Redis' reason against it. */
const char *acl_rule_apply(struct acl_selector *s, const char *rule, size_t len);
void acl_rules_free(struct acl_selector *s);
/* All commands or none; earlier rules do not count any more. */
void acl_rules_begin(struct acl_selector *s, bool allows_all);
/* Does it allow the command with these arguments? */
bool acl_rules_allow(const struct acl_selector *s, const struct command *cmd, uint32_t argc,
		     const struct arg *argv);

void acl_describe_selector(const struct acl_selector *s, struct buf *out);

/* The parts of acl_user_is_within(). */
bool acl_patterns_are_within(const struct acl_patterns *inner, const struct acl_patterns *outer);
bool acl_commands_are_within(const struct acl_selector *inner, const struct acl_selector *outer);
/* Returns true also if the rule names no first argument. */
bool acl_allows_first_arg(const struct acl_selector *s, const struct acl_rule *r);

#endif
