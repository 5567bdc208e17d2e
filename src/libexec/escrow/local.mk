# escrow: bulkhead-escrow, which saves for shards that are down or busy what they have not.
pkglibexec_PROGRAMS += src/bulkhead-escrow
src_bulkhead_escrow_SOURCES = \
	src/libexec/escrow/main.c \
	src/libexec/escrow/rings.c \
	src/libexec/escrow/stand_in.c \
	src/libexec/escrow/survey.c
src_bulkhead_escrow_LDADD = src/log/liblog.a $(COMMAND_LIBS)
