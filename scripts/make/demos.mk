##@ More demos

.PHONY: demo-cluster
demo-cluster: build etcd ## inject faults while eight sidecars share limits, and check that no limit is exceeded
	@$(NODE) examples/cluster/main.ts

.PHONY: demo-governor
demo-governor: build etcd ## show priorities on a degraded database, a runaway loop and a stop; plots with and without Flyball
	@$(NODE) examples/governor/main.ts

.PHONY: demo-crowd
demo-crowd: build ## start 1,000 concurrent agents against a model that accepts 100 calls a second
	@$(NODE) examples/crowd/main.ts

.PHONY: e2e-up
e2e-up: build etcd testbed ## start a cluster with Flyball and agents, and leave it running
	@$(NODE) e2e/main.ts
