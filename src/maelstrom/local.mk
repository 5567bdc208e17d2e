# maelstrom: bulkhead-maelstrom, a node for the Maelstrom test bench. Built, but not installed.
noinst_PROGRAMS += src/bulkhead-maelstrom
src_bulkhead_maelstrom_SOURCES = \
	src/maelstrom/maelstrom.h \
	src/maelstrom/main.c \
	src/maelstrom/node.c \
	src/maelstrom/replies.c \
	src/maelstrom/transport.c \
	src/maelstrom/workloads.c
src_bulkhead_maelstrom_CPPFLAGS = $(AM_CPPFLAGS) $(JANSSON_CFLAGS)
src_bulkhead_maelstrom_LDADD = $(MESH_LIBS) $(JANSSON_LIBS)
