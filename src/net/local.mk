# net: client sockets and timers in an event loop. The only module that uses libev.
noinst_LIBRARIES += src/net/libnet.a
src_net_libnet_a_SOURCES = \
	src/net/linger.c \
	src/net/loop.c \
	src/net/spinner.c \
	src/net/ticker.c
