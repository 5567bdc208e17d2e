# trainer: bulkhead-trainer, which makes one compression dictionary.
pkglibexec_PROGRAMS += src/bulkhead-trainer
src_bulkhead_trainer_SOURCES = src/libexec/trainer/main.c
src_bulkhead_trainer_LDADD = $(SANDBOX_LIBS) $(ZSTD_LIBS)
