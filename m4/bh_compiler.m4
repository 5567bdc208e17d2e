# BH_CHECK_TARGET
# ---------------
# Refuses targets on which the shared-memory protocols would be wrong: they need 64-bit pointers at
# fixed addresses, eight-byte atomics without locks, and the Linux calls listed here.
AC_DEFUN([BH_CHECK_TARGET],
[AC_MSG_CHECKING([for 64-bit Linux with lock-free 8-byte atomics])
AC_COMPILE_IFELSE([AC_LANG_PROGRAM([[
#ifndef __linux__
#error "Linux only"
#endif
_Static_assert(sizeof(void *) == 8, "64-bit only");
_Static_assert(__atomic_always_lock_free(8, 0), "8-byte atomics must be lock-free");
]])],[AC_MSG_RESULT([yes])],[AC_MSG_RESULT([no])
  AC_MSG_ERROR([Bulkhead needs 64-bit Linux])])
AC_CHECK_FUNCS([memfd_create close_range getrandom],[],
  [AC_MSG_ERROR([the C library is too old: glibc 2.34 or later is needed])])
AC_CHECK_DECLS([F_SEAL_FUTURE_WRITE, MAP_FIXED_NOREPLACE],[],
  [AC_MSG_ERROR([the C library is too old: glibc 2.34 or later is needed])],
  [[#include <fcntl.h>
#include <sys/mman.h>]])])

# BH_ADD_FLAGS(VARIABLE, FLAGS)
# -----------------------------
# Appends each flag that the compiler accepts to VARIABLE. -Werror makes clang refuse unknown ones.
AC_DEFUN([BH_ADD_FLAGS],
[for bh_flag in m4_normalize([$2]); do
  AC_MSG_CHECKING([whether $CC accepts $bh_flag])
  bh_cflags_saved=$CFLAGS
  CFLAGS="-Werror $bh_flag"
  AC_COMPILE_IFELSE([AC_LANG_PROGRAM],
    [AC_MSG_RESULT([yes]); $1="$$1 $bh_flag"],[AC_MSG_RESULT([no])])
  CFLAGS=$bh_cflags_saved
done])

# BH_WARNINGS
# -----------
# WARN_CFLAGS: the warnings the tree is clean of. WERROR_CFLAGS stands apart so that
# `make WERROR_CFLAGS=-Werror` can be strict in a tree that was configured without.
AC_DEFUN([BH_WARNINGS],
[BH_ADD_FLAGS([WARN_CFLAGS],[-Wall -Wextra -Wshadow -Wstrict-prototypes -Wmissing-prototypes -Wvla
  -Wformat=2 -Wconversion -Wno-sign-conversion])
AS_VAR_IF([bh_werror],[yes],[WERROR_CFLAGS=-Werror])
AC_SUBST([WARN_CFLAGS])
AC_SUBST([WERROR_CFLAGS])])

# BH_SANITIZERS
# -------------
# SAN_CFLAGS and SAN_LDFLAGS for every object and program; FUZZ_LIBS for fuzz targets, whose main()
# comes from libFuzzer.
AC_DEFUN([BH_SANITIZERS],
[SAN_CFLAGS= SAN_LDFLAGS= FUZZ_LIBS=
AS_VAR_IF([bh_asan],[yes],[SAN_LDFLAGS="$SAN_LDFLAGS -fsanitize=address"])
AS_VAR_IF([bh_tsan],[yes],[SAN_LDFLAGS="$SAN_LDFLAGS -fsanitize=thread"])
AS_VAR_IF([bh_ubsan],[yes],
  [SAN_LDFLAGS="$SAN_LDFLAGS -fsanitize=undefined -fno-sanitize-recover=undefined"])
AS_IF([test -n "$SAN_LDFLAGS"],[SAN_CFLAGS="$SAN_LDFLAGS -fno-omit-frame-pointer"])
AS_VAR_IF([bh_fuzz],[yes],
  [SAN_CFLAGS="$SAN_CFLAGS -fsanitize=fuzzer-no-link"
   FUZZ_LIBS=-fsanitize=fuzzer])
AS_VAR_IF([bh_coverage],[yes],
  [SAN_CFLAGS="$SAN_CFLAGS --coverage"
   SAN_LDFLAGS="$SAN_LDFLAGS --coverage"])
AS_IF([test -n "$SAN_CFLAGS"],
  [AC_MSG_CHECKING([whether $CC builds programs with$SAN_CFLAGS])
   bh_cflags_saved=$CFLAGS
   CFLAGS="$CFLAGS $SAN_CFLAGS $SAN_LDFLAGS"
   AC_LINK_IFELSE([AC_LANG_PROGRAM],[AC_MSG_RESULT([yes])],[AC_MSG_RESULT([no])
     AC_MSG_ERROR([$CC cannot build with these switches; --enable-fuzz needs CC=clang and libclang-rt])])
   CFLAGS=$bh_cflags_saved])
# ThreadSanitizer does not see what a fence alone orders, and gcc says so wherever one is. Ours order a
# store before a load; what makes data visible are releases and acquires, and those it sees.
AS_VAR_IF([bh_tsan],[yes],[BH_ADD_FLAGS([SAN_CFLAGS],[-Wno-tsan])])
AC_SUBST([SAN_CFLAGS])
AC_SUBST([SAN_LDFLAGS])
AC_SUBST([FUZZ_LIBS])])

# BH_LTO
# ------
# LTO_CFLAGS for every object, LTO_LDFLAGS for the programs that run commands, NO_LTO_LDFLAGS for the others,
# whose objects are ordinary ones as well: tests need no optimiser to link. Only gcc's: the archives of
# another compiler would need that compiler's ar. What may be uninitialised is looked for in each file:
# across files the warning guesses.
AC_DEFUN([BH_LTO],
[AC_ARG_ENABLE([lto],
  [AS_HELP_STRING([--disable-lto],[link the worker and the proxy without optimising across files])],
  [bh_lto=$enableval],
  [AS_IF([test "$bh_fault$SAN_CFLAGS" = no],[bh_lto=yes],[bh_lto=no])])
LTO_CFLAGS= LTO_LDFLAGS= NO_LTO_LDFLAGS=
AS_VAR_IF([bh_lto],[yes],
  [AC_MSG_CHECKING([whether $CC optimises across files])
   bh_cflags_saved=$CFLAGS
   CFLAGS="$CFLAGS -Werror -flto=auto -ffat-lto-objects"
   AC_LINK_IFELSE([AC_LANG_PROGRAM],
     [AC_MSG_RESULT([yes])
      LTO_CFLAGS="-flto=auto -ffat-lto-objects -fno-plt" LTO_LDFLAGS="-flto=auto -Wno-maybe-uninitialized" NO_LTO_LDFLAGS=-fno-lto],
     [AC_MSG_RESULT([no]); bh_lto=no])
   CFLAGS=$bh_cflags_saved])
# A structure of 100 to 500 bytes is cleared by stores: the string instruction that gcc would take needs longer to start.
AS_VAR_IF([bh_lto],[yes],[BH_ADD_FLAGS([LTO_LDFLAGS],[-mmemset-strategy=vector_loop:512:noalign,libcall:-1:noalign])])
AC_SUBST([LTO_CFLAGS])
AC_SUBST([LTO_LDFLAGS])
AC_SUBST([NO_LTO_LDFLAGS])])
