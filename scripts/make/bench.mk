##@ Benchmarks

# Some peers run as compiled code, as flyball does.
.PHONY: build-bench
build-bench: build
	tsc -b bench

# If the system has no nginx, Debian's package is unpacked here, which needs no root.
.PHONY: .cache/nginx/.installed
.cache/nginx/.installed:
	@scripts/cached $(@D) 'cd "$$folder"; apt-get download -qq nginx; dpkg-deb --extract nginx_*.deb .'

BENCH_PEERS = .cache/proof/envoy/.installed $(if $(shell PATH="$$PATH:/usr/sbin" command -v nginx),,.cache/nginx/.installed)
BENCH_PEERS += $(if $(filter turn,$(or $(ONLY),turn)),$(patsubst %,.cache/proof/%/.installed,$(filter-out $(SKIP),litellm agent-router)))

# A peer that fails to install is reported as skipped.
.PHONY: bench
bench: build-bench ## measure against Envoy, nginx, Node, LiteLLM and Agent Router, and write bench/results.md; ONLY=turn selects one benchmark, WRITE=0 only prints
	-@$(MAKE) --no-print-directory --silent --keep-going $(BENCH_PEERS)
	@$(NODE) bench/main.ts $(ONLY) $(if $(filter 0,$(WRITE)),,--write)

.PHONY: bench-compare
bench-compare: build-bench ## benchmark this tree and BASE=COMMIT alternately, five times; ONLY='proxy streams' selects benchmarks
	@$(NODE) bench/compare.ts '$(BASE)' $(or $(RUNS),5) $(ONLY)

.PHONY: bench-control
bench-control: build-bench etcd ## benchmark the control plane, with up to 2,000 sidecars
	$(NODE) bench/main.ts control

.PHONY: bench-churn
bench-churn: build etcd ## check the books, etcd and memory while sidecars come and go; SIDECARS=10000 CHURN=20 MINUTES=30 CALL_EVERY=60, optionally BUDGET=DOLLARS
	$(NODE) bench/churn.ts --sidecars $(or $(SIDECARS),10000) --churn $(or $(CHURN),20) --minutes $(or $(MINUTES),30) \
	  --call-every $(or $(CALL_EVERY),60) $(if $(BUDGET),--budget $(BUDGET))

.PHONY: bench-pod-bytes
bench-pod-bytes: build etcd ## compare the bytes that a pod's life writes to etcd in two fleets; SIDECARS='1000 10000'
	$(NODE) bench/pod-bytes.ts $(SIDECARS)

.PHONY: bench-gateway-crowd
bench-gateway-crowd: build etcd ## start many callers at once through two gateway replicas, and kill one; CALLERS=1000
	$(NODE) bench/gateway-crowd.ts $(CALLERS)

.PHONY: bench-saved-budgets
bench-saved-budgets: build ## check the CPU time, syncs and start time with a saved budget for each of many users; USERS=50000; needs strace
	$(NODE) bench/saved-budgets.ts $(USERS)

.PHONY: bench-fence
bench-fence: build ## check the CPU time and memory that a fence adds to a turn, and measure its relay
	$(NODE) bench/fence.ts

.PHONY: bench-runaways
bench-runaways: build-bench ## measure the calls and dollars that each kind of runaway wastes, and the overhead of detection
	$(NODE) bench/main.ts runaways

.PHONY: bench-cluster
bench-cluster: build-bench etcd testbed ## measure the overhead on a Kubernetes cluster
	$(NODE) bench/main.ts cluster

# Each `.installed` file lists the installed versions, for the results table.
.PHONY: $(patsubst %,.cache/proof/%/.installed,litellm envoy agent-router ratelimit)

.cache/proof/litellm/.installed: bench/proof/litellm/requirements.txt
	@scripts/cached $(@D) '$(VENV_PYTHON) -m venv "$$folder"; \
	  "$$folder/bin/pip" $(PIP_INSTALL) --no-deps --requirement $<; cp $< "$$folder/.installed"' $<

.cache/proof/envoy/.installed: bench/proof/envoy/requirements.txt
.cache/proof/agent-router/.installed: bench/peers/agent-router.txt
.cache/proof/envoy/.installed .cache/proof/agent-router/.installed:
	@scripts/cached $(@D) '$(VENV_PYTHON) -m venv "$$folder/venv"; \
	  "$$folder/venv/bin/pip" $(PIP_INSTALL) --no-deps --target "$$folder" --requirement $<; cp $< "$$folder/.installed"' $<

RATELIMIT := v1.4.1-0.20260122083618-3fb702589d36

.PHONY: .cache/proof/ratelimit/service_cmd
.cache/proof/ratelimit/service_cmd:
	@$(call go-install,github.com/envoyproxy/ratelimit/src/service_cmd@$(RATELIMIT))

.cache/proof/ratelimit/.installed: .cache/proof/ratelimit/service_cmd
	@echo ratelimit==$(RATELIMIT) >$@

PROOF_WANTS = $(findstring $(1),$(or $(ONLY),$(1)))
PROOF_PEERS = $(patsubst %,.cache/proof/%/.installed,$(call PROOF_WANTS,litellm) $(if $(call PROOF_WANTS,envoy),envoy ratelimit))

# A peer that fails to install is reported as not run.
.PHONY: proof
proof: build etcd ## compare how Flyball, LiteLLM and Envoy enforce one budget under faults; ONLY='flyball envoy' selects a subset; 1 GB, needs Linux
	-@$(MAKE) --no-print-directory --silent --keep-going install $(PROOF_PEERS)
	@unshare --map-root-user --net sh -c 'ip link set lo up && exec $(NODE) bench/proof/main.ts'
