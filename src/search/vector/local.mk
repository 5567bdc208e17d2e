# vector: exact and HNSW indexes of vectors.
if WITH_SEARCH
noinst_LIBRARIES += src/search/vector/libvector.a
endif
VECTOR_LIBS = src/search/vector/libvector.a $(BASE_LIBS)
VECTOR_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/src/search/vector
src_search_vector_libvector_a_CPPFLAGS = $(VECTOR_CPPFLAGS)
src_search_vector_libvector_a_SOURCES = \
	src/search/vector/column.c \
	src/search/vector/documents.c \
	src/search/vector/element.c \
	src/search/vector/graph/cache.c \
	src/search/vector/graph/edges.c \
	src/search/vector/graph/sweep.c \
	src/search/vector/graph/walk.c \
	src/search/vector/index.c \
	src/search/vector/kernel/avx2.c \
	src/search/vector/kernel/avx512.c \
	src/search/vector/kernel/kernel.c \
	src/search/vector/kernel/neon.c \
	src/search/vector/linker.c \
	src/search/vector/locks.c \
	src/search/vector/measure.c \
	src/search/vector/nodes.c \
	src/search/vector/search.c \
	src/search/vector/space.c \
	src/search/vector/workspace.c
