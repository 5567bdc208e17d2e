src_store_libstore_a_SOURCES += \
	src/types/stream/store/mutate_stream.c \
	src/types/stream/store/reader_stream.c \
	src/types/stream/store/stream.c \
	src/types/stream/store/stream_change.c \
	src/types/stream/store/stream_group.c \
	src/types/stream/store/stream_idmp.c \
	src/types/stream/store/stream_tell.c \
	src/types/stream/store/value_stream.c \
	src/types/stream/store/value_stream_group.c
src_effect_libeffect_a_SOURCES += \
	src/types/stream/effect/apply_stream.c
src_log_liblog_a_SOURCES += \
	src/types/stream/log/piecemeal_stream.c
src_rdb_librdb_a_SOURCES += \
	src/types/stream/rdb/stream.c \
	src/types/stream/rdb/stream_extent.c \
	src/types/stream/rdb/stream_parts.c \
	src/types/stream/rdb/stream_read.c
src_feed_libfeed_a_SOURCES += \
	src/types/stream/feed/feed_stream.c
src_crdt_libcrdt_a_SOURCES += \
	src/types/stream/crdt/stream.c \
	src/types/stream/crdt/stream_entries.c \
	src/types/stream/crdt/stream_groups.c \
	src/types/stream/crdt/stream_heads.c \
	src/types/stream/crdt/stream_idmp.c \
	src/types/stream/crdt/stream_limits.c \
	src/types/stream/crdt/stream_records.c
src_command_libcommand_a_SOURCES += \
	src/types/stream/command/stream_add.c \
	src/types/stream/command/stream_args.c \
	src/types/stream/command/stream_group.c \
	src/types/stream/command/stream_idmp.c \
	src/types/stream/command/stream_info.c \
	src/types/stream/command/stream_pending.c \
	src/types/stream/command/stream_read.c \
	src/types/stream/command/stream_references.c
