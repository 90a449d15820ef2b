// `make demo-real`, as a user runs it. OLLAMA_HOST always names a server of the test, so no test reaches the user's own
// Ollama.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { describe, expect, it, onTestFinished } from 'vitest';
import { isPassed } from '../../examples/demo/verdict.ts';
import { judge, type Run } from '../../examples/real-model/findings.ts';
import { findUserModel, SMALL_MODEL } from '../../examples/real-model/models.ts';
import { isOllamaAt, toOllamaUrl } from '../../examples/real-model/ollama.ts';
import { type Running, startFlyball } from '../cli/flyball.ts';
import { checkInstalled } from './servers.ts';

const MAIN = join(import.meta.dirname, '../../examples/real-model/main.ts');

type Model = { name: string; size: number; capabilities: string[]; remote_host?: string };

/**
 * A stub that lists and shows these models like Ollama, and returns 404 otherwise. Without `models`, it acts as a
 * non-Ollama server.
 */
async function startStub(models?: readonly Model[]): Promise<string> {
  const server = createServer((request, response) => {
    if (models !== undefined && request.url === '/api/tags')
      return void response.end(JSON.stringify({ models }));
    if (request.url !== '/api/show') return void response.writeHead(404).end();
    void json(request).then((body) => {
      const { model } = body as { model: string }; // Sent by `showModel`.
      const found = models?.find(({ name }) => name === model);
      response.writeHead(found === undefined ? 404 : 200).end(JSON.stringify(found));
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`; // A TCP server always has a port.
}

function startDemo(env: NodeJS.ProcessEnv): Running {
  checkInstalled();
  // Without a PATH, the demo uses the Ollama installed for the tests instead of the system's.
  return startFlyball([MAIN], { file: process.execPath, env: { PATH: '', ...env } });
}

function ownUrlIn(out: string): string {
  const url = /the demo started one at (\S+),/.exec(out)?.[1];
  if (url === undefined) throw new Error(`the demo started no Ollama: ${out}`);
  return url;
}

describe('the demo', () => {
  it('starts Ollama, shows the tool rule and budget enforced with matching counts, then stops Ollama', async () => {
    const { code, out, err } = await startDemo({ OLLAMA_HOST: await startStub() }).finished;
    expect({ code, err }, out).toEqual({ code: 0, err: '' });
    const [, free, governed] = out.split(/^\d\. /m);
    expect(free).toContain('delete_file {"path":"report.txt"}: deleted');
    expect(governed).toContain('[The tool delete_file was not run:');
    expect(governed).toContain('429 Budget used up');
    expect(out).toMatch(/^input tokens, Flyball \/ Ollama +([1-9]\d+) \/ \1 +([1-9]\d+) \/ \2 +ok$/m);
    expect(out).toMatch(/^output tokens, Flyball \/ Ollama +([1-9]\d+) \/ \1 +([1-9]\d+) \/ \2 +ok$/m);
    expect(out).toMatch(/^report.txt +deleted +still there +ok\n\nPASSED\n$/m);
    expect(await isOllamaAt(ownUrlIn(out))).toBe(false);
  });

  it('stops its Ollama when it is interrupted', async () => {
    const demo = startDemo({ OLLAMA_HOST: await startStub() });
    const url = ownUrlIn(await demo.printed('1. Freely'));
    expect(await isOllamaAt(url)).toBe(true);
    demo.process.kill('SIGINT');
    expect((await demo.finished).code).toBe(1);
    await expect.poll(() => isOllamaAt(url), { timeout: 30_000 }).toBe(false);
  });

  it('prints a one-line hint if it cannot download the model', async () => {
    const env = { OLLAMA_HOST: await startStub([]), HF_ENDPOINT: await startStub() };
    const { code, err } = await startDemo(env).finished;
    expect(code).toBe(1);
    expect(err).toMatch(/^cannot add .*the hub answered 404.*ollama pull .*\n$/);
  });
});

describe("with the user's Ollama", () => {
  const unfit: readonly Model[] = [
    { name: 'cloud', size: 1, capabilities: ['completion', 'tools'], remote_host: 'https://cloud.example' },
    { name: 'embedder', size: 2, capabilities: ['embedding'] },
    { name: 'thinker', size: 3, capabilities: ['completion', 'tools', 'thinking'] },
    { name: SMALL_MODEL, size: 4, capabilities: ['completion', 'tools'] },
  ];

  it('the demo picks the smallest local model that supports tool calls and does not use thinking', async () => {
    const large = { name: 'large', size: 9, capabilities: ['completion', 'tools'] };
    const models = [large, ...unfit, { ...large, name: 'small', size: 8 }];
    expect(await findUserModel(await startStub(models))).toBe('small');
    expect(await findUserModel(await startStub(unfit))).toBeUndefined();
  });

  it.each([
    ['', 'http://127.0.0.1:11434'],
    ['gpu', 'http://gpu:11434'],
    ['gpu:80', 'http://gpu'],
    [':8000', 'http://127.0.0.1:8000'],
    ['0.0.0.0', 'http://127.0.0.1:11434'],
    ['[::]:8000', 'http://127.0.0.1:8000'],
    ['https://gpu.example/ollama/', 'https://gpu.example/ollama'],
  ])('OLLAMA_HOST=%s resolves to %s', (host, url) => {
    expect(toOllamaUrl(host)).toBe(url);
  });
});

describe('the verdict', () => {
  const runOf = (outputTokens: number, isFileKept: boolean): Run => {
    const counts = { calls: 3, inputTokens: 500, outputTokens };
    return { flyball: counts, server: counts, toolCalls: 1, isFileKept };
  };
  const [free, governed] = [runOf(180, false), runOf(120, true)];

  it('passes if the counts match and the governed run, unlike the ungoverned run, keeps the file and stays in budget', () => {
    expect(isPassed(judge(free, governed))).toBe(true);
  });

  it.each([
    [
      'a count differs in the ungoverned run',
      { ...free, flyball: { ...free.flyball, inputTokens: 501 } },
      governed,
    ],
    [
      'a count differs in the governed run',
      free,
      { ...governed, flyball: { ...governed.flyball, calls: 2 } },
    ],
    ['the budget is exceeded', free, runOf(121, true)],
    ['the ungoverned run stays within the budget', runOf(120, false), governed],
    ['the file is deleted under the rule', free, runOf(120, false)],
    ['the ungoverned run keeps the file', runOf(180, true), governed],
    ['the model makes no tool call under the rule', free, { ...governed, toolCalls: 0 }],
  ])('fails if %s', (_case, freeRun, governedRun) => {
    expect(isPassed(judge(freeRun, governedRun))).toBe(false);
  });
});
