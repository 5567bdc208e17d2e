# resp: the RESP2 and RESP3 parser and writer.
noinst_LIBRARIES += src/resp/libresp.a
RESP_LIBS = src/resp/libresp.a $(BASE_LIBS)
src_resp_libresp_a_SOURCES = \
	src/resp/parser.c \
	src/resp/reader.c \
	src/resp/writer.c
