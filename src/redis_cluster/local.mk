# redis_cluster: the Redis Cluster protocol over the mesh's routes, for proxies and workers.
noinst_LIBRARIES += src/redis_cluster/libredis_cluster.a
REDIS_CLUSTER_LIBS = src/redis_cluster/libredis_cluster.a src/mesh/libmesh.a
src_redis_cluster_libredis_cluster_a_SOURCES = \
	include/bulkhead/redis_cluster/footprint.h \
	include/bulkhead/redis_cluster/min_replicas.h \
	include/bulkhead/redis_cluster/replies.h \
	include/bulkhead/redis_cluster/topology.h \
	src/redis_cluster/footprint.c \
	src/redis_cluster/min_replicas.c \
	src/redis_cluster/replies.c \
	src/redis_cluster/topology.c
