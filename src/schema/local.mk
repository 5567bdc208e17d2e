# schema: index definitions, for every program. It needs neither libstemmer nor utf8proc.
noinst_LIBRARIES += src/schema/libschema.a
src_schema_libschema_a_SOURCES = \
	include/bulkhead/schema/arguments.h \
	include/bulkhead/schema/definition.h \
	include/bulkhead/schema/document.h \
	include/bulkhead/schema/portable.h \
	include/bulkhead/schema/values.h \
	src/schema/arguments.c \
	src/schema/definition.c \
	src/schema/document.c \
	src/schema/filter.c \
	src/schema/parse.c \
	src/schema/portable.c \
	src/schema/print.c \
	src/schema/schema-local.h \
	src/schema/values.c
