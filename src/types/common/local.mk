# Not a type: what the commands of several types share.
src_command_libcommand_a_SOURCES += \
	src/types/common/command/handler.c
