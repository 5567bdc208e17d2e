# The query parser.
src_search_libsearch_a_SOURCES += \
	src/search/query/attributes.c \
	src/search/query/conditions.c \
	src/search/query/lexer.c \
	src/search/query/lexer.h \
	src/search/query/parser.c \
	src/search/query/parser.h \
	src/search/query/query.c \
	src/search/query/query.h \
	src/search/query/vectors.c \
	src/search/query/words.c
