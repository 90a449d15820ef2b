// Injection captures each known agent, or reports it if its calls would bypass the sidecar in the pod's capture mode.
// `make clients TABLE=pods` records which do.

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { CLIENTS } from '../../../lib/agent-env/clients.ts';
import { injectSidecar, UNGOVERNED } from '../../../operator/inject/injection.ts';
import type { Container, Pod } from '../../../operator/inject/pod.ts';
import { POD_SITUATIONS, type SeenClient } from '../../../scripts/reference/clients.ts';
import { agentOfRow, POD_PACKAGES } from '../../real-agents/pods/agents.ts';
import { patched } from './kubelet.ts';
import { injectionSettings, PLACE } from './settings.ts';

const read = (path: string): string => readFileSync(new URL(path, import.meta.url), 'utf8');

const RESULTS: readonly SeenClient[] = JSON.parse(read('../../real-agents/pods/results.json'));
const AGENTS = CLIENTS.filter(({ commands }) => commands.length > 0);
const MODES = Object.keys(POD_SITUATIONS).filter((mode) => mode !== 'auto');
const OFF = { 'flyball.dev/capture': 'off' };

function inject(container: Partial<Container>, annotations = {}) {
  const pod: Pod = {
    metadata: { name: 'a', annotations },
    spec: { containers: [{ name: 'agent', ...container }] },
  };
  const injection = injectSidecar(pod, PLACE, injectionSettings());
  if (injection.kind !== 'injected') throw new Error(injection.kind);
  return {
    warnings: injection.warnings,
    ungoverned: patched(pod, injection.patch).metadata?.annotations?.[UNGOVERNED],
  };
}

it('the results are those of the installed versions', () => {
  expect(RESULTS, 'run make clients TABLE=pods').toMatchObject(
    POD_PACKAGES.map(({ name, version }) => ({ name, version })),
  );
});

it.each(AGENTS)('the default capture mode governed the real $name, and so it gets no warning', (agent) => {
  const cells = RESULTS.filter((row) => agentOfRow(row) === agent).map((row) => row.cells.auto);
  expect(new Set(cells)).toEqual(new Set(['governed']));
  expect(inject({ command: agent.commands.slice(0, 1) })).toEqual({ warnings: [], ungoverned: undefined });
});

it.each(AGENTS)(
  '$name is reported until its pod has a capture mode that governed the real agent',
  (agent) => {
    const rows = RESULTS.filter((row) => agentOfRow(row) === agent);
    const needed = MODES.findIndex((mode) => rows.every(({ cells }) => cells[mode] === 'governed'));
    expect(rows.length > 0 && needed >= 0, 'set needsCapture, and run make clients TABLE=pods').toBe(true);
    const command = agent.commands.slice(0, 1);
    expect(MODES.map((mode) => inject({ command }, { 'flyball.dev/capture': mode }).ungoverned)).toEqual(
      MODES.map((_, at) =>
        at < needed ? expect.stringContaining(`flyball.dev/capture: ${MODES[needed]}`) : undefined,
      ),
    );
  },
);

it.each(AGENTS)(
  'the guide has the capture mode that $name needs in a pod',
  ({ name, needsCapture = 'off' }) => {
    const rows = read('../../../docs/guides/agents-and-providers.md').split('\n');
    const row = rows.find((line) => line.endsWith(`| \`${needsCapture}\` |`));
    expect(row?.split(/ ?[|,] /)).toContain(name.split(',')[0]);
  },
);

it.each<Partial<Container>>([
  { image: 'ghcr.io/openclaw/openclaw:slim', args: ['node', '/app/dist/index.js', 'gateway', 'run'] },
  { image: 'registry.test:5000/openclaw@sha256:0a' },
  { image: 'node:24', command: ['sh', '-c', 'npx --yes openclaw@latest gateway run'] },
  { image: 'assistant:1', env: [{ name: 'OPENCLAW_STATE_DIR', value: '/data' }] },
  { command: ['sh', '-c', 'echo $OPENAI_BASE_URL; claude --version; openclaw gateway run'] },
])('recognizes OpenClaw in %j', (container) => {
  const { warnings, ungoverned } = inject(container, OFF);
  expect(ungoverned).toMatch(/runs OpenClaw.*flyball.dev\/capture: hooks/);
  expect(warnings).toEqual([ungoverned]);
});

it.each<Partial<Container>>([
  {
    image: 'node:24',
    command: ['node', 'agent.mjs'],
    env: [{ name: 'OPENAI_BASE_URL', value: 'http://mock/v1' }],
  },
  { image: 'ghcr.io/openclaw/exporter:openclaw' },
  { image: 'client:1', env: [{ name: 'OPENCLAW_GATEWAY_TOKEN', value: 'a' }] },
  { command: ['python', 'calc.py', 'pi'] },
  { command: ['python', 'evaluate.py', 'gemini'] },
  { command: ['sh', '-c', 'cd /home/pi && ./start'] },
  { image: 'example.com/hermes:1' },
])('reports nothing for %j', (container) => {
  expect(inject(container, OFF)).toEqual({ warnings: [], ungoverned: undefined });
});

it.each([
  'pi -p task',
  'cd /work && exec /usr/bin/hermes gateway',
  'DEBUG=1 pi',
  'timeout 10m pi',
  'npx @mariozechner/pi-coding-agent',
])('recognizes the agent in the script "%s"', (script) => {
  expect(inject({ command: ['bash', '-ec', script] }, OFF).ungoverned).toContain(
    'flyball.dev/capture: hooks',
  );
});

it('Gemini CLI gets its hint only if capture cannot replace its base URL', () => {
  const gemini = { command: ['gemini'] };
  const hint = [expect.stringContaining('selectedType')];
  expect(inject(gemini, OFF).warnings).toEqual(hint);
  expect(inject(gemini, { 'flyball.dev/upstreams': 'gemini=https://gateway.example' }).warnings).toEqual(
    hint,
  );
  expect(inject(gemini, { 'flyball.dev/capture': 'all' }).warnings).toEqual([]);
});
