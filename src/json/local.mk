# json: parser, printer and JSONPath. Only programs that evaluate paths need $(PCRE2_LIBS).
noinst_LIBRARIES += src/json/libjson.a
src_json_libjson_a_CPPFLAGS = $(AM_CPPFLAGS) $(PCRE2_CFLAGS)
src_json_libjson_a_SOURCES = \
	include/bulkhead/json/location.h \
	include/bulkhead/json/number.h \
	include/bulkhead/json/parse.h \
	include/bulkhead/json/path.h \
	include/bulkhead/json/print.h \
	include/bulkhead/json/value.h \
	src/json/cbor.c \
	src/json/location.c \
	src/json/number.c \
	src/json/one_pass.c \
	src/json/one_pass.h \
	src/json/parse.c \
	src/json/path-local.h \
	src/json/path_compile.c \
	src/json/path_select.c \
	src/json/pattern.c \
	src/json/pattern.h \
	src/json/print.c \
	src/json/scan.h \
	src/json/string.c \
	src/json/value.c
