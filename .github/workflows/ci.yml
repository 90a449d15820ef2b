name: ci
on:
  push: { branches: [main] }
  pull_request:
jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
      - run: sudo apt-get update && sudo apt-get install -y chromium prometheus prometheus-alertmanager zsh fish
      - run: make test
      - run: make demo
  # Lists changes of core/ that no test notices, and fails nothing.
  mutate:
    if: github.event_name == 'pull_request'
    runs-on: ubuntu-latest
    timeout-minutes: 30
    continue-on-error: true
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 2 }
      - run: make mutate FILES="$(git diff --name-only --diff-filter=d HEAD^1 -- core)"
