# cluster: the Redis Cluster protocol over the mesh's routes, for proxies and workers.
noinst_LIBRARIES += src/cluster/libcluster.a
CLUSTER_LIBS = src/cluster/libcluster.a src/mesh/libmesh.a
src_cluster_libcluster_a_SOURCES = \
	include/bulkhead/cluster/footprint.h \
	include/bulkhead/cluster/replies.h \
	include/bulkhead/cluster/topology.h \
	src/cluster/footprint.c \
	src/cluster/replies.c \
	src/cluster/topology.c
