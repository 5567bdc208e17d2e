/* Users as ACL LIST and ACL GETUSER show them, which is also how they are stored and sent. */

#include "acl/acl_local.h"

void acl_describe_keys(const struct acl_selector *s, struct buf *out)
{
	static const char *const prefixes[] = {
		[ACL_MAY_READ] = "%R~", [ACL_MAY_WRITE] = "%W~", [ACL_MAY_ALL] = "~"
	};
	if (s->keys.is_all)
		buf_append_str(out, "~*");
	for (uint32_t i = 0; i < s->keys.count; i++) {
		const struct acl_pattern *p = &s->keys.at[i];
		buf_printf(out, "%s%s", i > 0 ? " " : "", prefixes[p->access]);
		buf_append(out, p->text, p->len);
	}
}

void acl_describe_channels(const struct acl_selector *s, struct buf *out)
{
	if (s->channels.is_all)
		buf_append_str(out, "&*");
	for (uint32_t i = 0; i < s->channels.count; i++) {
		buf_append_str(out, i > 0 ? " &" : "&");
		buf_append(out, s->channels.at[i].text, s->channels.at[i].len);
	}
}

void acl_describe_selector(const struct acl_selector *s, struct buf *out)
{
	acl_describe_keys(s, out);
	if (s->keys.is_all || s->keys.count > 0)
		buf_append_str(out, " ");
	if (!s->channels.is_all)
		buf_append_str(out, "resetchannels ");
	acl_describe_channels(s, out);
	if (s->channels.is_all || s->channels.count > 0)
		buf_append_str(out, " ");
	acl_describe_commands(s, out);
}

void acl_describe_selectors(const struct acl_user *u, struct buf *out)
{
	acl_describe_selector(&u->selectors[0], out);
	for (uint32_t i = 1; i < u->selector_count; i++) {
		buf_append_str(out, " (");
		acl_describe_selector(&u->selectors[i], out);
		buf_append_str(out, ")");
	}
}

const char *acl_sanitize_word(const struct acl_user *u)
{
	return u->skips_sanitize ? "skip-sanitize-payload" : "sanitize-payload";
}

void acl_user_describe(const struct acl_user *u, struct buf *out)
{
	buf_append_str(out, u->is_on ? "on " : "off ");
	if (u->has_nopass)
		buf_append_str(out, "nopass ");
	buf_printf(out, "%s ", acl_sanitize_word(u));
	for (uint32_t i = 0; i < u->password_count; i++) {
		char digits[2 * HASH_SHA256_SIZE];
		acl_write_hash(u->passwords[i], digits);
		buf_append_str(out, "#");
		buf_append(out, digits, sizeof(digits));
		buf_append_str(out, " ");
	}
	acl_describe_selectors(u, out);
}
