# conf: the example configuration, the systemd unit, container manifests and the Debian package's files. An operator's
# configuration is never overwritten: it is installed only where none is, and removed only if nobody changed it.
EXTRA_DIST += \
	conf/Containerfile \
	conf/bulkhead.conf \
	conf/bulkhead.logrotate \
	conf/bulkhead.service.in \
	conf/bulkhead.sysusers \
	conf/bulkheadctl.bash \
	conf/compose.yaml \
	conf/debian/control.in \
	conf/debian/lintian-overrides \
	conf/debian/postinst \
	conf/debian/postrm \
	conf/debian/prerm \
	conf/kubernetes.yaml

confdir = $(sysconfdir)/bulkhead
unitdir = $(prefix)/lib/systemd/system
sysusersdir = $(prefix)/lib/sysusers.d
completiondir = $(datadir)/bash-completion/completions

# The unit is written here and not by `make all`, so that it follows `make install prefix=...`.
install-data-local:
	$(MKDIR_P) "$(DESTDIR)$(confdir)" "$(DESTDIR)$(unitdir)" "$(DESTDIR)$(sysusersdir)" \
		"$(DESTDIR)$(completiondir)"
	test -e "$(DESTDIR)$(confdir)/bulkhead.conf" || \
		$(INSTALL_DATA) $(srcdir)/conf/bulkhead.conf "$(DESTDIR)$(confdir)/bulkhead.conf"
	sed -e 's|@bindir[@]|$(bindir)|g' -e 's|@sbindir[@]|$(sbindir)|g' -e 's|@sysconfdir[@]|$(sysconfdir)|g' \
		$(srcdir)/conf/bulkhead.service.in > "$(DESTDIR)$(unitdir)/bulkhead.service"
	chmod 644 "$(DESTDIR)$(unitdir)/bulkhead.service"
	$(INSTALL_DATA) $(srcdir)/conf/bulkhead.sysusers "$(DESTDIR)$(sysusersdir)/bulkhead.conf"
	$(INSTALL_DATA) $(srcdir)/conf/bulkheadctl.bash "$(DESTDIR)$(completiondir)/bulkheadctl"

# Only when root installs into the running system, at a prefix where systemd looks for units.
install-data-hook:
	if test -z "$(DESTDIR)" && test -d /run/systemd/system && test "$$(id -u)" = 0; then \
		case "$(prefix)" in /usr | /usr/local) \
			systemd-sysusers "$(sysusersdir)/bulkhead.conf" && \
			chown -R bulkhead:bulkhead "$(confdir)" && chmod -R o= "$(confdir)" && \
			systemctl daemon-reload;; \
		esac; \
	fi

uninstall-local:
	rm -f "$(DESTDIR)$(unitdir)/bulkhead.service" "$(DESTDIR)$(sysusersdir)/bulkhead.conf" \
		"$(DESTDIR)$(completiondir)/bulkheadctl"
	if cmp -s $(srcdir)/conf/bulkhead.conf "$(DESTDIR)$(confdir)/bulkhead.conf"; then \
		rm -f "$(DESTDIR)$(confdir)/bulkhead.conf"; fi

dist_pkgdata_DATA = conf/grafana-dashboard.json conf/production.conf conf/prometheus-alerts.yml
