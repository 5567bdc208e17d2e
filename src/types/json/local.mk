src_store_libstore_a_SOURCES += \
	src/types/json/store/document.c \
	src/types/json/store/names.c \
	src/types/json/store/reader_json.c \
	src/types/json/store/records.c \
	src/types/json/store/rope.c \
	src/types/json/store/text.c \
	src/types/json/store/tree.c \
	src/types/json/store/value_json.c
src_effect_libeffect_a_SOURCES += \
	src/types/json/effect/apply_json.c
src_log_liblog_a_SOURCES += \
	src/types/json/log/piecemeal_json.c
src_rdb_librdb_a_SOURCES += \
	src/types/json/rdb/json.c
src_feed_libfeed_a_SOURCES += \
	src/types/json/feed/feed_json.c
src_crdt_libcrdt_a_SOURCES += \
	src/types/json/crdt/json.c \
	src/types/json/crdt/operations.c \
	src/types/json/crdt/order.c \
	src/types/json/crdt/scope.c \
	src/types/json/crdt/slot.c \
	src/types/json/crdt/state.c \
	src/types/json/crdt/updates.c \
	src/types/json/crdt/window.c
src_command_libcommand_a_SOURCES += \
	src/types/json/command/json_array.c \
	src/types/json/command/json_get.c \
	src/types/json/command/json_inspect.c \
	src/types/json/command/json_remove.c \
	src/types/json/command/json_scalar.c \
	src/types/json/command/json_set.c \
	src/types/json/command/reply.c \
	src/types/json/command/request.c
