# tls: contexts and sessions over OpenSSL. The supervisor and the worker must not link it.
noinst_LIBRARIES += src/tls/libtls.a
TLS_LIBS = src/tls/libtls.a $(BASE_LIBS) $(OPENSSL_LIBS)
src_tls_libtls_a_SOURCES = \
	src/tls/bundle.c \
	src/tls/context.c \
	src/tls/digest.c \
	src/tls/error.c \
	src/tls/heap.c \
	src/tls/pem.c \
	src/tls/psk.c \
	src/tls/session.c \
	src/tls/stream.c
src_tls_libtls_a_CPPFLAGS = $(AM_CPPFLAGS) $(OPENSSL_CFLAGS)
