import { readdirSync, readFileSync } from 'node:fs';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Estimator } from '../../../core/estimate/estimator.ts';
import { createProvider } from '../../../examples/provider/provider.ts';
import { readLearned, writeLearned } from '../../../sidecar/state/usage/learned-file.ts';
import { createFolder, type Folder } from '../../folder.ts';
import { askChat, chatBody } from '../front-ends/http/chat.ts';
import { policyOf } from '../governed.ts';
import { startSidecarProcess } from '../sidecar-process.ts';

const USAGE = { inputTokens: 10, cacheReadTokens: 0, cacheWriteTokens: 0, outputTokens: 40 };

let folder: Folder;
beforeEach(() => {
  folder = createFolder();
});
afterEach(() => folder.remove());

function callOf(agent: string, model = 'm') {
  const caps = { maxOutputTokens: undefined, modelMaxOutputTokens: undefined };
  return { agent, model, features: undefined, bodyBytes: 10, ...caps };
}

function taught(...agents: readonly string[]): Estimator {
  const estimator = new Estimator();
  for (const agent of agents) for (let i = 0; i < 50; i++) estimator.learn(callOf(agent), USAGE);
  return estimator;
}

describe('learned response lengths', () => {
  it('persist for the next process, merged with data from other processes', () => {
    writeLearned(folder.path, taught('a', 'b').learnedResponses());
    writeLearned(folder.path, taught('c').learnedResponses());
    const next = new Estimator();
    next.resume(readLearned(folder.path));
    const known = taught('a').expectedOutput(callOf('a'));
    expect(known).toBeLessThan(new Estimator().expectedOutput(callOf('a')));
    expect(['a', 'b', 'c'].map((agent) => next.expectedOutput(callOf(agent)))).toEqual([known, known, known]);
    expect(readdirSync(folder.path)).toEqual(['learned.json']);
  });

  it.each([
    ['missing', undefined],
    ['truncated', '{"format":1,"answers":[{"agent"'],
    ['in another format', '{"format":2,"answers":[]}'],
    ['missing its list', '{"format":1,"answers":{}}'],
    ['full of invalid entries', '{"format":1,"answers":[7,{"agent":"a","model":"m"},null]}'],
  ])('are discarded and rewritten if the file is %s', (_, text) => {
    if (text !== undefined) folder.write('learned.json', text);
    expect(readLearned(folder.path)).toEqual([]);
    writeLearned(folder.path, taught('a').learnedResponses());
    expect(readLearned(folder.path)).toHaveLength(1);
  });

  it('are kept for the 256 most recent agent-model pairs', () => {
    const agents = Array.from({ length: 300 }, (_, i) => `a${i}`);
    const estimator = new Estimator();
    for (const agent of agents) estimator.learn(callOf(agent), USAGE);
    writeLearned(folder.path, estimator.learnedResponses());
    const kept = readLearned(folder.path);
    expect([kept.length, kept[0]?.agent, kept.at(-1)?.agent]).toEqual([256, 'a299', 'a44']);
    expect(readFileSync(folder.pathOf('learned.json')).length).toBeLessThan(256 * 1_024);
  });

  it("are stored with the sidecar's state", async () => {
    const provider = await createProvider();
    const policies = policyOf(['{name: day, unit: TotalTokens, budget: {limit: 100k, period: Day}}']);
    const upstreams = { openai: provider.openaiBaseUrl };
    const sidecar = await startSidecarProcess(policies, upstreams, { state: folder.pathOf('state') });
    await askChat(sidecar, chatBody({}));
    await sidecar.close();
    await provider.close();
    expect(readLearned(folder.pathOf('state'))).toMatchObject([{ model: 'gpt-5-mini' }]);
  });
});
