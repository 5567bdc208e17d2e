# scripts: what developers and users run.
EXTRA_DIST += \
	scripts/autogen.sh \
	scripts/bench \
	scripts/build \
	scripts/check-calls \
	scripts/check-layers \
	scripts/check-style \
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
	scripts/run \
	scripts/run-cluster \
	scripts/style-exceptions \
	scripts/test \
	scripts/test-fresh \
	scripts/test-long \
	scripts/test-systemd
