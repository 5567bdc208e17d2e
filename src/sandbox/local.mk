# sandbox: what a role may ask of the kernel. Only the roles that are restricted link it.
noinst_LIBRARIES += src/sandbox/libsandbox.a
SANDBOX_LIBS = src/sandbox/libsandbox.a $(IPC_LIBS) $(SECCOMP_LIBS)
src_sandbox_libsandbox_a_SOURCES = \
	src/sandbox/call_name.c \
	src/sandbox/sandbox.c
src_sandbox_libsandbox_a_CPPFLAGS = $(AM_CPPFLAGS) $(SECCOMP_CFLAGS) -I$(builddir)/src/sandbox

# One line for every system call that the kernel's headers know on this machine.
src/sandbox/call_names.inc: Makefile
	$(AM_V_GEN)$(MKDIR_P) src/sandbox && \
	echo '#include <sys/syscall.h>' | $(CC) $(CPPFLAGS) -E -dM -x c - | \
	sed -n 's/^#define __NR_\([a-z][a-z0-9_]*\) .*/[__NR_\1] = "\1",/p' | \
	sed '/"syscalls"/d' | LC_ALL=C sort >$@.new && mv $@.new $@
src/sandbox/libsandbox_a-call_name.$(OBJEXT): src/sandbox/call_names.inc
CLEANFILES += src/sandbox/call_names.inc
