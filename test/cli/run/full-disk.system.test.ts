// The user's state folder is on a disk that is full before a command starts.

import { expect, it, onTestFinished } from 'vitest';
import { createProvider } from '../../../examples/provider/provider.ts';
import { publishedFile } from '../../prices.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { folderOf } from '../../temporary-folder.ts';
import { FLYBALL, flyball } from '../flyball.ts';

/**
 * For each `call` argument, makes a call and prints the denial reason. Any other argument is run as a shell command.
 */
const AGENT = `import { execSync } from 'node:child_process';
for (const step of process.argv.slice(2)) {
  if (step !== 'call') execSync(step, { stdio: ['ignore', 'ignore', 'inherit'] });
  else console.log((await fetch(process.env.OPENAI_BASE_URL + '/models')).headers.get('flyball-reason'));
}`;

/** Runs a shell script that has a small disk and a /dev/shm of its own. Returns the results of its calls. */
async function onSmallDisk(script: string): Promise<{ reasons: string[]; err: string }> {
  const provider = await createProvider();
  onTestFinished(() => provider.close());
  const policy = policyOf(['{name: calls, per: [agent], unit: Requests, budget: {limit: 1, period: Total}}']);
  const { pathOf } = folderOf({ 'p.yaml': policy, 'agent.mjs': AGENT });
  const disk = folderOf({}).path;
  const start = `set -e; mount -t tmpfs -o size=1m none '${disk}'; mount -t tmpfs none /dev/shm
    fill() { cat /dev/zero > "$FILLER" 2> /dev/null || true; }
    run() { agent=$1; shift
      "$FLYBALL" run --policies '${pathOf('p.yaml')}' --port 0 --health-port 0 --agent $agent -- '${process.execPath}' '${pathOf('agent.mjs')}' "$@"; }`;
  const { code, out, err } = await flyball(
    ['--map-root-user', '--mount', 'sh', '-c', `${start}\n${script}`],
    {
      file: 'unshare',
      env: {
        XDG_STATE_HOME: disk,
        OPENAI_BASE_URL: provider.openaiBaseUrl,
        FLYBALL,
        FILLER: `${disk}/filler`,
      },
    },
  );
  expect(code, err).toBe(0);
  return { reasons: out.trimEnd().split('\n'), err };
}

it('all budgets are blocked until disk space is free', async () => {
  const { reasons, err } = await onSmallDisk(`run spent call; fill; run spent call
    run fresh call 'rm "$FILLER"' call call`);
  expect(reasons).toEqual(['null', 'STATE_NOT_SAVED', 'STATE_NOT_SAVED', 'null', 'BUDGET_EXHAUSTED']);
  expect(
    err.match(
      /^flyball: calls under a budget.* are denied: failed to write .*: the disk is full; free up some space$/gm,
    ),
  ).toHaveLength(2);
});

it('a stop applies to later runs and is persisted once disk space is free', async () => {
  const { reasons, err } = await onSmallDisk(`fill; run other call
    "$FLYBALL" stop --agent looper >&2; run looper call
    rm "$FILLER"; "$FLYBALL" stop --agent other >&2; ls /dev/shm; run looper call`);
  expect(reasons).toEqual(['STATE_NOT_SAVED', 'STOPPED', 'STOPPED']);
  expect(err.match(/^warning: the disk that contains .*stops.jsonl is full/gm)).toHaveLength(1);
});

it('an exhausted disk quota is treated as a full disk', async () => {
  const library = folderOf({}).pathOf('quota.so');
  const { reasons, err } =
    await onSmallDisk(`gcc -shared -fPIC -o '${library}' '${import.meta.dirname}/quota.c'
    run spent call; export LD_PRELOAD='${library}'; run spent call; run fresh call
    "$FLYBALL" stop --agent fresh >&2; run fresh call`);
  expect(reasons).toEqual(['null', 'STATE_NOT_SAVED', 'STATE_NOT_SAVED', 'STOPPED']);
  expect(err).toMatch(/failed to write .*: the disk is full/);
});

it('reports a full disk when new prices cannot be saved', async () => {
  const file = folderOf({ 'data.json': JSON.stringify(publishedFile('anthropic', (models) => models)) });
  const { err } = await onSmallDisk(`fill; ! "$FLYBALL" prices update '${file.pathOf('data.json')}'`);
  expect(err).toMatch(/failed to write .*price-list.txt: the disk is full/);
});
