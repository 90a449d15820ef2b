// Checks that every command in the installation and operations docs is run by a test that names its section. See
// e2e/manual.ts. Some of those tests run in the checkout, so this also checks that no command depends on one.

import { existsSync, globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { readCommands } from '../../e2e/manual.ts';

const ROOT = join(import.meta.dirname, '../..');

const PAGES = [
  'docs/start/kubernetes.md',
  'docs/start/quick-start.md',
  'docs/guides/always-on.md',
  'docs/guides/user-service.md',
  'docs/guides/docker-compose.md',
  'docs/guides/uninstall.md',
  'docs/guides/gateway-kubernetes.md',
  'docs/guides/gateway-linux.md',
  'docs/guides/gateway-replicas.md',
  'docs/guides/api-key-with-a-cap.md',
  'docs/guides/gateway-agents.md',
  'docs/kubernetes/install.md',
  'docs/kubernetes/sidecars.md',
  'docs/kubernetes/platforms.md',
  'docs/kubernetes/releases.md',
  'docs/kubernetes/gitops.md',
  'docs/kubernetes/uninstall.md',
  'docs/kubernetes/outside.md',
  'docs/kubernetes/backup.md',
  'docs/kubernetes/certificates.md',
  'docs/guides/upgrade.md',
  'docs/kubernetes/security.md',
  'docs/help/troubleshooting.md',
];

const TESTS = globSync(
  [
    '{e2e,test}/**/*.test.ts',
    'e2e/{default-chart,demo,end-to-end,gateway,installations}/*.ts',
    'test/real-agents/service/*.ts',
  ],
  { cwd: ROOT },
)
  .filter((file) => join(ROOT, file) !== import.meta.filename)
  .map((file) => readFileSync(join(ROOT, file), 'utf8'))
  .join();

it.each(PAGES)('the commands in each section of %s are run by a test', (page) => {
  const sections = [...readCommands(page).keys()].map((anchor) => `${page}#${anchor}`);
  expect(sections).not.toEqual([]);
  expect(sections.filter((section) => !TESTS.includes(`'${section}'`))).toEqual([]);
});

/** Sections that build from source, and say so. */
const BUILDS =
  /^docs\/(?:(?:start\/kubernetes|guides\/service)\.md#|kubernetes\/install\.md#(?:the-kubectl-plugin|build-the-images)$)/;

/**
 * The make targets and repository paths that a script uses without having copied them from the installed package. The
 * chart is not one of them, because the installation pulls it into `helm/flyball`.
 */
function findCheckoutUses(script: string): string[] {
  const code = script.replace(/#.*/g, '');
  const copied = code.match(/(?<=^cp .*node_modules\/flyball\/)\S+/gm) ?? [];
  const available = ['helm/flyball', ...copied];
  const paths = (code.match(/(?<=(?:^|[\s='"(<])(?:\.\/)?)\w[\w-]*\/[\w./-]*/g) ?? []).filter(
    (path) => existsSync(join(ROOT, path)) && !available.some((folder) => path.startsWith(folder)),
  );
  return [...(code.match(/\bmake [\w-]+/g) ?? []), ...paths];
}

const SECTIONS = globSync('docs/{start,guides,kubernetes,help,reference}/*.md', { cwd: ROOT }).flatMap(
  (page) =>
    [...readCommands(page)].map(([anchor, blocks]) => ({
      name: `${page}#${anchor}`,
      script: blocks.join(''),
    })),
);

it('no command for users needs a checkout', () => {
  const uses = SECTIONS.filter(({ name }) => !BUILDS.test(name)).flatMap(({ name, script }) =>
    findCheckoutUses(script).map((use) => `${name}: ${use}`),
  );
  expect(uses).toEqual([]);
});

it.each([
  ['./bin/flyball top', 'bin/flyball'],
  ['flyball check --policies="examples/policies"', 'examples/policies'],
  ['cd x && make image', 'make image'],
])('%s needs a checkout', (script, use) => {
  expect(findCheckoutUses(script)).toEqual([use]);
});

it('each path that a command reads from the installed package is shipped', () => {
  const { files }: { files: string[] } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
  const paths = SECTIONS.flatMap(({ script }) => script.match(/(?<=node_modules\/flyball\/)[\w./-]+/g) ?? []);
  const isShipped = (path: string): boolean =>
    existsSync(join(ROOT, path)) &&
    files.some((entry) => `${path}/`.startsWith(`${entry}/`) || entry.startsWith(`${path}/`));
  expect(paths).not.toEqual([]);
  expect(paths.filter((path) => !isShipped(path))).toEqual([]);
});
