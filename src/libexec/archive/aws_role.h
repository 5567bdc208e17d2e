/* Fetches the temporary keys of a role: from STS for a web identity token, or from a container's
 * credentials endpoint. Neither has a default address: the environment must name it. */
#ifndef BULKHEAD_LIBEXEC_ARCHIVE_AWS_ROLE_H
#define BULKHEAD_LIBEXEC_ARCHIVE_AWS_ROLE_H

#include <stdint.h>

#include "aws_keys.h"

/* The result of asking a source for keys. */
struct aws_grant {
	struct aws_keys keys;
	uint64_t expires_ms; /* wall clock; 0: they do not expire */
	char error[AWS_ERROR_MAX];
	bool is_failure_temporary;
};

/* These return true if the environment selects the source. They end the process with EX_CONFIG if
 * it does so incompletely. */
bool aws_role_has_web_identity(void);
bool aws_role_has_container(void);

/* These fill in a zeroed grant, and return false on failure. They read the token file each time,
 * and block for up to 20 s. Any thread. */
bool aws_role_ask_sts(struct aws_grant *grant);
bool aws_role_ask_container(struct aws_grant *grant);

#endif
