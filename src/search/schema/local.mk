# schema: index definitions, for every program. It needs neither libstemmer nor utf8proc.
noinst_LIBRARIES += src/search/schema/libschema.a
src_search_schema_libschema_a_SOURCES = \
	include/bulkhead/search/schema/arguments.h \
	include/bulkhead/search/schema/definition.h \
	include/bulkhead/search/schema/document.h \
	include/bulkhead/search/schema/omission.h \
	include/bulkhead/search/schema/portable.h \
	include/bulkhead/search/schema/values.h \
	src/search/schema/arguments.c \
	src/search/schema/definition.c \
	src/search/schema/document.c \
	src/search/schema/filter.c \
	src/search/schema/parse.c \
	src/search/schema/portable.c \
	src/search/schema/print.c \
	src/search/schema/schema-local.h \
	src/search/schema/values.c
