/* The requests are AssumeRoleWithWebIdentity of the STS API 2011-06-15, and the GET of the AWS
 * SDKs' container credential provider. Redirects are not followed, so a token goes only where the
 * environment says. */
#include "archive-local.h"

#include <ctype.h>
#include <jansson.h>
#include <string.h>
#include <sysexits.h>

#include "bulkhead/base/lines.h"
#include "bulkhead/base/panic.h"

#define IDENTITY_FILE "AWS_WEB_IDENTITY_TOKEN_FILE"
#define ROLE_ARN "AWS_ROLE_ARN"
#define FULL_URI "AWS_CONTAINER_CREDENTIALS_FULL_URI"
#define RELATIVE_URI "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"
#define CONTAINER_ENDPOINT "AWS_CONTAINER_SERVICE_ENDPOINT"
#define CONTAINER_TOKEN "AWS_CONTAINER_AUTHORIZATION_TOKEN"

enum { TIMEOUT_S = 20, TEXT_BYTES_MAX = 64 << 10 };

struct exchange {
	const char *service; /* for errors; the URL may hold a secret */
	CURL *curl;
	struct buf url, token, request, answer;
	struct aws_grant *grant;
};

static void exchange_fini(struct exchange *x)
{
	struct buf *const texts[] = { &x->url, &x->token, &x->request, &x->answer };

	curl_easy_cleanup(x->curl);
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		buf_wipe(texts[i]);
	}
}

/* Returns the text in x->token without the white space around it, or NULL with an error. */
static const char *trim_token(struct exchange *x, const char *source)
{
	buf_append(&x->token, "", 1);
	char *at = x->token.data;
	char *end = x->token.data + x->token.len - 1;

	while (at < end && isspace((unsigned char)*at))
		at++;
	while (end > at && isspace((unsigned char)end[-1]))
		*--end = '\0';
	bool is_line = at < end;

	for (const char *c = at; c < end; c++)
		is_line &= isprint((unsigned char)*c) != 0;
	if (!is_line)
		aws_refuse(x->grant->error, "%.300s must hold a token: one line of ASCII text",
			   source);
	return is_line ? at : NULL;
}

static const char *read_token(struct exchange *x, const char *path)
{
	const char *cause = lines_read_file(path, TEXT_BYTES_MAX, &x->token);

	if (!cause)
		return trim_token(x, path);
	aws_refuse(x->grant->error, "cannot read the token in %.300s: %s", path, cause);
	return NULL;
}

static size_t on_write(char *data, size_t size, size_t n, void *arg)
{
	struct buf *answer = arg;

	if (answer->len + size * n > TEXT_BYTES_MAX)
		return 0;
	buf_append(answer, data, size * n);
	return size * n;
}

/* Returns true if the answer has the status 200. */
static bool perform(struct exchange *x)
{
	char code[64], message[256];
	long status = 0;

	curl_easy_setopt(x->curl, CURLOPT_URL, x->url.data);
	curl_easy_setopt(x->curl, CURLOPT_TIMEOUT, (long)TIMEOUT_S);
	curl_easy_setopt(x->curl, CURLOPT_WRITEFUNCTION, on_write);
	curl_easy_setopt(x->curl, CURLOPT_WRITEDATA, &x->answer);
	const CURLcode result = curl_easy_perform(x->curl);

	if (result != CURLE_OK) {
		x->grant->is_failure_temporary = http_is_error_temporary(result);
		return aws_refuse(x->grant->error, "cannot get S3 credentials from %s: %s",
				  x->service, curl_easy_strerror(result));
	}
	curl_easy_getinfo(x->curl, CURLINFO_RESPONSE_CODE, &status);
	if (status == 200)
		return true;
	http_find_text(&x->answer, "<Code>", code, sizeof(code));
	http_find_text(&x->answer, "<Message>", message, sizeof(message));
	x->grant->is_failure_temporary = http_is_status_temporary(status) ||
					 strcmp(code, "IDPCommunicationError") == 0 ||
					 strcmp(code, "Throttling") == 0;
	return aws_refuse(x->grant->error, "%s refused to give S3 credentials: %ld%s%s%s%s",
			  x->service, status, code[0] ? " " : "", code, message[0] ? ": " : "",
			  message);
}

static bool take_expiration(const struct exchange *x, const char *text)
{
	struct moment moment;

	if (!text || !moment_parse(text, &moment))
		return aws_refuse(x->grant->error, "%s gave no valid Expiration", x->service);
	x->grant->expires_ms = moment.last_ms;
	return true;
}

/* ---- web identity ---- */

static const char *sts_endpoint(void)
{
	return aws_configured_endpoint("AWS_ENDPOINT_URL_STS");
}

static void demand_sts_endpoint(void)
{
	const char *region = aws_variable("AWS_REGION");
	char url[AWS_ENDPOINT_MAX];

	if (!region)
		region = aws_variable("AWS_DEFAULT_REGION");
	aws_default_endpoint("sts", region ? region : "REGION", url);
	fatal(EX_CONFIG,
	      IDENTITY_FILE " is set, but no STS endpoint, and EKS sets none. Add "
			    "AWS_ENDPOINT_URL_STS=%s to the environment",
	      url);
}

bool aws_role_has_web_identity(void)
{
	if (!aws_variable(IDENTITY_FILE))
		return false;
	if (!aws_variable(ROLE_ARN))
		fatal(EX_CONFIG, IDENTITY_FILE " is set, but " ROLE_ARN " is not");
	if (!sts_endpoint())
		demand_sts_endpoint();
	return true;
}

static void add_parameter(struct buf *form, const char *name, const char *value)
{
	buf_printf(form, "&%s=", name);
	for (const unsigned char *c = (const unsigned char *)value; *c; c++)
		buf_printf(form, isalnum(*c) || strchr("-._~", *c) ? "%c" : "%%%02X", *c);
}

static bool take_xml(struct exchange *x)
{
	/* One byte more than is valid, so that a value that is too long is not just cut. */
	struct {
		char key[AWS_KEY_MAX + 1], secret[AWS_KEY_MAX + 1], token[AWS_TOKEN_MAX + 1];
		char expiration[64];
	} v;

	http_find_text(&x->answer, "<AccessKeyId>", v.key, sizeof(v.key));
	http_find_text(&x->answer, "<SecretAccessKey>", v.secret, sizeof(v.secret));
	http_find_text(&x->answer, "<SessionToken>", v.token, sizeof(v.token));
	http_find_text(&x->answer, "<Expiration>", v.expiration, sizeof(v.expiration));
	const bool is_good = aws_keys_set(v.key, v.secret, v.token, x->service, &x->grant->keys,
					  x->grant->error) &&
			     take_expiration(x, v.expiration);

	explicit_bzero(&v, sizeof(v));
	return is_good;
}

static bool assume_role(struct exchange *x)
{
	const char *token = read_token(x, aws_variable(IDENTITY_FILE));
	const char *session = aws_variable("AWS_ROLE_SESSION_NAME");

	if (!token)
		return false;
	buf_printf(&x->url, "%s%c", sts_endpoint(), '\0');
	buf_append_str(&x->request, "Action=AssumeRoleWithWebIdentity&Version=2011-06-15");
	add_parameter(&x->request, "RoleArn", aws_variable(ROLE_ARN));
	add_parameter(&x->request, "RoleSessionName", session ? session : "bulkhead");
	add_parameter(&x->request, "WebIdentityToken", token);
	curl_easy_setopt(x->curl, CURLOPT_POSTFIELDSIZE, (long)x->request.len);
	curl_easy_setopt(x->curl, CURLOPT_POSTFIELDS, x->request.data);
	return perform(x) && take_xml(x);
}

bool aws_role_ask_sts(struct aws_grant *grant)
{
	struct exchange x = { .service = "STS", .curl = http_open(), .grant = grant };
	const bool is_good = assume_role(&x);

	exchange_fini(&x);
	return is_good;
}

/* ---- containers ---- */

bool aws_role_has_container(void)
{
	const char *path = aws_variable(RELATIVE_URI);

	if (path && path[0] != '/')
		fatal(EX_CONFIG, RELATIVE_URI " must begin with /");
	if (path && !aws_variable(CONTAINER_ENDPOINT) && !aws_variable(FULL_URI))
		fatal(EX_CONFIG, RELATIVE_URI " names no host: set " CONTAINER_ENDPOINT
					      " too, as described in BACKUP.md");
	return path || aws_variable(FULL_URI);
}

static const char *member(const json_t *object, const char *name)
{
	return json_string_value(json_object_get(object, name));
}

static bool take_json(struct exchange *x)
{
	json_t *root = json_loadb(x->answer.len > 0 ? x->answer.data : "", x->answer.len, 0, NULL);

	if (!root)
		return aws_refuse(x->grant->error, "%s did not answer with JSON", x->service);
	const bool is_good =
		aws_keys_set(member(root, "AccessKeyId"), member(root, "SecretAccessKey"),
			     member(root, "Token"), x->service, &x->grant->keys, x->grant->error) &&
		take_expiration(x, member(root, "Expiration"));

	json_decref(root);
	return is_good;
}

/* Puts the header into x->request, if the environment has a token. */
static bool authorize(struct exchange *x)
{
	const char *file = aws_variable(CONTAINER_TOKEN "_FILE");
	const char *token = aws_variable(CONTAINER_TOKEN);

	if (!file && !token)
		return true;
	if (!file)
		buf_append_str(&x->token, token);
	token = file ? read_token(x, file) : trim_token(x, CONTAINER_TOKEN);
	if (token)
		buf_printf(&x->request, "Authorization: %s%c", token, '\0');
	return token != NULL;
}

bool aws_role_ask_container(struct aws_grant *grant)
{
	const char *host = aws_variable(CONTAINER_ENDPOINT), *path = aws_variable(RELATIVE_URI);
	struct exchange x = { .service = "the container's credentials endpoint",
			      .curl = http_open(),
			      .grant = grant };
	bool is_good = authorize(&x);
	struct curl_slist header = { .data = x.request.data };

	if (host && path)
		buf_printf(&x.url, "%s%s%c", host, path + (host[strlen(host) - 1] == '/'), '\0');
	else
		buf_printf(&x.url, "%s%c", aws_variable(FULL_URI), '\0');
	if (header.data)
		curl_easy_setopt(x.curl, CURLOPT_HTTPHEADER, &header);
	/* It is local and usually plain HTTP, so a proxy would see the keys. */
	curl_easy_setopt(x.curl, CURLOPT_PROXY, "");
	is_good = is_good && perform(&x) && take_json(&x);
	exchange_fini(&x);
	return is_good;
}
