/* Access keys for an S3-compatible store. They come from a file or the environment, never from the
 * network. Used by the archiver, and by the supervisor for --check. */
#ifndef BULKHEAD_BASE_AWS_CREDENTIALS_H
#define BULKHEAD_BASE_AWS_CREDENTIALS_H

#include <stdbool.h>

enum { AWS_KEY_MAX = 256, AWS_TOKEN_MAX = 16384, AWS_CREDENTIALS_ERROR_MAX = 512 };

struct aws_credentials {
	char key[AWS_KEY_MAX], secret[AWS_KEY_MAX];
	char token[AWS_TOKEN_MAX]; /* empty unless the credentials are temporary */
};

/*
 * Reads the profile $AWS_PROFILE, or else "default", from a file in the format of
 * ~/.aws/credentials. A file without sections needs no profile name, and one with a single profile
 * needs none unless $AWS_PROFILE is set. If `path` is empty, reads $AWS_ACCESS_KEY_ID,
 * $AWS_SECRET_ACCESS_KEY and $AWS_SESSION_TOKEN. May block on the disk. The error never holds a
 * secret.
 */
bool aws_credentials_load(const char *path, struct aws_credentials *out,
			  char error[AWS_CREDENTIALS_ERROR_MAX]);

#endif
