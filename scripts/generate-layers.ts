// The layers of the source, and the lint rule that keeps them: scripts/biome/layers.grit.

import { globSync, writeFileSync } from 'node:fs';

/** The folders of each part, from the bottom up. A folder imports only folders that are listed before it. */
const LAYERS: Readonly<Record<string, string>> = {
  core: `common call action estimate history bucket denial policy prices suggest stops runaways tasks key chain queue view
    budgets decide lease adaptive approvals simulate page notices`,
  sidecar: `transport protocol identity settings upstream call state tasks control steps observe front-ends mcp a2a start`,
  operator: `inject store etcd-member membership stops tasks prices registry clusters shards budgets notices approvals
    sidecars history page kube backup`,
  'operator/kube': 'api policies page certificates pods status admin admission',
  cli: `launcher command terminal confirm policy policy-process completion inject prices simulate suggest stops approvals
    budgets team history serve capture naming init import run explain top mcp control doctor kube`,
};

/** Only an import that climbs exactly to `part` names a neighbour of `folder`. Folders nest at most this deep. */
const MAX_DEPTH = 4;

function toClause(part: string, folder: string, higher: readonly string[]): string {
  const forms = Array.from(
    { length: MAX_DEPTH },
    (_, depth) => `(?:[^/]+/){${depth}}[^/ ]+ '(?:[.][.]/){${depth + 1}}`,
  );
  // The linter compiles a regular expression each time it tries it, so plain searches come first.
  const named = higher.map((name) => `includes "../${name}/"`).join(', ');
  return `    and {
      $filename <: includes "/${part}/${folder}/",
      $source <: or { ${named} },
      $import = join(list=[$filename, $source], separator=" "),
      $import <: r".*/${part}/${folder}/(?:${forms.join('|')})(?:${higher.join('|')})/.*"
    }`;
}

const clauses = Object.entries(LAYERS).flatMap(([part, text]) => {
  const folders = text.split(/\s+/);
  const found = globSync('*/', { cwd: new URL(`../${part}`, import.meta.url) });
  if (found.toSorted().join() !== folders.toSorted().join())
    throw new Error(`LAYERS must list exactly the folders of ${part}/: ${found.join(' ')}`);
  return folders.slice(0, -1).map((folder, at) => toClause(part, folder, folders.slice(at + 1)));
});

writeFileSync(
  new URL('biome/layers.grit', import.meta.url),
  `// Written by scripts/generate-layers.ts.
language js

or { JsModuleSource() as $source, \`import($source)\` } where {
  or {
${clauses.join(',\n')}
  },
  register_diagnostic(span=$source, message="a folder imports only folders below it: see scripts/generate-layers.ts")
}
`,
);
