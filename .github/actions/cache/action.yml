name: Cache the installed programs
description: Restores and saves what the Makefile downloads and builds for this job.
runs:
  using: composite
  steps:
    - uses: actions/cache@v4
      with:
        path: |
          ~/.npm
          ~/.cache/flyball
          /var/cache/apt/archives/*.deb
        # These files name every version.
        key: >-
          ${{ github.job }}-${{ runner.os }}-${{ hashFiles('package-lock.json', 'scripts/make/*.mk', 'scripts/etcd',
          'scripts/kube-programs', 'scripts/cosign', 'scripts/system-packages', 'helm/flyball/values.yaml', 'test/sdk/requirements.txt',
          'bench/proof/envoy/requirements.txt', 'examples/real-model/*.ts', 'test/real-model/servers.ts',
          'test/real-agents/package-lock.json', 'scripts/docker-engine') }}
