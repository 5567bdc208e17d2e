EXTRA_DIST += src/types/cms/commands.def src/types/cms/docs.def
src_store_libstore_a_SOURCES += \
	src/types/cms/store/cms.c \
	src/types/cms/store/cms.h
src_rdb_librdb_a_SOURCES += \
	src/types/cms/rdb/cms.c
src_command_libcommand_a_SOURCES += \
	src/types/cms/command/cms.c
