# vector: exact and HNSW indexes of vectors.
EXTRA_DIST += include/bulkhead/vector/index.h include/bulkhead/vector/linker.h
