# relay: bulkhead-relay, which connects the clients of primary-port to the primary.
pkglibexec_PROGRAMS += src/bulkhead-relay
src_bulkhead_relay_SOURCES = \
	src/libexec/relay/address.c \
	src/libexec/relay/main.c \
	src/libexec/relay/ports.c \
	src/libexec/relay/resolver.c \
	src/libexec/relay/target.c \
	src/libexec/relay/tunnel.c
src_bulkhead_relay_LDADD = src/net/libnet.a src/mesh/libmesh.a $(STORE_LIBS) $(SANDBOX_LIBS) $(EV_LIBS)
