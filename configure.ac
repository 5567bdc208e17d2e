# Bulkhead runs on 64-bit Linux only: memfd seals with one writer (F_SEAL_FUTURE_WRITE, Linux 5.1),
# close_range (5.9) and MAP_FIXED_NOREPLACE (4.17) are load-bearing, so configure asks for them here
# and the programs need no fallbacks.

AC_PREREQ([2.71])
AC_INIT([Bulkhead],[0.5.0],[],[bulkhead])
AC_CONFIG_SRCDIR([include/bulkhead/base/panic.h])
AC_CONFIG_AUX_DIR([scripts/build-aux])
AC_CONFIG_MACRO_DIRS([m4])
AC_CONFIG_HEADERS([include/bulkhead/config.h])
AM_INIT_AUTOMAKE([1.16 foreign subdir-objects nostdinc no-define -Wall])
AM_SILENT_RULES([yes])

# --- switches ------------------------------------------------------------------------------------
BH_SWITCH([asan],[build with AddressSanitizer])
BH_SWITCH([ubsan],[build with UndefinedBehaviorSanitizer; the first finding aborts])
BH_SWITCH([tsan],[build with ThreadSanitizer])
BH_SWITCH([coverage],[count executed lines for gcov; turns optimization off])
BH_SWITCH([fuzz],[build the libFuzzer targets of tests/fuzz (needs CC=clang); implies --enable-asan])
BH_SWITCH([werror],[treat compiler warnings as errors])
BH_SWITCH([fault],[let tests kill a role at named points])
AS_VAR_IF([bh_fault],[yes],
  [AC_DEFINE([BH_FAULT],[1],[Named points where a test can make a process die.])])
AM_CONDITIONAL([ENABLE_FAULT],[test "$bh_fault" = yes])
BH_SWITCH([tiny-slabs],[make rings and slabs so small that tests reach every limit])
AS_VAR_IF([bh_tiny_slabs],[yes],
  [AC_DEFINE([BH_TINY_SLABS],[1],[Rings and slabs are tiny, so that tests reach every limit.])])
BH_SWITCH([undo-check],[prove after every transaction that each changed byte was touched first])
AS_VAR_IF([bh_undo_check],[yes],
  [AC_DEFINE([BH_UNDO_CHECK],[1],[Every transaction proves that each changed byte was touched.])])
AM_CONDITIONAL([ENABLE_UNDO_CHECK],[test "$bh_undo_check" = yes])

# Runtimes of sanitizers and of gcov open files and map memory when they like.
AS_IF([test "$bh_asan$bh_ubsan$bh_tsan$bh_coverage" != nononono],
  [AC_DEFINE([BH_INSTRUMENTED],[1],[The compiler adds a runtime that no sandbox may restrict.])])

# One sanitizer owns the address space at a time.
AS_VAR_IF([bh_fuzz],[yes],[bh_asan=yes])
AS_IF([test "$bh_asan$bh_tsan" = yesyes],
  [AC_MSG_ERROR([--enable-tsan excludes --enable-asan and --enable-fuzz])])

# --- compiler ------------------------------------------------------------------------------------
# Coverage counts are only true without optimization. What users run is worth more: much of a request is
# small functions, and -O3 inlines more of those. Builds for tests take autoconf's default, -O2. This must stand before AC_PROG_CC.
AS_IF([test $bh_coverage = yes],[: ${CFLAGS="-O0 -g"}],
  [test "$bh_asan$bh_ubsan$bh_tsan$bh_fuzz$bh_fault" = nonononono],[: ${CFLAGS="-O3 -g"}])
AC_PROG_CC
AC_USE_SYSTEM_EXTENSIONS
AM_PROG_AR
# automake's default, cru, makes Debian's ar warn that it ignores the u.
AC_SUBST([ARFLAGS],[${ARFLAGS-cr}])
AC_PROG_RANLIB
PKG_PROG_PKG_CONFIG([0.29])
BH_CHECK_TARGET
BH_WARNINGS
BH_SANITIZERS
BH_LTO

# --- libraries -----------------------------------------------------------------------------------
# Only what a program links today. libev ships no pkg-config file. Libraries stay out of the global
# LIBS: each program's fragment names its own, so that the supervisor cannot link more than it may.
bh_libs_saved=$LIBS
AC_CHECK_HEADER([ev.h],[],[AC_MSG_ERROR([ev.h not found; on Debian: libev-dev])])
AC_SEARCH_LIBS([ev_run],[ev],[AS_CASE([$ac_cv_search_ev_run],[-l*],[EV_LIBS=$ac_cv_search_ev_run])],
  [AC_MSG_ERROR([libev not found; on Debian: libev-dev])])
LIBS=$bh_libs_saved
AC_SUBST([EV_LIBS])
PKG_CHECK_MODULES([INIH],[inih])
PKG_CHECK_MODULES([LZF],[liblzf >= 3.6])
PKG_CHECK_MODULES([MD],[libmd])
PKG_CHECK_MODULES([PCRE2],[libpcre2-8 >= 10.30])
PKG_CHECK_MODULES([SECCOMP],[libseccomp >= 2.5])
PKG_CHECK_MODULES([OPENSSL],[openssl >= 3.0])
PKG_CHECK_MODULES([ZLIB],[zlib])
PKG_CHECK_MODULES([ZSTD],[libzstd >= 1.4])
PKG_CHECK_MODULES([JANSSON],[jansson >= 2.11])
# Signatures of S3 requests with the SHA-256 that is given are in libcurl from 7.87 on.
PKG_CHECK_MODULES([CURL],[libcurl >= 7.87])
PKG_CHECK_MODULES([MICROHTTPD],[libmicrohttpd >= 0.9.71])
# Lua's archive, not its shared object: --wrap lets the calls between its objects that decide about
# numbers arrive in src/script/numbers.c instead. What is tested here is that they can be caught.
PKG_CHECK_MODULES([LUA],[lua5.3 >= 5.3.6])
LUA_LIBS="-Wl,--wrap=luaO_str2num,--wrap=luaO_tostring,--wrap=luaL_tolstring,--wrap=luaS_hash"
LUA_LIBS="$LUA_LIBS -Wl,--wrap=lua_pushinteger,--wrap=lua_tointegerx,--wrap=fmod -l:liblua5.3.a -lm"
bh_cflags_saved=$CFLAGS
CFLAGS="$CFLAGS $LUA_CFLAGS"
LIBS="$LUA_LIBS $LIBS"
AC_MSG_CHECKING([whether calls inside of liblua5.3.a can be caught])
AC_LINK_IFELSE([AC_LANG_PROGRAM([[
#include <lauxlib.h>
static int caught;
size_t __wrap_luaO_str2num(const char *text, void *out) { caught |= !!text + !out; return 0; }
void __wrap_luaO_tostring(lua_State *L, void *value) { caught |= !!L + !value; }
void __wrap_lua_pushinteger(lua_State *L, lua_Integer n) { lua_pushnumber(L, (lua_Number)n); }
lua_Integer __wrap_lua_tointegerx(lua_State *L, int i, int *ok) { return !L + i + !ok; }
const char *__wrap_luaL_tolstring(lua_State *L, int i, size_t *n) { return L && i && n ? "" : 0; }
unsigned __wrap_luaS_hash(const char *text, size_t n, unsigned seed) { return text && n && seed; }
double __wrap_fmod(double a, double b) { return a - b; }
]],[[lua_State *L = luaL_newstate(); return luaL_loadstring(L, "1") + caught;]])],
  [AC_MSG_RESULT([yes])],
  [AC_MSG_RESULT([no])
   AC_MSG_ERROR([liblua5.3.a cannot be linked; on Debian: liblua5.3-dev])])
CFLAGS=$bh_cflags_saved
LIBS=$bh_libs_saved
AC_SUBST([LUA_LIBS])
AC_CHECK_HEADER([xxhash.h],[],[AC_MSG_ERROR([xxhash.h not found; on Debian: libxxhash-dev])])

AC_ARG_WITH([search],
  [AS_HELP_STRING([--without-search],[build without bulkhead-search, libstemmer and utf8proc])],
  [],[with_search=yes])
AS_IF([test "$with_search" != no],
  [AC_CHECK_LIB([stemmer],[sb_stemmer_new],[STEMMER_LIBS=-lstemmer],
    [AC_MSG_ERROR([libstemmer not found; install it (on Debian: libstemmer-dev), or use --without-search])])
   PKG_CHECK_MODULES([UTF8PROC],[libutf8proc >= 2.6],[],
    [AC_MSG_ERROR([utf8proc not found; install it (on Debian: libutf8proc-dev), or use --without-search])])
   AC_DEFINE([BH_SEARCH],[1],[bulkhead-search is built.])])
AC_SUBST([STEMMER_LIBS])
AM_CONDITIONAL([WITH_SEARCH],[test "$with_search" != no])

# libcheck is needed by `make check` only; without it the programs build and the check target says
# what is missing.
PKG_CHECK_MODULES([CHECK],[check >= 0.15],[bh_check=yes],[bh_check=no])
AS_VAR_IF([bh_check],[yes],[CHECK_INCLUDES=`$PKG_CONFIG --cflags-only-I check`])
AC_SUBST([CHECK_INCLUDES])
AM_CONDITIONAL([HAVE_CHECK],[test "$bh_check" = yes])
AM_CONDITIONAL([ENABLE_FUZZ],[test "$bh_fuzz" = yes])

AC_CONFIG_FILES([Makefile docs/man/bulkhead.conf.5])
AC_OUTPUT

AC_MSG_NOTICE([
  compiler      $CC $CFLAGS, lto=$bh_lto
  sanitizers    asan=$bh_asan ubsan=$bh_ubsan tsan=$bh_tsan
  test builds   fault=$bh_fault tiny-slabs=$bh_tiny_slabs undo-check=$bh_undo_check
  tools         coverage=$bh_coverage fuzz=$bh_fuzz werror=$bh_werror
  features      search=$with_search
  unit tests    libcheck=$bh_check])
