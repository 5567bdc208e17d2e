# export: bulkhead-export, which writes RDB files from checkpoints and logs.
pkglibexec_PROGRAMS += src/bulkhead-export
src_bulkhead_export_SOURCES = \
	src/libexec/export/builder.c \
	src/libexec/export/builder.h \
	src/libexec/export/builder_files.c \
	src/libexec/export/builder_pages.c \
	src/libexec/export/copy.c \
	src/libexec/export/cut.c \
	src/libexec/export/divide.c \
	src/libexec/export/export-local.h \
	src/libexec/export/file.c \
	src/libexec/export/main.c \
	src/libexec/export/output.c \
	src/libexec/export/revert.c \
	src/libexec/export/sources.c \
	src/libexec/export/survey.c
src_bulkhead_export_LDADD = $(CRDT_LIBS) $(SANDBOX_LIBS)
