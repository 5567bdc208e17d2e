# maelstrom: bulkhead-maelstrom, a node for the Maelstrom test bench. Built, but not installed.
noinst_PROGRAMS += src/bulkhead-maelstrom
src_bulkhead_maelstrom_SOURCES = \
	tests/maelstrom/maelstrom.h \
	tests/maelstrom/main.c \
	tests/maelstrom/node.c \
	tests/maelstrom/replies.c \
	tests/maelstrom/transport.c \
	tests/maelstrom/workloads.c
src_bulkhead_maelstrom_CPPFLAGS = $(AM_CPPFLAGS) $(JANSSON_CFLAGS)
src_bulkhead_maelstrom_LDADD = $(MESH_LIBS) $(JANSSON_LIBS)
