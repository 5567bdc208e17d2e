# script: Lua: the environment of scripts, and the engine that runs them in a worker. The environment
# (sandbox.h) needs base and Lua only.
#
# Lua is linked as an archive, so that the linker can let the calls that decide about numbers arrive in
# numbers.c; configure.ac puts the options into LUA_LIBS.
noinst_LIBRARIES += src/script/libscript.a
SCRIPT_LIBS = src/script/libscript.a $(COMMAND_LIBS) $(LUA_LIBS)
src_script_libscript_a_CPPFLAGS = $(AM_CPPFLAGS) $(LUA_CFLAGS)
src_script_libscript_a_SOURCES = \
	src/script/api.c \
	src/script/base.c \
	src/script/bit.c \
	src/script/bytecode.c \
	src/script/call.c \
	src/script/cjson.c \
	src/script/cjson_decode.c \
	src/script/cjson_encode.c \
	src/script/cmsgpack.c \
	src/script/cmsgpack_unpack.c \
	src/script/convert.c \
	src/script/coroutine.c \
	src/script/engine.c \
	src/script/eval.c \
	src/script/fcall.c \
	src/script/fetch.c \
	src/script/format.c \
	src/script/frame.c \
	src/script/heap.c \
	src/script/library.c \
	src/script/math.c \
	src/script/numbers.c \
	src/script/outbuf.c \
	src/script/pattern.c \
	src/script/protect.c \
	src/script/reach.c \
	src/script/sandbox.c \
	src/script/source.c \
	src/script/string.c \
	src/script/struct.c \
	src/script/table.c
