# escrow: bulkhead-escrow, which saves for shards that are down or busy what they have not.
pkglibexec_PROGRAMS += src/bulkhead-escrow
src_bulkhead_escrow_SOURCES = \
	src/escrow/agent.h \
	src/escrow/main.c \
	src/escrow/rings.c \
	src/escrow/stand_in.c \
	src/escrow/survey.c
src_bulkhead_escrow_LDADD = src/log/liblog.a $(COMMAND_LIBS)
