##@ Release

# Prices change: update the list before a release. Needs Python with pip.
.PHONY: prices
prices: node_modules/.installed .cache/clients/.installed ## update the built-in price list from published price lists
	python3 -B scripts/catalogs/renew_prices.py core/prices/data .cache/clients
	python3 -B scripts/catalogs/renew_usage_fields.py core/prices/data/sources.json test/sidecar/protocol/usage-fields/litellm-fields.json
	$(MAKE) providers
	vitest run test/sidecar/protocol/usage-fields

# Prints each host and API key variable that changed. Review them: the table determines which hosts' TLS connections are
# intercepted.
.PHONY: providers
providers: node_modules/.installed .cache/clients/.installed ## update the provider table and its prices from public catalogs
	python3 -B scripts/catalogs/renew_providers.py .cache/clients
	python3 -B scripts/catalogs/renew_key_variables.py
	vitest run test/core/providers test/core/prices

.PHONY: recording
recording: build .cache/ci-clients/.installed ## record the README's first command with the real Claude Code, on loopback only; needs Linux and tmux
	$(NODE) test/cli/capture/namespace.ts $(NODE) test/real-agents/terminal/recording/main.ts

.PHONY: plugin
plugin: node_modules/.installed ## build `kubectl flyball` as one file, kubectl-flyball, for this platform; it runs without Node
	@$(NODE) scripts/build-plugin.ts

.PHONY: long-runs
long-runs: node_modules/.installed ## run the long suites that a release candidate still needs, and commit each result; SUITE=soak repeats one
	@scripts/system-packages system
	@$(NODE) scripts/long-runs/main.ts run '$(SUITE)'

.PHONY: release
release: build ## build all files of a release in dist/release, for REGISTRY=HOST/PATH; DOWNLOAD_URL is where they will be served; needs Debian and Go
	@$(NODE) scripts/check-node.ts
	@$(NODE) scripts/long-runs/main.ts check
	@$(NODE) scripts/build-release.ts '$(REGISTRY)' '$(DOWNLOAD_URL)'

.PHONY: publish
publish: ## push the images and the chart in dist/release to the registry that they were built for; needs skopeo and helm
	@scripts/publish-release dist/release
