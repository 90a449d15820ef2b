import bundled from './bundled/package.json' with { type: 'json' };

export default {
  "workspaces": {
    ".": {
      "entry": [
        "cli/main.ts",
        "cli/kube/main.ts",
        "cli/policy-process/main.ts",
        "cli/launcher/main.ts",
        "scripts/bundle/load-all.ts",
        "page/browser/main.tsx",
        "clients/typescript/src/index.ts",
        "proto/gen/**/*.ts",
        "examples/**/main.ts",
        "examples/agents/*.ts",
        "bench/*.ts",
        "bench/proof/main.ts",
        "bench/soak/main.ts",
        "bench/apis/sample-upstream.ts",
        "scripts/*.ts",
        "test/**/*.test.ts",
        "test/**/main.ts",
        "e2e/**/*.test.ts",
        "e2e/main.ts",
        "e2e/faults/reporting-agent.ts",
        "e2e/programs/*.ts",
        "test/sdk/drivers/*.ts",
        "bench/peers/*.ts",
        "examples/demo/*.ts",
        "examples/grpc/*"
      ],
      "project": [
        "**/*.ts",
        "**/*.tsx",
        "examples/grpc/*"
      ]
    }
  },
  "ignoreDependencies": [
"node",
"@biomejs/biome",
"@bufbuild/buf",
"@bufbuild/protoc-gen-es",
"openai-6",
"openai-6.25",
// test/shipped.test.ts compares these with the bundle.
...Object.keys(bundled.dependencies),
],
  "ignoreBinaries": [
    "make",
    "kubectl",
    "helm",
    "taskset",
    "openssl",
    "ip",
    "ldd",
    "dpkg-query",
    "mkfifo",
    "docker-registry"
  ],
  "ignoreExportsUsedInFile": true
};
