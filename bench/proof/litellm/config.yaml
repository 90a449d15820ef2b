# Redis is named by REDIS_HOST and REDIS_PORT: `coordination_redis` would be set up before `default_redis_ttl` is read.
model_list:
  - model_name: gpt-4o
    litellm_params:
      model: openai/gpt-4o
      api_base: $PROVIDER_URL/v1
      api_key: sk-provider
      # LiteLLM's budgets are in dollars. With one price for input and output they count tokens, as the others do.
      input_cost_per_token: $DOLLARS_PER_TOKEN
      output_cost_per_token: $DOLLARS_PER_TOKEN

general_settings:
  master_key: $MASTER_KEY
  # Budget reservation is on by default. This makes it strict.
  fail_closed_budget_enforcement: $FAIL_CLOSED
  cancel_on_disconnect: true
  # In place of Postgres: see keys.py.
  custom_auth: keys.authenticate
  custom_auth_run_common_checks: true

litellm_settings:
  callbacks: [keys.cost_tracking]
  # Without Postgres a counter that expires would begin at 0.
  default_redis_ttl: 3600
