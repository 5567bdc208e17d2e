# config: settings and users. Part of bulkheadd.
src_supervisor_libsupervisor_a_SOURCES += \
	src/config/certificates.c \
	src/config/config_files.c \
	src/config/config_report.c \
	src/config/dropped_edits.c \
	src/config/options.c \
	src/config/overrides.c \
	src/config/password.c \
	src/config/profile.c \
	src/config/replicated_users.c \
	src/config/resolve.c \
	src/config/resolve_user.c \
	src/config/renewal.c \
	src/config/secret_files.c \
	src/config/settings_send.c \
	src/config/settings_sync.c \
	src/config/upgrade_edits.c \
	src/config/users.c \
	src/config/users_change.c \
	src/config/users_default.c \
	src/config/users_file.c \
	src/config/users_merge.c \
	src/config/users_save.c \
	src/config/users_text.c \
	src/config/users_version.c \
	src/config/users_wait.c
