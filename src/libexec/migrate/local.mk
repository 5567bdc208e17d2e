# migrate: bulkhead-migrate, the connection of one MIGRATE to another server.
pkglibexec_PROGRAMS += src/bulkhead-migrate
src_bulkhead_migrate_SOURCES = src/libexec/migrate/main.c
src_bulkhead_migrate_LDADD = $(TLS_LIBS) $(RESP_LIBS) $(IPC_LIBS)
