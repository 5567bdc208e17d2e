# The full-text index.
src_search_engine_libsearch_a_SOURCES += \
	src/search/engine/text/analyzer.c \
	src/search/engine/text/dictionary.c \
	src/search/engine/text/fold.c \
	src/search/engine/text/index.c \
	src/search/engine/text/lexicon.c \
	src/search/engine/text/pattern.c \
	src/search/engine/text/positions.c \
	src/search/engine/text/postings.c \
	src/search/engine/text/score.c \
	src/search/engine/text/search.c \
	src/search/engine/text/survey.c
