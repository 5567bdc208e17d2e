# log: frames, the buffer that they wait in, and the files that they go to; checkpoints.
noinst_LIBRARIES += src/log/liblog.a
LOG_LIBS = src/log/liblog.a $(EFFECT_LIBS)
src_log_liblog_a_SOURCES = \
	src/log/buffer.c \
	src/log/checkpoint.c \
	src/log/checkpoint_compressed.c \
	src/log/checkpoint_libraries.c \
	src/log/checkpoint_postponed.c \
	src/log/checkpoint_read.c \
	src/log/checkpoint_sum.c \
	src/log/cut.c \
	src/log/escrow.c \
	src/log/file.c \
	src/log/files.c \
	src/log/frame.c \
	src/log/mirror.c \
	src/log/mirror_read.c \
	src/log/names.c \
	src/log/newer.c \
	src/log/parts.c \
	src/log/piecemeal.c \
	src/log/reader.c \
	src/log/recovery.c \
	src/log/reshard_stream.c \
	src/log/rule.c \
	src/log/section.c \
	src/log/split.c \
	src/log/unsynced.c \
	src/log/writer.c
src_log_liblog_a_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/src/log
