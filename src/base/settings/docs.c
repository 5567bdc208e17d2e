/* The settings' part of `bulkheadd --help`. tests/unit/settings_pages.c prints the example file and
 * the manual page with the same functions, so nothing here may depend on the machine. */
#include "settings-local.h"

#include <stdio.h>
#include <string.h>

#define WIDTH 78
#define TEXT_MAX 1024

static const struct settings_style help_text = { "        ", NULL };

void settings_put_paragraph(FILE *out, const struct settings_style *style, const char *text)
{
	size_t column = 0, n;

	for (; *text; text += n, text += strspn(text, " ")) {
		n = strcspn(text, " ");
		if (column > 0 && column + 1 + n > WIDTH) {
			fputc('\n', out);
			column = 0;
		}
		if (column == 0) {
			fputs(style->prefix, out);
			column = strlen(style->prefix);
		} else {
			fputc(' ', out);
			column++;
		}
		if (style->put_word)
			style->put_word(out, text, n);
		else
			fwrite(text, 1, n, out);
		column += n;
	}
	fputc('\n', out);
}

bool settings_starts_section(int id)
{
	return id == 0 || strcmp(settings_rows[id].section, settings_rows[id - 1].section) != 0;
}

bool settings_is_described(int id)
{
	return id < SETTINGS_COUNT && !(settings_rows[id].flags & SETTING_INERT);
}

void settings_put_inert(FILE *out, const struct settings_style *style)
{
	struct buf text = { 0 };

	buf_append_str(&text, "These settings of Redis are accepted and have no effect:");
	for (int id = 0; id < SETTINGS_COUNT; id++) {
		const struct settings_row *row = &settings_rows[id];

		if (row->flags & SETTING_FIXED)
			buf_printf(&text, " %s (only \"%s\"),", row->name, row->default_text);
		else if (row->flags & SETTING_INERT)
			buf_printf(&text, " %s,", row->name);
	}
	text.data[text.len - 1] = '.';
	buf_append(&text, "", 1);
	settings_put_paragraph(out, style, text.data);
	buf_free(&text);
}

static void put_help_setting(FILE *out, const struct settings_row *row)
{
	char sentence[TEXT_MAX];
	const char *end = strstr(row->help, ". ");
	size_t n = end ? (size_t)(end - row->help) + 1 : strlen(row->help);

	snprintf(sentence, sizeof(sentence), "%.*s", (int)n, row->help);
	fprintf(out, "%s%s=%s\n", row->flags & SETTING_OPTION ? "  --" : "    ", row->name,
		row->default_text);
	settings_put_paragraph(out, &help_text, sentence);
}

void settings_print_help(FILE *out)
{
	fputs("Settings and their defaults, for the configuration file or --set NAME=VALUE.\n"
	      "Each is also an option: --port=7000 or --port 7000. Common ones show the --.\n",
	      out);
	for (int id = 0; settings_is_described(id); id++) {
		if (settings_starts_section(id))
			fprintf(out, "\n[%s]\n", settings_rows[id].section);
		put_help_setting(out, &settings_rows[id]);
	}
	fputs("\n[redis]\n", out);
	settings_put_inert(out, &help_text);
}
