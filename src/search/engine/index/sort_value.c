#include "index/index.h"

#include "text/text.h"

void sort_value_read(struct sort_value *v, const struct schema *s, const struct schema_field *f,
		     const struct record *record)
{
	schema_values_clear(&v->decoded);
	v->rank = SORT_RANK_MISSING;
	v->string = (struct arg){ 0 };
	if (f->number >= record->field_count)
		return;
	schema_values_read(&v->decoded, s, f, record->document, NULL);
	size_t number_count, string_count;
	const double *numbers = schema_numbers(&v->decoded, &number_count);
	const struct arg *strings = schema_strings(&v->decoded, &string_count);
	if (number_count > 0) {
		v->number = numbers[0];
		v->rank = key_of_number(v->number);
	} else if (string_count > 0) {
		v->string = strings[0];
		if ((f->flags & (SCHEMA_SORTABLE | SCHEMA_UNF)) == SCHEMA_SORTABLE) {
			buf_clear(&v->folded);
			text_fold(v->string, &v->folded);
			v->string = word_of_buf(&v->folded);
		}
		v->rank = key_of_string(v->string) / 2 + 1;
	}
}

void sort_value_fini(struct sort_value *v)
{
	schema_values_fini(&v->decoded);
	buf_free(&v->folded);
}
