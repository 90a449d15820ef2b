# Each listed target is a suite in scripts/long-runs/suites.ts.

##@ Long runs: decisions and the lease protocol

.PHONY: fuzz
fuzz: build $(if $(ONLY),,etcd kube-programs) ## run the random tests with a new seed, and fuzz the parsers and the request path for ten minutes per file; options: MINUTES=1, SEED=7, ONLY='core/ mcp'
	@$(NODE) test/fuzz/main.ts

.PHONY: verify
verify: node_modules/.installed ## model-check the protocol between sidecars and owners, with and without faults
	$(NODE) scripts/verify.ts

.PHONY: sim
sim: build ## simulate how sidecars share limits, and print the results; SEEDS=3 sets the number of runs
	@tables=$$($(NODE) test/core/lease/main.ts list) && echo "$$tables" | xargs -n 1 -P 0 $(NODE) test/core/lease/main.ts

.PHONY: sim-budgets
sim-budgets: build ## simulate how accurately a budget is enforced when many streams share it; SEEDS=200 sets the number of runs
	@$(NODE) test/core/budgets/main.ts

.PHONY: sim-adaptive
sim-adaptive: build ## simulate adaptive limits against degraded targets, and check the manual's figures; SEEDS=3 sets the number of runs
	@$(NODE) test/core/adaptive/main.ts

.PHONY: sim-service
sim-service: build ## simulate 500 days of a service with 10,000 users, and check that it meets no bound; DAYS=120 sets the length
	DAYS=$(or $(DAYS),500) vitest run --reporter verbose test/operator/service

##@ Long runs: real processes and agents

.PHONY: storms
storms: build .venv/.installed ## abort 10,000 calls in each protocol, and check for leaks
	tests=$$($(NODE) test/storms/main.ts) && ABORTS=10000 vitest run $$tests

# Each file starts a whole cluster under load, so they run one at a time.
.PHONY: faults
faults: build etcd ## stall, kill and partition real sidecars, replicas and etcd members, and check every limit; needs root
	VITEST_MAX_WORKERS=1 vitest run --project faults

.PHONY: soak
soak: build ## check a sidecar for leaks and miscounts over a million calls with aborts and errors; CALLS=5000000 is a day's traffic; needs Linux
	@$(NODE) bench/soak/main.ts

# CLIENT='Codex' runs only that client. TABLE=limits, tools, starter, capture, pods, notes, differences or terminal runs only that
# table. TABLE=terminal LATEST=1 uses the newest published agents instead of the pinned ones, and saves no results.
ifneq ($(TABLE),terminal)
CLIENTS_NEED := client-scripts $(addprefix .cache/,clients/go-agent clients/java/Agent.class toolchains/.installed)
else
CLIENTS_NEED := $(if $(LATEST),latest-clients,.cache/clients/.installed)
endif

.PHONY: client-scripts
client-scripts: .cache/clients/.installed
	rm -rf .cache/clients/agents && cp -r test/real-agents/agents .cache/clients

.PHONY: latest-clients
latest-clients: node_modules/.installed
	$(NODE) test/real-agents/terminal/latest/main.ts

.PHONY: clients
clients: build $(CLIENTS_NEED) ## run real agents (Claude Code, Codex, OpenClaw, ...) alone and under limits and tool rules, on loopback only; 6 GB, needs Linux, tmux, Go 1.27, Java 25 and Maven 3.10; TABLE=terminal LATEST=1 tries the newest agents
	$(if $(LATEST),$(if $(filter terminal,$(TABLE)),,$(error LATEST requires TABLE=terminal)))
	$(NODE) test/cli/capture/namespace.ts $(NODE) test/real-agents/main.ts
	$(NODE) scripts/generate-reference.ts

.PHONY: openclaw-service
openclaw-service: build .cache/clients/.installed ## run the recipe for OpenClaw as a service, with its real gateway and systemd, on loopback only; needs root on Debian
	@scripts/system-packages system
	$(NODE) test/real-agents/service/main.ts

.PHONY: repeats
repeats: node_modules/.installed .cache/clients/.installed ## measure how much of real agents' requests the sidecar skips rescanning, and check cache-miss alerts, on loopback only; needs Linux
	$(NODE) test/cli/capture/namespace.ts $(NODE) test/real-agents/repeats/main.ts

.PHONY: upgrade-test
upgrade-test: build etcd .cache/released/$(RELEASED)/.built ## upgrade from the last release under load, and check that no limit is exceeded
	@$(NODE) test/upgrade/main.ts .cache/released/$(RELEASED)

.PHONY: otel-test
otel-test: build ## test traces and metrics against the OpenTelemetry Collector; the first run builds it with Go, which takes a few minutes
	program=$$(scripts/otelcol) && OTELCOL_BIN=$$program vitest run test/sidecar/observe/otlp

.PHONY: identity-test
identity-test: build $(KEYCLOAK)/.installed ## test sign-in, groups and a key rotation under load against Keycloak; needs Java 25 and Maven 3.10
	KEYCLOAK_HOME=$(CURDIR)/$(KEYCLOAK) vitest run --project identity

##@ Long runs: clusters

.PHONY: e2e
e2e: build etcd testbed .cache/service/.installed .cache/agent-sandbox/.installed ## run all cluster tests, including the slow ones: keys, GitOps, platforms, removal, the doctor, the service; KUBE=v1.32.3 selects the version, and ONLY=doctor the files
	vitest run --config e2e/vitest.config.ts $(ONLY)

.PHONY: e2e-faults
e2e-faults: build etcd testbed .cache/released/$(RELEASED)/.built ## inject faults into a cluster under load, and upgrade, restore and reinstall it (slow); ONLY=upgrade runs only that file
	FLYBALL_FAULTS=1 FLYBALL_RELEASED=$(CURDIR)/.cache/released/$(RELEASED) vitest run --config e2e/vitest.config.ts $(or $(ONLY),e2e/faults)

# The registry listens only inside the test cluster's network.
.PHONY: release-test
release-test: build etcd testbed .cache/krew/krew ## build a release, push it to a registry in a test cluster's network, and install from there; also test the Dockerfile
	@scripts/system-packages release
	vitest run --project dockerfile
	@$(NODE) scripts/build-release.ts 127.0.0.1:5000/platform
	FLYBALL_RELEASE=1 vitest run --config e2e/vitest.config.ts e2e/release/
