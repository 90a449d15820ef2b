# One budget for each API key. The service counts in fixed windows, and a year is its longest.
domain: proof
descriptors:
  - key: key
    rate_limit: {unit: year, requests_per_unit: $BUDGET_TOKENS}
