# The expressions of FT.CREATE's FILTER and of FT.AGGREGATE.
src_schema_libschema_a_SOURCES += \
	include/bulkhead/schema/expr.h \
	src/schema/expr/eval.c \
	src/schema/expr/expr-local.h \
	src/schema/expr/math.c \
	src/schema/expr/parse.c \
	src/schema/expr/string.c \
	src/schema/expr/time.c \
	src/schema/expr/value.c
