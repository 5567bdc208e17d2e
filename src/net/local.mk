# net: client sockets in an event loop. The only module that uses libev.
noinst_LIBRARIES += src/net/libnet.a
src_net_libnet_a_SOURCES = \
	include/bulkhead/net/linger.h \
	src/net/linger.c
