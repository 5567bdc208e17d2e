src_store_libstore_a_SOURCES += \
	src/types/string/store/compress_string.c \
	src/types/string/store/fold_cell.c \
	src/types/string/store/mutate_string.c \
	src/types/string/store/value_string.c
src_effect_libeffect_a_SOURCES += \
	src/types/string/effect/apply_string.c
src_log_liblog_a_SOURCES += \
	src/types/string/log/piecemeal_string.c
src_rdb_librdb_a_SOURCES += \
	src/types/string/rdb/string.c
src_feed_libfeed_a_SOURCES += \
	src/types/string/feed/feed_string.c
src_crdt_libcrdt_a_SOURCES += \
	src/types/string/crdt/hyperloglog.c \
	src/types/string/crdt/patch.c \
	src/types/string/crdt/patch_merge.c \
	src/types/string/crdt/ranges.c \
	src/types/string/crdt/string.c \
	src/types/string/crdt/string_cell.c \
	src/types/string/crdt/witness.c
src_command_libcommand_a_SOURCES += \
	src/types/string/command/bitfield.c \
	src/types/string/command/bitmap.c \
	src/types/string/command/hll.c \
	src/types/string/command/hyperloglog.c \
	src/types/string/command/string_change.c \
	src/types/string/command/string_compare.c \
	src/types/string/command/string_get.c \
	src/types/string/command/string_increx.c \
	src/types/string/command/string_lcs.c \
	src/types/string/command/string_options.c \
	src/types/string/command/string_set.c
