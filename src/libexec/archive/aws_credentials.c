/* Temporary keys are renewed after half of their remaining time. A failed attempt halves it again,
 * so an outage of their source is harmless until they expire. A file is read for every request.
 *
 * The source is chosen once: falling back to another after a failure would change the identity.
 */
#include "archive-local.h"

#include <stdio.h>
#include <string.h>
#include <sysexits.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"

enum { RENEW_MIN_MS = 1000 };

/* A file that is merely there may have only the profiles of other tools. */
static bool find_shared_file(char path[PATH_MAX])
{
	const char *named = aws_variable("AWS_SHARED_CREDENTIALS_FILE");
	const char *name = named ? named : "~/.aws/credentials", *home = aws_variable("HOME");

	if (home && strncmp(name, "~/", 2) == 0)
		snprintf(path, PATH_MAX, "%s%s", home, name + 1);
	else
		snprintf(path, PATH_MAX, "%s", name);
	return aws_keys_are_in(path) || aws_variable("AWS_PROFILE") ||
	       (named && !aws_role_has_container());
}

static enum aws_source choose_source(char path[PATH_MAX])
{
	if (path[0])
		return AWS_FROM_FILE;
	if (aws_variable("AWS_ACCESS_KEY_ID"))
		return AWS_FROM_ENVIRONMENT;
	if (aws_role_has_web_identity())
		return AWS_FROM_STS;
	if (find_shared_file(path))
		return AWS_FROM_FILE;
	if (aws_role_has_container())
		return AWS_FROM_CONTAINER;
	fatal(EX_CONFIG,
	      "no S3 credentials: name a file with archive-credentials (restore: --credentials), "
	      "or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in the environment. That names "
	      "no role either, and %s has no readable [default] profile",
	      path);
}

static bool is_remote(const struct aws_credentials *c)
{
	return c->source == AWS_FROM_STS || c->source == AWS_FROM_CONTAINER;
}

void aws_credentials_init(struct aws_credentials *c, const char *path)
{
	memset(c, 0, sizeof(*c));
	snprintf(c->path, sizeof(c->path), "%s", path);
	c->source = choose_source(c->path);
	if (!is_remote(c) && !aws_credentials_prepare(c))
		fatal(EX_CONFIG, "%s", c->grant.error);
}

static bool ask_source(const struct aws_credentials *c, struct aws_grant *grant)
{
	switch (c->source) {
	case AWS_FROM_FILE:
		return aws_keys_read(c->path, &grant->keys, grant->error);
	case AWS_FROM_STS:
		return aws_role_ask_sts(grant);
	case AWS_FROM_CONTAINER:
		return aws_role_ask_container(grant);
	case AWS_FROM_ENVIRONMENT:
		break;
	}
	return aws_keys_set(aws_variable("AWS_ACCESS_KEY_ID"),
			    aws_variable("AWS_SECRET_ACCESS_KEY"),
			    aws_variable("AWS_SESSION_TOKEN"), "the environment", &grant->keys,
			    grant->error);
}

static uint64_t remaining_ms(const struct aws_grant *grant)
{
	const uint64_t now_ms = clock_real_ms();

	return grant->expires_ms > now_ms ? grant->expires_ms - now_ms : 0;
}

static bool has_valid_keys(const struct aws_grant *grant)
{
	return grant->keys.key[0] && (grant->expires_ms == 0 || remaining_ms(grant) > 0);
}

bool aws_credentials_renew(struct aws_credentials *c, bool *ret_have_changed)
{
	struct aws_grant fresh = { 0 };
	const bool is_good = ask_source(c, &fresh);

	if (is_good) {
		*ret_have_changed = memcmp(&fresh.keys, &c->grant.keys, sizeof(fresh.keys)) != 0;
	} else {
		if (has_valid_keys(&c->grant) && strcmp(fresh.error, c->grant.error) != 0)
			log_warn("%s; keeping the previous S3 credentials", fresh.error);
		fresh.keys = c->grant.keys;
		fresh.expires_ms = c->grant.expires_ms;
	}
	c->grant = fresh;
	explicit_bzero(&fresh, sizeof(fresh));
	/* New keys may look expired to this machine's clock. The store decides whether they are. */
	if (is_remote(c) && (is_good || has_valid_keys(&c->grant)))
		c->renew_ms = clock_mono_ms() + remaining_ms(&c->grant) / 2 + RENEW_MIN_MS;
	return is_good;
}

bool aws_credentials_prepare(struct aws_credentials *c)
{
	bool have_changed;

	return clock_mono_ms() < c->renew_ms || aws_credentials_renew(c, &have_changed) ||
	       has_valid_keys(&c->grant);
}
