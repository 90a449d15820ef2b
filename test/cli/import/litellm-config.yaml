shared: &shared
  api_key: sk-SECRET-anchor
  rpm: 50
model_list:
  - model_name: fast
    litellm_params:
      model: openai/gpt-5-mini
      rpm: 2
      <<: *shared
  - model_name: fast
    rpm: 1
    litellm_params: {model: openai/gpt-5-mini, api_key: sk-SECRET-2, tpm: 9000}
  - model_name: claude
    litellm_params:
      model: anthropic/claude-sonnet-4-5
      api_base: https://user:SECRET@llm.example
      itpm: 30_000
      otpm: os.environ/OTPM
      rpd: 500
      max_parallel_requests: 4
      max_budget: 2.5
      budget_duration: 7d
      thinking: {type: enabled, budget_tokens: 1024}
    model_info: {tpm: 1e5}
  - model_name: "openai/*"
    litellm_params: {model: "openai/*", rpm: 1}
router_settings:
  provider_budget_config:
    vertex_ai: {budget_limit: 100, time_period: 10d}
    replicate: {budget_limit: 5, time_period: 1d}
litellm_settings:
  timezone: Europe/Paris
  max_budget: 1000
  budget_duration: 30d
  max_end_user_budget: 0.000001
  max_internal_user_budget: 10
  internal_user_budget_duration: daily
  default_key_generate_params: {tpm_limit: 20000, soft_budget: 4}
  upperbound_key_generate_params: {max_budget: 100, rpm_limit: sk-SECRET-3}
  default_team_params: {max_budget: 50}
  tag_budget_config:
    sk-SECRET-tag: {max_budget: 1}
general_settings:
  master_key: sk-SECRET-master
  global_max_parallel_requests: 100
  token_rate_limit_type: output
