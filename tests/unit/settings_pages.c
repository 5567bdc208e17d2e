/* The documents that follow from the table of settings: the example file and the manual page.
 * test_settings_files.c compares the committed files with what is printed here, so they cannot
 * drift apart. Nothing may depend on the machine. */
#include "settings_pages.h"

#include <inttypes.h>
#include <limits.h>
#include <string.h>

#include "../../src/base/settings/settings-local.h"

#define TEXT_MAX 1024

/* Hyphens and leading dots need care. */
static void put_roff_word(FILE *out, const char *word, size_t n)
{
	if (n > 0 && (*word == '.' || *word == '\''))
		fputs("\\&", out);
	for (size_t i = 0; i < n; i++)
		fprintf(out, word[i] == '\\' ? "\\e" : word[i] == '-' ? "\\-" : "%c", word[i]);
}

static const struct settings_style plain_comment = { "# ", NULL };
static const struct settings_style roff = { "", put_roff_word };

/* Writes a number of bytes the way a person would. */
static void format_bytes(uint64_t v, char dst[32])
{
	static const char *const units[] = { "gb", "mb", "kb" };

	for (int i = 0; i < 3; i++) {
		uint64_t unit = 1ull << (30 - 10 * i);

		if (v >= unit && v % unit == 0) {
			snprintf(dst, 32, "%" PRIu64 "%s", v / unit, units[i]);
			return;
		}
	}
	snprintf(dst, 32, "%" PRIu64, v);
}

/* "a to b" or, if the table has just the end of the type, "a or more". */
static void format_range(const struct settings_row *row, char dst[TEXT_MAX])
{
	bool is_bytes = row->kind == KIND_MEMORY || row->kind == KIND_MEMORY_OR_PERCENT;
	bool is_open = row->max == INT_MAX || row->max == INT64_MAX || row->max == UINT64_MAX;
	char min[32], max[32];

	if (is_bytes) {
		format_bytes((uint64_t)row->min, min);
		format_bytes(row->max, max);
	} else {
		snprintf(min, sizeof(min), "%" PRId64, row->min);
		snprintf(max, sizeof(max), "%" PRIu64, row->max);
	}
	if (is_open)
		snprintf(dst, TEXT_MAX, "%s or more", min);
	else
		snprintf(dst, TEXT_MAX, "%s to %s", min, max);
}

/* The choices with commas between them. */
static void format_choices(const char *choices, char dst[TEXT_MAX])
{
	size_t len = 0;

	for (; *choices && len < TEXT_MAX - 3; choices++) {
		if (*choices == ' ')
			dst[len++] = ',';
		dst[len++] = *choices;
	}
	dst[len] = '\0';
}

static void format_values(const struct settings_row *row, char dst[TEXT_MAX])
{
	char range[TEXT_MAX];

	switch (row->kind) {
	case KIND_BOOL:
		strcpy(dst, "yes or no");
		return;
	case KIND_ENUM:
		format_choices(row->unit, dst);
		return;
	case KIND_STRING:
		snprintf(dst, TEXT_MAX, "text of at most %" PRIu64 " characters", row->max);
		return;
	case KIND_ADDRS:
		snprintf(dst, TEXT_MAX, "up to %d addresses", SETTINGS_ADDRS_MAX);
		return;
	case KIND_OUTPUT_LIMITS:
		strcpy(dst, "class hard soft seconds, repeated; the classes are normal, replica "
			    "and pubsub");
		return;
	case KIND_PERCENTILES:
		snprintf(dst, TEXT_MAX, "up to %d numbers from 0 to 100", SETTINGS_PERCENTILES_MAX);
		return;
	case KIND_NOTIFY:
		strcpy(dst, "letters of KEg$lshzxetdmnA, or none");
		return;
	case KIND_INT:
	case KIND_I64:
	case KIND_MEMORY:
	case KIND_MEMORY_OR_PERCENT:
		break;
	}
	format_range(row, range);
	snprintf(dst, TEXT_MAX, "%s, %.512s", row->unit[0] ? row->unit : "number", range);
}

static const char *change_text(const struct settings_row *row)
{
	if (row->flags & SETTING_RELOADABLE)
		return "Can change at run time";
	if (row->flags & SETTING_RESTART_ROLE)
		return "Changes apply to processes started later";
	return "Changing it requires a restart";
}

static void put_facts(FILE *out, const struct settings_style *style, const struct settings_row *row)
{
	char values[TEXT_MAX], text[TEXT_MAX * 2];
	const char *or_auto = row->flags & SETTING_AUTO ? "; or auto" : "";

	format_values(row, values);
	snprintf(text, sizeof(text), "Values: %s%s. %s.", values, or_auto, change_text(row));
	settings_put_paragraph(out, style, text);
}

/* "name = value", without a blank at the end where there is no value. */
static void put_default(FILE *out, const struct settings_row *row)
{
	fprintf(out, "%s =%s%s\n", row->name, row->default_text[0] ? " " : "", row->default_text);
}

/* ---- Example file ------------------------------------------------------------------------- */

static const char *const format_paragraphs[] = {
	"Each line is a [section], NAME = VALUE, or a comment starting with # or ;. "
	"Comments must be on their own line. Put a value in double quotes if it begins or "
	"ends with a space, or has a space before # or ;.",
	"Sections only group the lines. A setting means the same in any section, and may be "
	"given once in a file.",
	"A file whose first setting has no equals sign is read in the syntax of redis.conf "
	"instead, with include and user lines.",
	"Sizes take a unit: 1k is 1000 bytes and 1kb is 1024; likewise m, mb, g and gb. "
	"The value auto is computed from the CPUs and memory of the machine.",
	"An invalid file stops startup with exit status 78; validate it with bulkheadd "
	"--check --config FILE. To change a setting at run time, use CONFIG SET, or edit "
	"the file and run bulkheadctl reload. CONFIG REWRITE saves the current values to "
	"the file.",
};
#define FORMAT_PARAGRAPHS (sizeof(format_paragraphs) / sizeof(format_paragraphs[0]))

/* Users are no settings, but lines of the same file. */
static const char users_text[] =
	"ACL users, one user = NAME RULES line each, in Redis' rule syntax. Passwords are "
	"plain (>secret) or hashed (#...). A line is limited to 4 KiB; use aclfile for "
	"longer rules or a separate file. Unless it is defined here, the default user has "
	"all permissions. CONFIG REWRITE saves users here, and a reload applies these "
	"lines if they have changed.";
static const char users_example[] = "user = alice on >secret ~app:* &app:* +@read +@write";

void settings_print_example(FILE *out)
{
	settings_put_paragraph(
		out, &plain_comment,
		"Bulkhead configuration. Every setting is listed with its default; uncomment a "
		"line to change it.");
	for (size_t i = 0; i < FORMAT_PARAGRAPHS; i++) {
		fputs("#\n", out);
		settings_put_paragraph(out, &plain_comment, format_paragraphs[i]);
	}
	for (int id = 0; settings_is_described(id); id++) {
		const struct settings_row *row = &settings_rows[id];

		if (settings_starts_section(id))
			fprintf(out, "\n[%s]\n", row->section);
		fputc('\n', out);
		settings_put_paragraph(out, &plain_comment, row->help);
		put_facts(out, &plain_comment, row);
		fputc('#', out);
		put_default(out, row);
	}
	fputs("\n[" SETTINGS_USERS_SECTION "]\n\n", out);
	settings_put_paragraph(out, &plain_comment, users_text);
	fprintf(out, "#%s\n", users_example);
}

/* ---- Manual page -------------------------------------------------------------------------- */

static void put_man_setting(FILE *out, const struct settings_row *row)
{
	fputs(".TP\n.B ", out);
	put_roff_word(out, row->name, strlen(row->name));
	if (row->alias[0]) {
		fputs(" (or ", out);
		put_roff_word(out, row->alias, strlen(row->alias));
		fputc(')', out);
	}
	fputc('\n', out);
	settings_put_paragraph(out, &roff, row->help);
	fputs(".br\n", out);
	put_facts(out, &roff, row);
	fputs(".br\n", out);
	if (row->default_text[0]) {
		fputs("Default: ", out);
		put_roff_word(out, row->default_text, strlen(row->default_text));
		fputc('\n', out);
	} else {
		fputs("Default: empty\n", out);
	}
}

void settings_print_man(FILE *out)
{
	fputs(".TH BULKHEAD.CONF 5 \"\" \"Bulkhead @PACKAGE_VERSION@\" \"Bulkhead\"\n"
	      ".SH NAME\n"
	      "bulkhead.conf \\- configuration file of the Bulkhead server\n"
	      ".SH DESCRIPTION\n",
	      out);
	settings_put_paragraph(
		out, &roff,
		"bulkheadd reads this file at startup and on SIGHUP. Environment variables "
		"(BULKHEAD_NAME) and command-line options (--set NAME=VALUE) override it.");
	for (size_t i = 0; i < FORMAT_PARAGRAPHS; i++) {
		fputs(".PP\n", out);
		settings_put_paragraph(out, &roff, format_paragraphs[i]);
	}
	fputs(".SH SETTINGS\n", out);
	for (int id = 0; settings_is_described(id); id++) {
		if (settings_starts_section(id))
			fprintf(out, ".SS [%s]\n", settings_rows[id].section);
		put_man_setting(out, &settings_rows[id]);
	}
	fputs(".SS [redis]\n", out);
	settings_put_inert(out, &roff);
	fputs(".SS [" SETTINGS_USERS_SECTION "]\n", out);
	settings_put_paragraph(out, &roff, users_text);
	fputs(".PP\n", out);
	settings_put_paragraph(out, &roff, users_example);
}
