# export: bulkhead-export, which writes RDB files from checkpoints and logs.
pkglibexec_PROGRAMS += src/bulkhead-export
src_bulkhead_export_SOURCES = \
	src/libexec/export/batch.c \
	src/libexec/export/batch_load.c \
	src/libexec/export/builder.c \
	src/libexec/export/builder_files.c \
	src/libexec/export/builder_pages.c \
	src/libexec/export/copy.c \
	src/libexec/export/cut.c \
	src/libexec/export/divide.c \
	src/libexec/export/file.c \
	src/libexec/export/keys.c \
	src/libexec/export/lineage.c \
	src/libexec/export/main.c \
	src/libexec/export/mirror.c \
	src/libexec/export/output.c \
	src/libexec/export/revert.c \
	src/libexec/export/slices.c \
	src/libexec/export/sources.c \
	src/libexec/export/spool.c \
	src/libexec/export/temp.c \
	src/libexec/export/temp_heap.c \
	src/libexec/export/unsent.c \
	src/libexec/export/unsent_commands.c \
	src/libexec/export/unsent_order.c
src_bulkhead_export_LDADD = $(MESH_LIBS) $(SANDBOX_LIBS)
