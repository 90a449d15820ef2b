# Installs the programs that tests need. scripts/cached keeps each one in the user's cache, and links it into .cache/ or
# .venv. The targets are phony because that script decides by version, and takes milliseconds if nothing is missing.

# $(call go-install,PACKAGE@VERSION) builds a Go program as the target.
go-install = scripts/cached $(@D) 'command -v go >/dev/null || \
  { echo "Go is needed to build $(@F), on Debian: apt-get install golang-go"; exit 1; }; GOBIN=$$folder go install $(1)'

# A virtual environment works only with the Python that created it, so the commands name that program.
VENV_PYTHON = $(or $(shell python3 -c 'import ensurepip, os, sys, venv; print(os.path.realpath(sys.executable))'),\
  $(error Python 3 with venv is needed, on Debian: apt-get install python3-venv))
PIP_INSTALL := install --quiet --disable-pip-version-check

# This version of kind takes precedence in PATH over the user's, which may be too old to enforce NetworkPolicies.
export PATH := $(CURDIR)/.cache/kind-bin:$(PATH)

# Prerequisites of the `system` test tier, other than system packages.
SYSTEM_PROGRAMS := etcd kube-programs cosign docker-engine .cache/actionlint/actionlint .cache/kind-bin/kind .venv/.installed .cache/proof/envoy/.installed \
  .cache/service/.installed .cache/toolchains/.installed .cache/ci-clients/.installed .cache/npm/.installed

.PHONY: system-programs
system-programs:
	@scripts/system-packages system
	@$(MAKE) --no-print-directory $(SYSTEM_PROGRAMS)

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
	@scripts/cached .cache/docker 'scripts/docker-engine "$$folder"' scripts/docker-engine

.PHONY: .cache/kind-bin/kind
.cache/kind-bin/kind:
	@$(call go-install,sigs.k8s.io/kind/cmd/kind@v0.33.0)

# Prerequisites for starting a test cluster.
.PHONY: testbed
testbed: $(if $(FLYBALL_KIND),.cache/kind-bin/kind,kube-programs docker-engine)
	@$(if $(FLYBALL_KIND),true,scripts/system-packages e2e)

.PHONY: model-servers
model-servers: node_modules/.installed
	@scripts/cached .cache/real-model '$(NODE) test/real-model/main.ts' \
	  $(addprefix test/real-model/,main.ts servers.ts) $(addprefix examples/real-model/,conda.ts models.ts ollama.ts)

.PHONY: .cache/actionlint/actionlint
.cache/actionlint/actionlint:
	@$(call go-install,github.com/rhysd/actionlint/cmd/actionlint@v1.7.12)

# The installation is tested with each major version of npm that the manual supports.
NPM_VERSIONS := 10.9.11 11.21.3 12.2.3

.PHONY: .cache/npm/.installed
.cache/npm/.installed:
	@scripts/cached $(@D) 'for version in $(NPM_VERSIONS); do \
	  npm install --prefix "$$folder/$${version%%.*}" --prefer-offline --no-audit --loglevel=error npm@$$version; done'

KEYCLOAK_VERSION := 26.7.3
KEYCLOAK := .cache/keycloak

.PHONY: $(KEYCLOAK)/.installed
$(KEYCLOAK)/.installed:
	@scripts/cached $(@D) 'command -v mvn >/dev/null || \
	    { echo "Maven is needed to download Keycloak, on Debian: apt-get install maven"; exit 1; }; \
	  mvn --quiet --batch-mode --strict-checksums dependency:copy -DoutputDirectory="$$folder" \
	    -Dartifact=org.keycloak:keycloak-quarkus-dist:$(KEYCLOAK_VERSION):tar.gz; \
	  cd "$$folder"; tar -xzf *.tar.gz --strip-components=1; rm *.tar.gz'

# The controller of agent-sandbox, and its manifests.
AGENT_SANDBOX := sigs.k8s.io/agent-sandbox
AGENT_SANDBOX_VERSION := v1.0.13

.PHONY: .cache/agent-sandbox/.installed
.cache/agent-sandbox/.installed:
	@scripts/cached $(@D) 'export GOBIN="$$folder/bin" CGO_ENABLED=0; \
	  go install -trimpath $(AGENT_SANDBOX)/cmd/agent-sandbox-controller@$(AGENT_SANDBOX_VERSION); \
	  cp -R "$$(go env GOMODCACHE)/$(AGENT_SANDBOX)@$(AGENT_SANDBOX_VERSION)/k8s" "$$folder"; chmod -R u+w "$$folder"'

.PHONY: .cache/krew/krew
.cache/krew/krew:
	@$(call go-install,sigs.k8s.io/krew/cmd/krew@v0.4.3)

# The Python SDKs for the SDK test matrix.
.PHONY: .venv/.installed
.venv/.installed:
	@scripts/cached $(@D) '$(VENV_PYTHON) -m venv "$$folder"; \
	  "$$folder/bin/pip" $(PIP_INSTALL) --requirement test/sdk/requirements.txt' test/sdk/requirements.txt

# The frameworks of the support service, and its store.
.PHONY: .cache/service/.installed
.cache/service/.installed:
	@scripts/cached $(@D) '$(VENV_PYTHON) -m venv "$$folder"; \
	  "$$folder/bin/pip" $(PIP_INSTALL) --requirement test/service/requirements.txt; \
	  scripts/conda-forge "$$folder/valkey" valkey-server=9.1.0' test/service/requirements.txt examples/service/requirements.txt

AGENTS := test/real-agents

# The clients' packages, which Flyball itself does not need. Biome and knip skip folders that begin with a dot.
# `npm ci` rejects a lock file that lacks a package for another platform. `install` still uses the locked versions.
# aider needs Python 3.12 or older, and Hermes Agent 3.13 or older.
.PHONY: .cache/clients/.installed
.cache/clients/.installed:
	@scripts/cached $(@D) 'cp $(AGENTS)/package.json $(AGENTS)/package-lock.json .npmrc "$$folder"; \
	  (cd "$$folder" && npm install --ignore-scripts --loglevel=error); \
	  $(VENV_PYTHON) -m venv "$$folder/.venv"; \
	  "$$folder/.venv/bin/pip" $(PIP_INSTALL) --requirement $(AGENTS)/requirements.txt --constraint $(AGENTS)/constraints.txt; \
	  scripts/conda-forge "$$folder/.python" python=3.12; \
	  for name in aider hermes; do "$$folder/.python/bin/python" -m venv "$$folder/.$$name"; done; \
	  $(VENV_PYTHON) -m venv "$$folder/.litellm"; \
	  for name in aider hermes litellm; do \
	    "$$folder/.$$name/bin/pip" $(PIP_INSTALL) --requirement $(AGENTS)/capture/$$name.txt; done' \
	  $(addprefix $(AGENTS)/,package-lock.json requirements.txt constraints.txt) $(sort $(wildcard $(AGENTS)/capture/*.txt))

# Only Claude Code and Codex, for the `system` tier: 700 MB. npm drops the other packages from its copy of the lock file.
.PHONY: .cache/ci-clients/.installed
.cache/ci-clients/.installed:
	@scripts/cached $(@D) 'cp $(AGENTS)/package-lock.json .npmrc "$$folder"; \
	  wanted=$$(grep -E "\"@(anthropic-ai/claude-code|openai/codex)\"" $(AGENTS)/package.json | tr -d "\n"); \
	  cd "$$folder"; echo "{\"dependencies\": {$${wanted%,}}}" >package.json; \
	  npm install --ignore-scripts --prefer-offline --loglevel=error' $(AGENTS)/package-lock.json

.cache/clients/go-agent: $(wildcard $(AGENTS)/agents/go/*) | .cache/clients/.installed
	go build -C $(<D) -buildvcs=false -o $(CURDIR)/$@ .

.cache/clients/java/Agent.class: $(AGENTS)/agents/java/Agent.java $(AGENTS)/agents/java/pom.xml | .cache/clients/.installed
	mvn --quiet --batch-mode --file $(<D) dependency:copy-dependencies -DoutputDirectory=$(CURDIR)/$(@D)
	javac -parameters -cp '$(@D)/*' -d $(@D) $<

# The toolchains of the differential test. pipx installs an agent, because the test covers the launcher script that pipx
# generates.
.PHONY: .cache/toolchains/.installed
.cache/toolchains/.installed: .venv/.installed
	@scripts/cached $(@D) 'pip=$$PWD/.venv/bin/pip; cp -r $(AGENTS)/toolchains/. .npmrc "$$folder"; cd "$$folder"; \
	  npm install --ignore-scripts --prefer-offline --loglevel=error; \
	  $(VENV_PYTHON) -m venv --without-pip .venv; \
	  "$$pip" --python .venv $(PIP_INSTALL) --no-compile --no-deps --requirement requirements.txt; \
	  PIPX_HOME=pipx PIPX_BIN_DIR=pipx/bin PIPX_MAN_DIR=pipx/man .venv/bin/pipx install --quiet --force ./agent' \
	  $(sort $(wildcard $(AGENTS)/toolchains/*.* $(AGENTS)/toolchains/agent/*.*))

# The commit of the last release, from which tests upgrade. It is built from the git history, with the packages of its own
# lock file.
RELEASED := 8c7e242e

.PHONY: .cache/released/$(RELEASED)/.built
.cache/released/$(RELEASED)/.built:
	@commit=$$(git rev-parse --quiet --verify '$(RELEASED)^{commit}') || \
	  { echo "commit $(RELEASED) not found in this clone: run git fetch --unshallow"; exit 1; }; \
	scripts/cached $(@D) "git archive $$commit"' | tar -x -C "$$folder"; make -C "$$folder" build'

# Prints the path of that release's program. Tests run this through test/upgrade/release.ts.
.PHONY: released-program
released-program: .cache/released/$(RELEASED)/.built
	@echo '$(CURDIR)/$(<D)/bin/flyball'
