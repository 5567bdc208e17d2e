# The full-text index.
src_search_libsearch_a_SOURCES += \
	src/search/text/analyzer.c \
	src/search/text/analyzer.h \
	src/search/text/dictionary.c \
	src/search/text/dictionary.h \
	src/search/text/fields.h \
	src/search/text/fold.c \
	src/search/text/fold.h \
	src/search/text/heap_bytes.h \
	src/search/text/index-local.h \
	src/search/text/index.c \
	src/search/text/index.h \
	src/search/text/lexicon.c \
	src/search/text/lexicon.h \
	src/search/text/pattern.c \
	src/search/text/pattern.h \
	src/search/text/positions.c \
	src/search/text/positions.h \
	src/search/text/postings.c \
	src/search/text/postings.h \
	src/search/text/score.c \
	src/search/text/search.c \
	src/search/text/search.h \
	src/search/text/survey.c \
	src/search/text/survey.h
