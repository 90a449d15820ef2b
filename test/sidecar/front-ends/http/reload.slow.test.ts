// Tests policy changes while calls are in flight. Policies are read from a folder, as with `flyball run --policies`.

import { renameSync, writeFileSync } from 'node:fs';
import { rename, rm, symlink, writeFile } from 'node:fs/promises';
import { setImmediate as turn } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { createPolicyDirectory } from '../../../../cli/policy/policy-directory.ts';
import type { PolicyLoad } from '../../../../core/policy/policy-source.ts';
import { createFolder, type Folder } from '../../../folder.ts';
import { type Governed, policyOf, startGoverned } from '../../governed.ts';
import { until } from '../../until.ts';
import { readLimits, readMetric, readUsed, untilArrived, untilHeld } from './books.ts';

let folder: Folder;
let governed: Governed;
let changes: { readonly load: PolicyLoad; readonly revision: number }[];

beforeEach(() => {
  folder = createFolder();
  changes = [];
});
afterEach(async () => {
  await governed.close();
  folder.remove();
});

function limitOf(limit: number, more = ''): string {
  return policyOf([
    `{name: r, unit: Requests, rates: [{limit: ${limit}, window: 744h}], onLimit: {action: Deny}${more}}`,
  ]);
}

async function write(name: string, text: string): Promise<void> {
  // Write a temporary file and rename it, as editors do.
  await writeFile(folder.pathOf(`.${name}`), text);
  await rename(folder.pathOf(`.${name}`), folder.pathOf(name));
}

async function start(): Promise<void> {
  governed = await startGoverned({
    policies: createPolicyDirectory(folder.path),
    policiesChanged: (load, revision) => changes.push({ load, revision }),
    upstreams: { tools: '/tools' },
  });
}

async function ask(): Promise<number> {
  const response = await fetch(`${governed.url}/upstream/tools/search`);
  await response.arrayBuffer();
  return response.status;
}

async function untilChanged(count: number): Promise<PolicyLoad | undefined> {
  await until(
    () => changes.length,
    (seen) => seen >= count,
  );
  expect(changes).toHaveLength(count);
  return changes.at(-1)?.load;
}

describe('a changed policy folder', () => {
  it('updates limits and preserves usage', async () => {
    await write('a.yaml', limitOf(2));
    await start();
    expect([await ask(), await ask(), await ask()]).toEqual([200, 200, 429]);
    await write('a.yaml', limitOf(5));
    await untilChanged(2);
    expect(await readUsed(governed)).toEqual({ r: 2 });
    expect([await ask(), await ask(), await ask(), await ask()]).toEqual([200, 200, 200, 429]);
    await write('a.yaml', limitOf(3));
    await untilChanged(3);
    expect((await readLimits(governed)).revision).toBe(3);
    // The limit is now below its usage, so the bucket is empty but not in debt.
    expect(await readUsed(governed)).toEqual({ r: 3 });
    expect(await ask()).toBe(429);
    expect(await readMetric(governed, 'flyball_policy_revision', { policy: 'default/test' })).toBe(3);
    expect(governed.provider.meter.total().calls).toBe(5);
  });

  it('re-evaluates held calls under the new limits', async () => {
    const slots = (max: number): string =>
      policyOf([`{name: slots, unit: Concurrency, max: ${max}, onLimit: {action: Hold, maxWait: 60s}}`]);
    await write('a.yaml', slots(1));
    await start();
    const leave = new AbortController();
    const stalled = fetch(`${governed.url}/upstream/tools/search`, {
      headers: { 'x-provider-think-ms': '600000' },
      signal: leave.signal,
    }).catch(() => undefined);
    await untilArrived(governed, 1);
    const held = ask();
    await untilHeld(governed, 1);
    await write('a.yaml', slots(2));
    await untilChanged(2);
    expect(await held).toBe(200);
    leave.abort();
    await stalled;
  });

  it('picks up added and removed files', async () => {
    await write('a.yaml', limitOf(100));
    await start();
    await write(
      'b.json',
      JSON.stringify({
        apiVersion: 'flyball.dev/v1alpha1',
        kind: 'RateLimitPolicy',
        metadata: { name: 'other' },
        spec: {
          limits: [
            {
              name: 's',
              unit: 'Requests',
              rates: [{ limit: 1, window: '744h' }],
              onLimit: { action: 'Deny' },
            },
          ],
        },
      }),
    );
    await untilChanged(2);
    expect([await ask(), await ask()]).toEqual([200, 429]);
    await rm(folder.pathOf('b.json'));
    await untilChanged(3);
    expect(await ask()).toBe(200);
    expect(await readUsed(governed)).toEqual({ r: 2 });
  });

  it('is activated atomically and preserves usage, even with thousands of policies', async () => {
    await write('a.yaml', limitOf(1));
    await start();
    expect([await ask(), await ask()]).toEqual([200, 429]);
    const others = Array.from({ length: 2_000 }, (_, i) => limitOf(9).replace('test', `p${i}`));
    await write('a.yaml', [...others, limitOf(2)].join('---\n'));
    await untilChanged(2);
    expect([await ask(), await ask()]).toEqual([200, 429]);
  });

  it('is not loaded while it is still being written', async () => {
    await write('a.yaml', limitOf(1));
    await start();
    const endMs = performance.now() + 800;
    let limit = 2;
    while (performance.now() < endMs) {
      // The file is always valid, and changes on every event loop turn, however long a turn takes.
      writeFileSync(folder.pathOf('.a.yaml'), limitOf(++limit));
      renameSync(folder.pathOf('.a.yaml'), folder.pathOf('a.yaml'));
      await turn();
    }
    expect(changes).toHaveLength(1);
    await untilChanged(2);
    expect((await readLimits(governed)).limits[0]?.quota).toBe(limit);
  });

  it('is reloaded when its symlinks are swapped, as happens in mounted volumes', async () => {
    for (const [version, limit] of [
      ['1', 1],
      ['2', 3],
    ] as const) {
      await writeFile(folder.pathOf(`..data-${version}`), limitOf(limit));
    }
    await symlink('..data-1', folder.pathOf('policy.yaml'));
    await start();
    expect([await ask(), await ask()]).toEqual([200, 429]);
    await symlink('..data-2', folder.pathOf('.next'));
    await rename(folder.pathOf('.next'), folder.pathOf('policy.yaml'));
    await untilChanged(2);
    expect([await ask(), await ask(), await ask()]).toEqual([200, 200, 429]);
  });
});

describe('a broken policy file', () => {
  it.each([
    ['invalid YAML', 'spec: [', 'is not valid YAML'],
    ['a mistyped field', limitOf(9, ', wndow: 1h'), 'wndow'],
    ['a limit that would be ignored', limitOf(9, ', match: {when: "true"}'), 'same result for every call'],
    ['not a policy', 'hello: world', 'apiVersion'],
    [
      'a YAML alias bomb',
      'a: &a [x,x]\nb: &b [*a,*a,*a]\nc: &c [*b,*b,*b,*b,*b,*b,*b,*b]\nd: [*c,*c,*c,*c,*c,*c,*c,*c,*c,*c]',
      '',
    ],
  ])('leaves the last good revision active and reports the error: %s', async (_name, text, message) => {
    await write('a.yaml', limitOf(2));
    await start();
    expect(await ask()).toBe(200);
    await write('a.yaml', text);
    const load = await untilChanged(2);
    if (load?.kind !== 'broken') throw new Error('the broken file was taken');
    expect(load.problems.map((problem) => JSON.stringify(problem)).join('\n')).toContain(message);
    expect(load.problems[0]?.where).toMatch(/a\.yaml/);
    expect(changes.at(-1)?.revision).toBe(1);
    expect(await readMetric(governed, 'flyball_policy_load_failures_total')).toBe(1);
    expect((await readLimits(governed)).revision).toBe(1);
    expect([await ask(), await ask()]).toEqual([200, 429]);

    await write('a.yaml', limitOf(3));
    expect((await untilChanged(3))?.kind).toBe('loaded');
    expect((await readLimits(governed)).revision).toBe(2);
    expect([await ask(), await ask()]).toEqual([200, 429]);
  });

  it('prevents the valid files from being loaded too', async () => {
    await write('a.yaml', limitOf(2));
    await start();
    await write('b.yaml', 'kind: 1');
    await untilChanged(2);
    await write('a.yaml', limitOf(9));
    await untilChanged(3);
    expect([await ask(), await ask(), await ask()]).toEqual([200, 200, 429]);
  });

  it.each([
    ['has lost its only file', async () => rm(folder.pathOf('a.yaml'))],
    ['contains no policies', async () => write('a.yaml', '# nothing\n')],
  ])('leaves the current limits active, and so does a policy folder that %s', async (_name, change) => {
    await write('a.yaml', limitOf(1));
    await start();
    expect(await ask()).toBe(200);
    await change();
    await untilChanged(2);
    expect(await ask()).toBe(429);
  });

  it('prevents startup', async () => {
    await write('a.yaml', 'spec: [');
    await expect(start()).rejects.toThrow('policies');
    await write('a.yaml', limitOf(1));
    await start();
  });
});
