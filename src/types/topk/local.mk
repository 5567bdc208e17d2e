EXTRA_DIST += src/types/topk/commands.def src/types/topk/docs.def
src_store_libstore_a_SOURCES += \
	src/types/topk/store/topk.c \
	src/types/topk/store/topk.h
src_rdb_librdb_a_SOURCES += \
	src/types/topk/rdb/topk.c
src_command_libcommand_a_SOURCES += \
	src/types/topk/command/topk.c
