# schema: index definitions, for every program. It needs neither libstemmer nor utf8proc.
noinst_LIBRARIES += src/search/schema/libschema.a
src_search_schema_libschema_a_SOURCES = \
	src/search/schema/arguments.c \
	src/search/schema/definition.c \
	src/search/schema/document.c \
	src/search/schema/filter.c \
	src/search/schema/parse.c \
	src/search/schema/portable.c \
	src/search/schema/print.c \
	src/search/schema/values.c
