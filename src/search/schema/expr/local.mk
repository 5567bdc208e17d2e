# The expressions of FT.CREATE's FILTER and of FT.AGGREGATE.
src_search_schema_libschema_a_SOURCES += \
	src/search/schema/expr/eval.c \
	src/search/schema/expr/math.c \
	src/search/schema/expr/parse.c \
	src/search/schema/expr/string.c \
	src/search/schema/expr/time.c \
	src/search/schema/expr/value.c
