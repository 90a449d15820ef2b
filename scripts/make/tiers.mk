##@ Test tiers, and parts of other targets

.PHONY: test-slow
test-slow: build ## run the slow tests that need only Node: simulations, storms, large inputs
	vitest run --project 'slow*'

.PHONY: test-system
test-system: build system-programs ## run the tests that need other programs: etcd, an API server, Python's SDKs, Chromium and more
	vitest run --project system

.PHONY: test-model
test-model: build model-servers ## run the tests on a real Ollama and llama-server
	vitest run --project model

# One run for the three tiers, so that only its end leaves a core idle.
SLOWER := vitest run --project 'slow*' --project system --project model

.PHONY: test-selected
test-selected: build system-programs model-servers ## run the slow, system and model tests that test/ci-selection.ts lists, with a sample of each large matrix
	@files=$$($(NODE) test/ci-selection.ts) && SAMPLE=1 $(SLOWER) $$files

.PHONY: test-slower
test-slower: build system-programs model-servers
	@$(if $(PART),paths=$$($(NODE) scripts/long-runs/parts.ts '$(PART)'),paths=) && $(SLOWER) $$paths

# These need root on Debian, Go and micromamba: see CONTRIBUTING.md#clusters.
.PHONY: test-cluster
test-cluster: build etcd testbed ## run the demo and one test of each feature on real Kubernetes clusters, one at a time; ONLY=demo selects files
	vitest run --config e2e/vitest.config.ts --exclude '**/*.slow.test.ts' --maxWorkers=1 $(ONLY)

.PHONY: stress
stress: build ## repeat the test files changed since BASE=main, or ONLY=PATH, TIMES=20 times beside two busy processes
	@$(NODE) scripts/stress.ts '$(or $(TIMES),20)' '$(or $(BASE),main)' $(ONLY)

# Mutates core/ by default: it makes the decisions, and its tests start no processes. FILES selects other files. The
# tests are those of the same folder, or TESTS.
FILES ?= $(shell git diff --name-only --diff-filter=d $$(git merge-base main HEAD) -- core)
TESTS ?= $(sort $(foreach file,$(FILES),test/$(dir $(file))*.test.ts))
LISTED = $$(echo '$(strip $(1))' | tr ' ' ,)

.PHONY: mutate
mutate: build ## run mutation tests on the code in core/ that differs from main
	$(if $(FILES),stryker run --mutate "$(call LISTED,$(FILES))" --testFiles "$(call LISTED,$(TESTS))",@echo 'no changes in core/ relative to main')

.PHONY: install
install: node_modules/.installed ## only install the packages, into this folder

# The parts of `make check`, which CI runs in parallel.
.PHONY: check-types check-lint check-dead-code
check-types: build generated
	tsc -b --checkers 1
check-lint: build generated
	biome ci --colors=off .
	buf lint
check-dead-code: build generated
	knip

.PHONY: test-programs
test-programs: testbed system-programs model-servers ## only install the programs of the system, model and cluster tiers

.PHONY: generated
generated: node_modules/.installed ## fail if `make generate` changes a file
	@MAKEFLAGS= $(NODE) scripts/unchanged.ts $(MAKE) --no-print-directory generate
