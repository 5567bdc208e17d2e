# redis_cluster: the Redis Cluster protocol over the mesh's routes, for proxies and workers.
noinst_LIBRARIES += src/redis_cluster/libredis_cluster.a
REDIS_CLUSTER_LIBS = src/redis_cluster/libredis_cluster.a src/mesh/libmesh.a
src_redis_cluster_libredis_cluster_a_SOURCES = \
	src/redis_cluster/footprint.c \
	src/redis_cluster/min_replicas.c \
	src/redis_cluster/replies.c \
	src/redis_cluster/topology.c
