# The rate limit policy of an agentgateway route that uses Flyball. It is based on the gateway's source code as of
# August 2026, and has not been tested. See docs/guides/your-own-code.md.
# Omit `model` from the request descriptor. Give each token descriptor a `cost`: the gateway then sends 0
# before the call, and the real count after it. It drops a descriptor whose expression fails, which `coalesce` prevents.
# A call without a model in its body has no price. For limits per user, add `user` to the first two descriptors.
remoteRateLimit:
  domain: flyball
  host: 127.0.0.1:15581
  descriptors:
  - entries: [{key: unit, value: '"requests"'}]
    type: requests
  - entries: [{key: unit, value: '"input_tokens"'}, {key: model, value: 'coalesce(json(request.body).model, "")'}]
    type: tokens
    cost: >-
      int(coalesce(llm.inputTokens, 0)) - int(coalesce(llm.cachedInputTokens, 0))
      - int(coalesce(llm.cacheCreationInputTokens, 0))
  - entries: [{key: unit, value: '"cache_read_tokens"'}]
    type: tokens
    cost: coalesce(llm.cachedInputTokens, 0)
  - entries: [{key: unit, value: '"cache_write_tokens"'}]
    type: tokens
    cost: coalesce(llm.cacheCreationInputTokens, 0)
  - entries: [{key: unit, value: '"output_tokens"'}]
    type: tokens
    cost: coalesce(llm.outputTokens, 0)
