# The query parser.
src_search_engine_libsearch_a_SOURCES += \
	src/search/engine/query/attributes.c \
	src/search/engine/query/conditions.c \
	src/search/engine/query/lexer.c \
	src/search/engine/query/parser.c \
	src/search/engine/query/query.c \
	src/search/engine/query/vectors.c \
	src/search/engine/query/words.c
