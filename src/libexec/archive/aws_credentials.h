/* Chooses the source of the S3 keys, and renews them. Each thread needs its own instance. */
#ifndef BULKHEAD_LIBEXEC_ARCHIVE_AWS_CREDENTIALS_H
#define BULKHEAD_LIBEXEC_ARCHIVE_AWS_CREDENTIALS_H

#include <limits.h>

#include "aws_role.h"

enum aws_source { AWS_FROM_FILE, AWS_FROM_ENVIRONMENT, AWS_FROM_STS, AWS_FROM_CONTAINER };

struct aws_credentials {
	enum aws_source source;
	char path[PATH_MAX];    /* AWS_FROM_FILE */
	struct aws_grant grant; /* the last good keys, and the last error */
	uint64_t renew_ms;      /* monotonic */
};

/* Uses the file at `path`, or if that is empty the first source that the environment has, in the
 * order of AWS' tools. Ends the process with EX_CONFIG if there is none. Sends no request. */
void aws_credentials_init(struct aws_credentials *c, const char *path);

/* Renews the keys if that is due. Returns false if there are none that may still be valid. */
bool aws_credentials_prepare(struct aws_credentials *c);

/* Asks the source now. Returns false, and keeps the old keys, if that fails. */
bool aws_credentials_renew(struct aws_credentials *c, bool *ret_have_changed);

#endif
