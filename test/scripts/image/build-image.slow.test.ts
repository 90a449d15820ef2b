// The programs that `make image` calls on a machine without ldd, such as a Mac. test/dockerfile/ uses a real engine.

import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { IMAGE } from '../../../scripts/release/version.ts';
import { createStandIns } from '../../e2e/stand-ins.ts';

const SCRIPT = join(import.meta.dirname, '../../../scripts/build-image.ts');
const podman = '[ "$1" != save ] || : >"$3"';

function makeImage(programs: Record<string, string>, ...values: string[]) {
  const { env, calls } = createStandIns(programs);
  const options = { cwd: env.HOME, env: { PATH: env.HOME }, encoding: 'utf8' } as const;
  return { ...spawnSync(process.execPath, [SCRIPT, ...values], options), calls: calls().join('\n') };
}

it.each([
  ['kind', 'kind load image-archive FILE'],
  ['kind:mine', 'kind load image-archive FILE --name mine'],
  ['minikube:mine', 'minikube image load FILE --profile mine'],
])('LOAD=%s builds both images in a container, and loads them', (load, command) => {
  const { status, calls } = makeImage({ podman, kind: '', minikube: '' }, '', load, 'arm64');
  expect(status).toBe(0);
  expect(calls).toContain(`podman build --platform linux/arm64 --target app --tag ${IMAGE} `);
  expect(calls.match(/\w+ (?:image )?load.*/g)).toEqual(
    ['flyball.tar', 'flyball-examples.tar'].map((file) => command.replace('FILE', file)),
  );
});

it.each([
  [{}, [], /needs a running container engine.*hint: start docker or podman/s],
  [{}, ['example.com'], /start Docker or Podman, or install skopeo/],
  [{ podman }, ['', 'kind'], /kind not found in PATH/],
  [
    { podman, minikube: '[ "$1" != status ]' },
    ['', 'minikube'],
    /choose a running one with LOAD=minikube:NAME/,
  ],
])('fails before the build, and gives the fix (%#)', (programs, values, message) => {
  const { status, stderr, calls } = makeImage(programs, ...values);
  expect([status, stderr]).toEqual([1, expect.stringMatching(message)]);
  expect(calls).not.toContain('build');
});

it('delivers no image that does not start', () => {
  const { status, stderr, calls } = makeImage({ podman: '[ "$1" != run ]', kind: '' }, '', 'kind');
  expect([status, stderr]).toEqual([1, expect.stringContaining('podman run failed')]);
  expect(calls).not.toContain('kind load');
});

it('fails if the images were not loaded', () => {
  const { status, stdout, stderr } = makeImage({ podman, kind: 'exit 1' }, '', 'kind:missing');
  expect([status, stderr]).toEqual([1, expect.stringContaining('"kind get clusters" lists your clusters')]);
  expect(stdout).not.toContain('helm');
});
