/* Search indexes and aliases, in the idempotent forms that Redis sends to its own replicas.
 * FT.ALTER replaces a definition, so a replica drops that index and builds it again. An alias that
 * moves is likewise removed and added.
 *
 * Every RediSearch since 2.0 accepts these four names from its primary. Redis Stack lacks those
 * with a leading underscore. In RediSearch 8.0, FT.ALIASUPDATE and FT._ALTERIFNX check the client's
 * user, and crash because a primary has none. */
#include "bulkhead/base/log.h"
#include "bulkhead/search/schema/portable.h"
#include "bulkhead/store/catalog.h"
#include "feed-local.h"

static void write_command(struct feed *f, const char *name, const struct arg *args, uint32_t count)
{
	feed_optional(f, FEED_SEARCH);
	feed_select(f, 0);
	feed_begin(f, name, count);
	for (uint32_t i = 0; i < count; i++)
		feed_bytes(f, args[i].ptr, args[i].len);
}

/* Redis has no alias without its index, so each follows its index, and goes with it. */
static void put_alias(struct feed *f, const struct catalog_entry *alias)
{
	struct catalog_entry index;
	if (catalog_find(f->sh, CATALOG_INDEX, alias->text, &index) != NULL)
		write_command(f, "FT._ALIASADDIFNX", (struct arg[]){ alias->name, alias->text }, 2);
}

static void put_index(struct feed *f, const struct catalog_entry *index)
{
	struct search_error error;
	struct catalog_entry alias;
	struct schema *schema = schema_load_portable(index->text, &error);
	if (schema == NULL) {
		log_warn("Redis replicas do not get the search index %.*s: %s",
			 WORD_PRINT(index->name), error.text);
		return;
	}
	write_command(f, "FT._CREATEIFNX", schema->words, schema->word_count);
	schema_release(schema);
	for (const struct library *lib = scripts_of(f->sh)->libraries; lib != NULL;
	     lib = lib->next) {
		if (catalog_read(lib, &alias) && alias.kind == CATALOG_ALIAS &&
		    word_equals(alias.text, index->name))
			put_alias(f, &alias);
	}
}

static bool remove_entry(struct feed *f, const uint8_t *library, size_t len)
{
	const enum catalog_kind kind = catalog_kind_of(library, len);
	if (kind == CATALOG_NONE)
		return false;
	const uint8_t *name = (const uint8_t *)memchr(library, ':', len) + 1;
	const struct arg args[] = { { name, (uint32_t)(library + len - name) },
				    word_of("_FORCEKEEPDOCS") };
	if (kind == CATALOG_INDEX)
		write_command(f, "FT._DROPINDEXIFX", args, 2);
	else
		write_command(f, "FT._ALIASDELIFX", args, 1);
	return true;
}

bool feed_translate_catalog(struct feed *f, const struct effect *e)
{
	struct catalog_entry entry;
	if (e->kind == EFFECT_LIBRARY_REMOVE)
		return remove_entry(f, e->member, e->member_len);
	if (!catalog_decode((struct arg){ e->value, (uint32_t)e->offset },
			    (struct arg){ e->value + e->offset, (uint32_t)e->count }, &entry))
		return false;
	(entry.kind == CATALOG_INDEX ? put_index : put_alias)(f, &entry);
	return true;
}

void feed_write_catalog(struct feed *f)
{
	struct catalog_entry entry;
	for (const struct library *lib = scripts_of(f->sh)->libraries; lib != NULL;
	     lib = lib->next) {
		if (catalog_read(lib, &entry) && entry.kind == CATALOG_INDEX)
			put_index(f, &entry);
	}
}
