##@ More demos

.PHONY: demo-real
demo-real: build ## govern a real model on Ollama
	@$(NODE) examples/real-model/main.ts

.PHONY: demo-crowd
demo-crowd: build ## start 1,000 concurrent agents against a model that accepts 100 calls a second
	@$(NODE) examples/crowd/main.ts
