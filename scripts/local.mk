# scripts: what developers and users run.
EXTRA_DIST += \
	scripts/autogen.sh \
	scripts/bench \
	scripts/bench-all \
	scripts/build \
	scripts/build-guided \
	scripts/build-release \
	scripts/check-calls \
	scripts/check-layers \
	scripts/check-style \
	scripts/commit \
	scripts/commit-id \
	scripts/deps \
	scripts/fuzz \
	scripts/generate-docs \
	scripts/layers \
	scripts/lint \
	scripts/lint-exempt \
	scripts/lint-select \
	scripts/newer-redis \
	scripts/package \
	scripts/redis-tcl \
	scripts/redis-tcl-audit \
	scripts/run \
	scripts/run-cluster \
	scripts/simulate \
	scripts/style-exceptions \
	scripts/test \
	scripts/test-fresh \
	scripts/test-long \
	scripts/test-redis-tcl \
	scripts/test-systemd \
	scripts/train

dist-hook: dist-commit
.PHONY: dist-commit
dist-commit:
	if id=$$($(top_srcdir)/scripts/commit-id); then \
		rm -f "$(distdir)/scripts/commit" && echo "$$id" >"$(distdir)/scripts/commit"; fi
