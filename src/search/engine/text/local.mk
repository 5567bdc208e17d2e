# The full-text index.
src_search_engine_libsearch_a_SOURCES += \
	src/search/engine/text/analyzer.c \
	src/search/engine/text/analyzer.h \
	src/search/engine/text/dictionary.c \
	src/search/engine/text/dictionary.h \
	src/search/engine/text/fields.h \
	src/search/engine/text/fold.c \
	src/search/engine/text/fold.h \
	src/search/engine/text/heap_bytes.h \
	src/search/engine/text/index-local.h \
	src/search/engine/text/index.c \
	src/search/engine/text/index.h \
	src/search/engine/text/lexicon.c \
	src/search/engine/text/lexicon.h \
	src/search/engine/text/pattern.c \
	src/search/engine/text/pattern.h \
	src/search/engine/text/positions.c \
	src/search/engine/text/positions.h \
	src/search/engine/text/postings.c \
	src/search/engine/text/postings.h \
	src/search/engine/text/score.c \
	src/search/engine/text/search.c \
	src/search/engine/text/search.h \
	src/search/engine/text/survey.c \
	src/search/engine/text/survey.h
