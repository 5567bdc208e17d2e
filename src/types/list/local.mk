src_store_libstore_a_SOURCES += \
	src/types/list/store/id_pack.c \
	src/types/list/store/list.c \
	src/types/list/store/mutate_list.c \
	src/types/list/store/reader_list.c \
	src/types/list/store/value_list.c
src_effect_libeffect_a_SOURCES += \
	src/types/list/effect/apply_list.c
src_log_liblog_a_SOURCES += \
	src/types/list/log/piecemeal_list.c
src_rdb_librdb_a_SOURCES += \
	src/types/list/rdb/list.c
src_feed_libfeed_a_SOURCES += \
	src/types/list/feed/feed_list.c
src_crdt_libcrdt_a_SOURCES += \
	src/types/list/crdt/list.c \
	src/types/list/crdt/list_id.c
src_command_libcommand_a_SOURCES += \
	src/types/list/command/list_change.c \
	src/types/list/command/list_get.c \
	src/types/list/command/list_move.c \
	src/types/list/command/list_push.c
