# archive: bulkhead-archiver, the only program that links libzstd.
# Everything but main() is an archive, so that tests can link it.
noinst_LIBRARIES += src/libexec/archive/libarchiver.a
ARCHIVER_LIBS = src/libexec/archive/libarchiver.a src/mesh/libmesh.a $(LOG_LIBS) $(TLS_LIBS) \
	$(CURL_LIBS) $(JANSSON_LIBS) $(ZSTD_LIBS) -lpthread
src_libexec_archive_libarchiver_a_SOURCES = \
	src/libexec/archive/archiver.c \
	src/libexec/archive/aws_credentials.c \
	src/libexec/archive/aws_keys.c \
	src/libexec/archive/aws_role.c \
	src/libexec/archive/checkpoints.c \
	src/libexec/archive/cut.c \
	src/libexec/archive/directory.c \
	src/libexec/archive/download.c \
	src/libexec/archive/dropped.c \
	src/libexec/archive/garbage.c \
	src/libexec/archive/http.c \
	src/libexec/archive/join.c \
	src/libexec/archive/logs.c \
	src/libexec/archive/manifest.c \
	src/libexec/archive/moment.c \
	src/libexec/archive/notes.c \
	src/libexec/archive/object.c \
	src/libexec/archive/place.c \
	src/libexec/archive/progress.c \
	src/libexec/archive/prune.c \
	src/libexec/archive/restore.c \
	src/libexec/archive/s3.c \
	src/libexec/archive/stage.c \
	src/libexec/archive/tail.c \
	src/libexec/archive/users.c
src_libexec_archive_libarchiver_a_CPPFLAGS = $(AM_CPPFLAGS) $(CURL_CFLAGS) $(JANSSON_CFLAGS) $(ZSTD_CFLAGS)

pkglibexec_PROGRAMS += src/bulkhead-archiver
src_bulkhead_archiver_SOURCES = src/libexec/archive/main.c
src_bulkhead_archiver_LDADD = $(ARCHIVER_LIBS)
