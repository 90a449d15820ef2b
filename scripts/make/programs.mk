# Installs the programs that tests need, into .cache/ and .venv/ or the user's cache.

# This version of kind takes precedence in PATH over the user's, which may be too old to enforce NetworkPolicies.
KIND_VERSION := v0.33.0
KIND_BIN := .cache/kind-$(KIND_VERSION)/kind
export PATH := $(CURDIR)/$(dir $(KIND_BIN)):$(PATH)

# Prerequisites of the `system` test tier, other than system packages.
SYSTEM_PROGRAMS := etcd kube-programs cosign docker-engine .cache/actionlint/actionlint $(KIND_BIN) .venv/.installed .cache/proof/envoy/.installed \
  .cache/toolchains/.installed .cache/ci-clients/.installed .cache/npm/.installed

# Installs everything that the `system` and `cluster` tiers need. It does not need Node, so CI runs it in parallel with
# `make test`.
.PHONY: test-programs
test-programs: testbed
	@scripts/system-packages system
	@$(MAKE) --no-print-directory --silent $(SYSTEM_PROGRAMS)

# The control plane is tested on a real etcd. If none is found, it is built once, which takes minutes.
.PHONY: etcd
etcd:
	@scripts/etcd >/dev/null

.PHONY: kube-programs
kube-programs:
	@scripts/kube-programs >/dev/null

.PHONY: cosign
cosign:
	@scripts/cosign >/dev/null

.PHONY: docker-engine
docker-engine:
	@scripts/docker-engine

$(KIND_BIN):
	@command -v go >/dev/null || { echo "Go is needed to build kind, on Debian: apt-get install golang-go"; exit 1; }
	GOBIN=$(CURDIR)/$(@D) go install sigs.k8s.io/kind/cmd/kind@$(KIND_VERSION)

# Prerequisites for starting a test cluster.
.PHONY: testbed
testbed: $(if $(FLYBALL_KIND),$(KIND_BIN),kube-programs docker-engine)
	@$(if $(FLYBALL_KIND),true,scripts/system-packages e2e)

.PHONY: model-servers
model-servers: node_modules/.installed
	@$(NODE) test/real-model/main.ts

ACTIONLINT := v1.7.12

.cache/actionlint/actionlint:
	@command -v go >/dev/null || { echo "Go is needed to build actionlint, on Debian: apt-get install golang-go"; exit 1; }
	GOBIN=$(CURDIR)/$(@D) go install github.com/rhysd/actionlint/cmd/actionlint@$(ACTIONLINT)

# The installation is tested with each major version of npm that the manual supports.
NPM_VERSIONS := 10.9.11 11.21.3 12.2.3

.cache/npm/.installed: scripts/make/programs.mk
	for version in $(NPM_VERSIONS); do \
	  npm install --prefix $(@D)/$${version%%.*} --prefer-offline --no-audit --loglevel=error npm@$$version || exit 1; done
	@touch $@

KEYCLOAK_VERSION := 26.7.3
KEYCLOAK := .cache/keycloak-$(KEYCLOAK_VERSION)

$(KEYCLOAK)/.installed:
	@command -v mvn >/dev/null || { echo "Maven is needed to download Keycloak, on Debian: apt-get install maven"; exit 1; }
	mvn --quiet --batch-mode --strict-checksums dependency:copy -DoutputDirectory=$(CURDIR)/$(@D) \
	  -Dartifact=org.keycloak:keycloak-quarkus-dist:$(KEYCLOAK_VERSION):tar.gz
	tar -xzf $(@D)/*.tar.gz -C $(@D) --strip-components=1 && rm $(@D)/*.tar.gz
	@touch $@

KREW := v0.4.3

.cache/krew/krew:
	GOBIN=$(CURDIR)/$(@D) go install sigs.k8s.io/krew/cmd/krew@$(KREW)

# The Python SDKs for the SDK test matrix.
.venv/.installed: test/sdk/requirements.txt
	@python3 -c 'import ensurepip, venv' || { echo "Python 3 with venv is needed for the SDK matrix, on Debian: apt-get install python3-venv"; exit 1; }
	python3 -m venv .venv
	.venv/bin/pip install --quiet --disable-pip-version-check --requirement test/sdk/requirements.txt
	@touch $@

# The clients' packages, which Flyball itself does not need. Biome and knip skip folders that begin with a dot.
# `npm ci` rejects a lock file that lacks a package for another platform. `install` still uses the locked versions.
.cache/clients/.installed: test/real-agents/package-lock.json test/real-agents/requirements.txt test/real-agents/constraints.txt $(wildcard test/real-agents/capture/*.txt)
	mkdir -p .cache/clients
	cp test/real-agents/package.json test/real-agents/package-lock.json .npmrc .cache/clients
	cd .cache/clients && npm install --ignore-scripts --loglevel=error
	python3 -m venv .cache/clients/.venv
	.cache/clients/.venv/bin/pip install --quiet --disable-pip-version-check --requirement test/real-agents/requirements.txt --constraint test/real-agents/constraints.txt
	for name in aider hermes litellm; do python3 -m venv .cache/clients/.$$name && \
	  .cache/clients/.$$name/bin/pip install --quiet --disable-pip-version-check --requirement test/real-agents/capture/$$name.txt || exit 1; done
	@touch $@

# Only Claude Code and Codex, for the `system` tier: 700 MB. npm drops the other packages from its copy of the lock file.
.cache/ci-clients/.installed: test/real-agents/package-lock.json
	mkdir -p $(@D)
	cp test/real-agents/package-lock.json .npmrc $(@D)
	echo "{\"dependencies\": {$$(grep -E '"@(anthropic-ai/claude-code|openai/codex)"' test/real-agents/package.json | tr -d '\n' | sed 's/,$$//')}}" >$(@D)/package.json
	cd $(@D) && npm install --ignore-scripts --prefer-offline --loglevel=error
	@touch $@

.cache/clients/go-agent: $(wildcard test/real-agents/agents/go/*)
	go build -C $(<D) -buildvcs=false -o $(CURDIR)/$@ .

.cache/clients/java/Agent.class: test/real-agents/agents/java/Agent.java test/real-agents/agents/java/pom.xml
	mvn --quiet --batch-mode --file $(<D) dependency:copy-dependencies -DoutputDirectory=$(CURDIR)/$(@D)
	javac -parameters -cp '$(@D)/*' -d $(@D) $<

# The toolchains of the differential test. pipx installs an agent, because the test covers the launcher script that pipx
# generates.
.cache/toolchains/.installed: $(wildcard test/real-agents/toolchains/*.* test/real-agents/toolchains/agent/*) | .venv/.installed
	mkdir -p $(@D)
	cp -r test/real-agents/toolchains/. .npmrc $(@D)
	cd $(@D) && npm install --ignore-scripts --prefer-offline --loglevel=error
	python3 -m venv --without-pip $(@D)/.venv
	$(CURDIR)/.venv/bin/pip --python $(@D)/.venv install --quiet --disable-pip-version-check --no-compile --no-deps --requirement $(@D)/requirements.txt
	cd $(@D) && PIPX_HOME=pipx PIPX_BIN_DIR=pipx/bin PIPX_MAN_DIR=pipx/man .venv/bin/pipx install --quiet --force ./agent
	@touch $@

# The release to upgrade from: a version in the table of docs/reference/compatibility.md, or a commit. It is built from
# the git history, with the packages of its own lock file.
RELEASED ?= 0.5
RELEASED_COMMIT := $(or $(shell sed -n 's/^| $(RELEASED) | `\([0-9a-f]*\)` |.*/\1/p' docs/reference/compatibility.md),$(RELEASED))

.cache/released/%/.built:
	@git cat-file -e '$*^{commit}' || { echo "commit $* not found in this clone: run git fetch --unshallow"; exit 1; }
	rm -rf $(@D) && mkdir -p $(@D)
	git archive $* | tar -x -C $(@D)
	$(MAKE) -C $(@D) build
	@touch $@
