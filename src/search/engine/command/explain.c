/* The reply to FT.EXPLAIN: the parsed query, one node on each line. Tools parse this text, so it
 * has the notation of Redis. */
#include <inttypes.h>

#include "bulkhead/resp/writer.h"
#include "command/command.h"

struct printer {
	struct search_request *request;
	struct buf text;
	size_t charged_bytes;
	struct stemmer stemmer;
	unsigned depth;
};

static void print_node(struct printer *p, const struct query_node *node);

/* A control character could end a line. */
static void print_word(struct printer *p, struct arg word)
{
	for (const uint8_t *at = word.ptr; at < word.ptr + word.len; at++)
		if (*at < ' ')
			buf_printf(&p->text, "\\x%02x", *at);
		else
			buf_append(&p->text, at, 1);
}

static void print_between(struct printer *p, const char *before, struct arg word, const char *after)
{
	buf_append_str(&p->text, before);
	print_word(p, word);
	buf_append_str(&p->text, after);
}

static struct arg field_name(const struct printer *p, const struct query_node *node)
{
	return p->request->schema->fields[node->field].name;
}

static void begin_line(struct printer *p)
{
	buf_printf(&p->text, "%s%*s", p->text.len > 0 ? "\n" : "", (int)(2 * p->depth), "");
}

static void begin_block(struct printer *p, const char *head)
{
	buf_append_str(&p->text, head);
	p->depth++;
}

static void end_block(struct printer *p)
{
	p->depth--;
	begin_line(p);
	buf_append_str(&p->text, "}");
}

static bool charge(struct printer *p)
{
	size_t added = p->text.len - p->charged_bytes;
	p->charged_bytes = p->text.len;
	/* The reply is a second copy. */
	return search_budget_reserve(&p->request->budget, 2 * added) &&
	       search_budget_spend(&p->request->budget, 4 + (uint32_t)(added / 8));
}

static void print_block(struct printer *p, const char *head, const struct query_node *node)
{
	begin_block(p, head);
	for (const struct query_node *child = node->first; child && charge(p); child = child->next)
		print_node(p, child);
	end_block(p);
}

static void print_pattern(struct printer *p, const struct text_pattern *pattern)
{
	static const char *const notations[][2] = {
		[TEXT_EXACT] = { "", "" },
		[TEXT_PREFIX] = { "PREFIX{", "*}" },
		[TEXT_SUFFIX] = { "SUFFIX{*", "}" },
		[TEXT_INFIX] = { "INFIX{*", "*}" },
		[TEXT_WILDCARD] = { "WILDCARD{", "}" },
		[TEXT_FUZZY] = { "FUZZY{", "}" },
	};
	print_between(p, notations[pattern->kind][0],
		      pattern->text.len > 0 ? pattern->text : word_of("\"\""),
		      notations[pattern->kind][1]);
}

/* Prints the fields of a word, unless it is sought in all. Returns true if one has stems. */
static bool print_fields(struct printer *p, struct text_fields fields)
{
	const struct schema *s = p->request->schema;
	const char *before = "@";
	bool has_stems = false;
	if (text_fields_are_equal(fields, TEXT_FIELDS_ALL))
		return true;
	for (const struct schema_field *f = s->fields; f < s->fields + s->field_count; f++) {
		if (!schema_has_words(f) || !text_fields_has(&fields, f->text_number))
			continue;
		print_between(p, before, f->name, "");
		before = "|";
		has_stems |= !(f->flags & SCHEMA_NOSTEM);
	}
	buf_append_str(&p->text, *before == '@' ? "@NULL:" : ":");
	return has_stems;
}

static void print_form(struct printer *p, const struct query_text *text, const char *before,
		       struct arg word, const char *after)
{
	begin_line(p);
	print_fields(p, text->fields);
	print_between(p, before, word, after);
}

static void print_text(struct printer *p, const struct query_text *text)
{
	const struct search_request *r = p->request;
	struct arg word = text->pattern.text;
	if (!print_fields(p, text->fields) || text->is_verbatim ||
	    text->pattern.kind != TEXT_EXACT || word.len == 0) {
		print_pattern(p, &text->pattern);
		return;
	}
	struct arg stem =
		stemmer_stem(&p->stemmer, r->plan.language ? r->plan.language : r->schema->language,
			     word);
	begin_block(p, "UNION {");
	print_form(p, text, "", word, "");
	print_form(p, text, "+", stem, "(expanded)");
	if (!word_equals(stem, word))
		print_form(p, text, "", stem, "(expanded)");
	end_block(p);
}

static bool is_tag_list(const struct query_node *node)
{
	for (const struct query_node *child = node->first; child; child = child->next)
		if (child->kind != QUERY_TAG || child->field != node->first->field ||
		    child->weight != 1)
			return false;
	return node->first != NULL;
}

static void print_tags(struct printer *p, const struct query_node *tag, uint32_t count)
{
	print_between(p, "TAG:@", field_name(p, tag), "");
	begin_block(p, " {");
	for (; count > 0 && charge(p); count--, tag = tag->next) {
		begin_line(p);
		print_pattern(p, &tag->tag);
	}
	end_block(p);
}

static void print_vector(struct printer *p, const struct query_node *node)
{
	const struct query_vector *v = &node->vector;
	if (node->first)
		print_block(p, "VECTOR {", node);
	buf_append_str(&p->text, node->first ? " => {" : "VECTOR {");
	if (node->kind == QUERY_KNN)
		buf_printf(&p->text, "K=%" PRIu64 " nearest vectors to", v->k);
	else
		buf_printf(&p->text, "Vectors that are within %g distance radius from", v->radius);
	print_between(p, " `$", v->parameter, "`");
	print_between(p, " in vector index associated with field @", field_name(p, node), "");
	if (v->ef_runtime > 0)
		buf_printf(&p->text, ", EF_RUNTIME = %u", v->ef_runtime);
	if (v->epsilon > 0)
		buf_printf(&p->text, ", epsilon = %g", v->epsilon);
	if (v->policy != VECTOR_POLICY_AUTO)
		buf_printf(&p->text, ", HYBRID_POLICY = %s",
			   v->policy == VECTOR_POLICY_GRAPH ? "BATCHES" : "ADHOC_BF");
	if (v->alias.len > 0)
		print_between(p, ", yields distance as `", v->alias, "`");
	buf_append_str(&p->text, "}");
}

static void print_range(struct printer *p, const struct query_node *node)
{
	const struct query_range *r = &node->range;
	buf_printf(&p->text, "NUMERIC {%f %s", r->min, r->excludes_min ? "<" : "<=");
	print_between(p, " @", field_name(p, node), " ");
	buf_printf(&p->text, "%s %f}", r->excludes_max ? "<" : "<=", r->max);
}

static void print_attributes(struct printer *p, const struct query_node *node)
{
	const double weight = node->weight;
	struct query_proximity near = { QUERY_SLOP_ANY, false };
	if (node->kind == QUERY_AND && !node->is_phrase)
		near = node->proximity;
	if (weight == 1 && near.slop == QUERY_SLOP_ANY && !near.is_ordered)
		return;
	buf_append_str(&p->text, " => {");
	if (weight != 1)
		buf_printf(&p->text, " $weight: %g;", weight);
	if (near.slop != QUERY_SLOP_ANY)
		buf_printf(&p->text, " $slop: %d;", near.slop);
	if (near.slop != QUERY_SLOP_ANY || near.is_ordered)
		buf_printf(&p->text, " $inorder: %s;", near.is_ordered ? "true" : "false");
	buf_append_str(&p->text, " }");
}

/* Prints a node without its attributes. */
static void print_condition(struct printer *p, const struct query_node *node)
{
	switch (node->kind) {
	case QUERY_NOTHING:
	case QUERY_ALL:
		buf_append_str(&p->text, node->kind == QUERY_ALL ? "<WILDCARD>" : "<empty>");
		break;
	case QUERY_AND:
		print_block(p, node->is_phrase ? "EXACT {" : "INTERSECT {", node);
		break;
	case QUERY_OR:
		if (is_tag_list(node))
			print_tags(p, node->first, node->child_count);
		else
			print_block(p, "UNION {", node);
		break;
	case QUERY_NOT:
	case QUERY_OPTIONAL:
		print_block(p, node->kind == QUERY_NOT ? "NOT{" : "OPTIONAL{", node);
		break;
	case QUERY_TEXT:
		print_text(p, &node->text);
		break;
	case QUERY_TAG:
		print_tags(p, node, 1);
		break;
	case QUERY_NUMERIC:
		print_range(p, node);
		break;
	case QUERY_GEO:
		print_between(p, "GEO ", field_name(p, node), ":");
		buf_printf(&p->text, "{%f,%f --> %f m}", node->circle.longitude,
			   node->circle.latitude, node->circle.radius_m);
		break;
	case QUERY_MISSING:
		print_between(p, "ISMISSING{", field_name(p, node), "}");
		break;
	case QUERY_VECTOR_RANGE:
	case QUERY_KNN:
		print_vector(p, node);
		break;
	}
}

static void print_node(struct printer *p, const struct query_node *node)
{
	begin_line(p);
	print_condition(p, node);
	print_attributes(p, node);
}

static void print_plan(struct printer *p, const struct match_plan *plan)
{
	if (plan->filter_count > 0)
		begin_block(p, "INTERSECT {");
	print_node(p, plan->query.root);
	for (uint32_t i = 0; i < plan->filter_count; i++) {
		begin_line(p);
		print_condition(p, &plan->filters[i]);
	}
	if (plan->filter_count > 0)
		end_block(p);
	buf_append_str(&p->text, "\n");
}

/* The empty text after the last line break is a line too. */
static void write_lines(struct buf *text, struct buf *out)
{
	size_t start = out->len, count = 0;
	buf_append(text, "", 1);
	for (char *rest = text->data; rest; count++)
		resp_write_simple(out, strsep(&rest, "\n"));
	resp_insert_head(out, start, 2, '*', count);
}

void explain_write(struct search_request *r, struct buf *out)
{
	struct printer p = { .request = r };
	print_plan(&p, &r->plan);
	if (charge(&p) && r->call.command == SEARCH_EXPLAINCLI)
		write_lines(&p.text, out);
	else if (search_budget_is_ok(&r->budget))
		resp_write_bulk(out, p.text.data, p.text.len);
	buf_free(&p.text);
	stemmer_fini(&p.stemmer);
}
