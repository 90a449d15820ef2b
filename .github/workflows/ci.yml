name: ci
on:
  push: { branches: [main] }
  pull_request:
permissions:
  contents: read
# One job for each step of .ci/run. The fast tier also runs on macOS.
jobs:
  check:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/cache
      - run: make check
  fast:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/cache
      - run: make test
      - run: make demo
  macos:
    runs-on: macos-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/cache
      - run: make test
  selected:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    # The job installs Debian's packages, builds etcd with Go, and makes network namespaces as root.
    container:
      image: golang:1.27-bookworm
      options: --privileged --init --sysctl net.ipv6.conf.all.disable_ipv6=0
    steps:
      # A cache is found only with the compressor that saved it, and docker-clean would delete apt's downloads.
      - run: rm -f /etc/apt/apt.conf.d/docker-clean && apt-get update -qq && apt-get install -y -qq zstd
      - uses: actions/checkout@v5
      - uses: ./.github/actions/cache
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-node@v5
        with: { node-version: 26, package-manager-cache: false }
      - uses: mamba-org/setup-micromamba@v2
      - run: make test-selected
  cluster:
    runs-on: ubuntu-latest
    timeout-minutes: 75
    # The testbed needs root on Debian, and the root cgroup, below which it creates those of its nodes.
    container:
      image: golang:1.27-bookworm
      options: --privileged --init --cgroupns host
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/cache
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-node@v5
        with: { node-version: 26, package-manager-cache: false }
      - uses: mamba-org/setup-micromamba@v2
      - run: make test-cluster
  # The runner has Docker, kind, kubectl and Helm, so the demo takes the path of most users.
  kind:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/cache
      - run: make demo-kubernetes
      - run: docker build .
  # Lists changes of core/ that no test notices, and fails nothing.
  mutate:
    if: github.event_name == 'pull_request'
    runs-on: ubuntu-latest
    timeout-minutes: 30
    continue-on-error: true
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 2 }
      - uses: ./.github/actions/cache
      - run: make mutate FILES="$(git diff --name-only --diff-filter=d HEAD^1 -- core)"
