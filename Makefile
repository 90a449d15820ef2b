# The everyday targets, which `make` lists. The others are in scripts/make/, and `make help-all` lists them.
.DEFAULT_GOAL := help
# With plain /bin/sh, make starts simple commands itself, and the make of macOS then ignores the PATH below.
SHELL := /usr/bin/env /bin/sh

# The project installs its own Node; the system Node is only used to run npm.
NODE := node_modules/node/bin/node
export PATH := $(CURDIR)/node_modules/.bin:$(PATH)

# programs.mk comes first: later prerequisites use its variables.
include $(addprefix scripts/make/,$(addsuffix .mk,programs tiers demos long-runs bench release))

# A target is listed if its line has `## text`. `##@ text` begins a group.
LIST_TARGETS = awk 'BEGIN {FS = ":.*\#\# "} /^\#\#@ / {printf "\n%s\n", substr($$0, 5)} \
  /^[a-z0-9-]+:.*\#\# / {printf "  make %-14s %s\n", $$1, $$2}'

.PHONY: help
help:
	@$(LIST_TARGETS) Makefile

# Installs dependencies unless the lock file is unchanged since the last install. An old system Node only causes
# warnings.
node_modules/.installed: package.json scripts/bundled/package.json package-lock.json .npmrc
	npm ci --loglevel=error
	@touch $@

##@ Try it

.PHONY: build
build: node_modules/.installed ## install the packages and build bin/flyball
	@$(NODE) scripts/build.ts

.PHONY: demo-kubernetes
demo-kubernetes: node_modules/.installed ## create a cluster in which three pods share one limit; KEEP=1 leaves it running
	@$(NODE) e2e/demo/main.ts

# These variables count only on the command line, so that an exported REGISTRY pushes nothing.
given = '$(if $(filter command line,$(origin $(1))),$($(1)))'

.PHONY: image
image: node_modules/.installed ## build the images; LOAD=kind or LOAD=minikube loads them, and REGISTRY=HOST/PATH pushes them
	@$(NODE) scripts/build-image.ts $(call given,REGISTRY) $(call given,LOAD) $(call given,ARCH)

.PHONY: demo
demo: build ## run three agents on a mock provider, with and without limits
	@$(NODE) examples/demo/main.ts

##@ Change it

.PHONY: test
test: build ## run the fast tests, which need only Node
	vitest run --project 'fast*'
	$(if $(E2E),$(MAKE) --no-print-directory e2e)

# The file names of the selected tests determine their prerequisites. Like vitest, ONLY matches any part of a path.
SELECTED := $(if $(ONLY),$(shell find test -name '*.test.ts' | grep -F $(addprefix -e ,$(ONLY:./%=%))),any.command.test.ts)
UNIT_NEEDS := node_modules/.installed \
  $(if $(filter %.command.test.ts %.slow.test.ts %.system.test.ts test/real-model/%,$(SELECTED)),build) \
  $(if $(filter %.system.test.ts,$(SELECTED)),$(SYSTEM_PROGRAMS)) \
  $(if $(filter test/real-model/%,$(SELECTED)),model-servers)

.PHONY: unit
unit: $(UNIT_NEEDS) ## run selected tests in test/: ONLY=test/core/bucket by path, TEST='some words' by name
	vitest run $(or $(ONLY),--project 'fast*') $(if $(TEST),-t '$(TEST)')

.PHONY: check
check: check-types check-lint check-dead-code ## check types, lint, protobuf contracts, dead code and generated files

.PHONY: format
format: node_modules/.installed ## format the sources, and apply safe lint fixes
	biome check --write --colors=off .

.PHONY: generate
generate: node_modules/.installed ## regenerate protobuf code, CRDs, chart values and reference pages
	buf generate
	for script in scripts/generate-*.ts; do $(NODE) $$script || exit 1; done

# The tiers run one after another, because more parallelism is slower on two cores.
.PHONY: test-all
test-all: build ## run the checks and every tier; PART=core, sidecar, cli or operator runs only those slower tests; needs root on Debian
	@$(MAKE) --no-print-directory --keep-going --assume-old=build $(if $(PART),,test check) test-slower $(if $(PART),,test-cluster)

##@ More

.PHONY: clean
clean: ## remove build output and installed packages
	rm -rf dist clients/typescript/dist node_modules .venv

.PHONY: help-all
help-all: ## list the other targets by group: demos, test tiers, long runs, benchmarks, release
	@$(LIST_TARGETS) $(filter-out Makefile,$(MAKEFILE_LIST))
