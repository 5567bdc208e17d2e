# export: bulkhead-export, which writes RDB files from checkpoints and logs.
pkglibexec_PROGRAMS += src/bulkhead-export
src_bulkhead_export_SOURCES = \
	src/export/copy.c \
	src/export/cut.c \
	src/export/divide.c \
	src/export/export-local.h \
	src/export/file.c \
	src/export/main.c \
	src/export/output.c \
	src/export/sources.c
src_bulkhead_export_LDADD = src/log/liblog.a $(REPLICA_LIBS) $(SANDBOX_LIBS)
