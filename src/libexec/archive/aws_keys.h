/* Access keys for an S3-compatible store, and how they are read from a file or the environment. No
 * error holds a secret. */
#ifndef BULKHEAD_LIBEXEC_ARCHIVE_AWS_KEYS_H
#define BULKHEAD_LIBEXEC_ARCHIVE_AWS_KEYS_H

#include <stdbool.h>

enum { AWS_KEY_MAX = 256, AWS_TOKEN_MAX = 16384, AWS_ERROR_MAX = 512, AWS_ENDPOINT_MAX = 128 };

struct aws_keys {
	char key[AWS_KEY_MAX], secret[AWS_KEY_MAX];
	char token[AWS_TOKEN_MAX]; /* empty unless the keys are temporary */
};

/* Formats the error and returns false. */
bool aws_refuse(char error[AWS_ERROR_MAX], const char *format, ...)
	__attribute__((format(printf, 2, 3)));

/* Returns the environment variable, or NULL if it is unset or empty. */
const char *aws_variable(const char *name);

/* Returns the value of `variable`, which names one service's endpoint, or else that of
 * AWS_ENDPOINT_URL, or NULL. */
const char *aws_configured_endpoint(const char *variable);

/* Writes the URL that AWS has for a service in a region. */
void aws_default_endpoint(const char *service, const char *region, char url[AWS_ENDPOINT_MAX]);

/* Validates and copies the values, of which NULL means empty. `source` is for the error. */
bool aws_keys_set(const char *key, const char *secret, const char *token, const char *source,
		  struct aws_keys *out, char error[AWS_ERROR_MAX]);

/* Reads the profile $AWS_PROFILE, or else "default", from a file in the format of
 * ~/.aws/credentials. A file without sections needs no profile name, and one with a single profile
 * needs none unless $AWS_PROFILE is set. May block on the disk. */
bool aws_keys_read(const char *path, struct aws_keys *out, char error[AWS_ERROR_MAX]);

/* Returns true if the file is readable and has an access key under exactly that profile. */
bool aws_keys_are_in(const char *path);

#endif
