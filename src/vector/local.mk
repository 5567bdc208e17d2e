# vector: exact and HNSW indexes of vectors.
if WITH_SEARCH
noinst_LIBRARIES += src/vector/libvector.a
endif
VECTOR_LIBS = src/vector/libvector.a $(BASE_LIBS)
VECTOR_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/src/vector
src_vector_libvector_a_CPPFLAGS = $(VECTOR_CPPFLAGS)
src_vector_libvector_a_SOURCES = \
	include/bulkhead/vector/index.h \
	include/bulkhead/vector/linker.h \
	src/vector/column.c \
	src/vector/column.h \
	src/vector/documents.c \
	src/vector/element.c \
	src/vector/element.h \
	src/vector/graph/cache.c \
	src/vector/graph/edges.c \
	src/vector/graph/graph.h \
	src/vector/graph/sweep.c \
	src/vector/graph/walk.c \
	src/vector/index-local.h \
	src/vector/index.c \
	src/vector/kernel/avx2.c \
	src/vector/kernel/avx512.c \
	src/vector/kernel/kernel.c \
	src/vector/kernel/kernel.h \
	src/vector/kernel/neon.c \
	src/vector/kernel/simd.h \
	src/vector/linker.c \
	src/vector/locks.c \
	src/vector/measure.c \
	src/vector/measure.h \
	src/vector/nodes.c \
	src/vector/search.c \
	src/vector/space.c \
	src/vector/space.h \
	src/vector/workspace.c \
	src/vector/workspace.h
