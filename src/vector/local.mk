# vector: exact and HNSW indexes of vectors.
