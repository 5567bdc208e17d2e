# json: parser, printer and JSONPath. Only programs that evaluate paths need $(PCRE2_LIBS).
noinst_LIBRARIES += src/json/libjson.a
src_json_libjson_a_CPPFLAGS = $(AM_CPPFLAGS) $(PCRE2_CFLAGS)
src_json_libjson_a_SOURCES = \
	src/json/cbor.c \
	src/json/location.c \
	src/json/number.c \
	src/json/one_pass.c \
	src/json/parse.c \
	src/json/path_compile.c \
	src/json/path_select.c \
	src/json/pattern.c \
	src/json/print.c \
	src/json/string.c \
	src/json/value.c
