// Which calls are drained after their client disconnects, and the limits on draining.

import { describe, expect, it } from 'vitest';
import { DISCONNECT_RECORDS } from '../../../../core/providers/disconnects.ts';
import {
  AbandonedCalls,
  MAX_DRAIN_MS,
  MAX_DRAINS,
} from '../../../../sidecar/front-ends/http/abandoned-calls.ts';
import { OTHER_SERVICE, PROVIDERS } from '../../../../sidecar/protocol/providers.ts';
import { SILENT } from '../../../silent-log.ts';
import { testClock } from '../../../time/test-clock.ts';
import { VirtualClock } from '../../../time/virtual-clock.ts';

describe('draining abandoned responses', () => {
  it('is bounded in concurrency and duration', () => {
    const clock = new VirtualClock();
    const calls = new AbandonedCalls(SILENT, clock);
    let aborted = 0;
    const start = (): (() => void) | undefined => calls.startDrain(() => aborted++);
    const [release] = Array.from({ length: MAX_DRAINS }, start);
    expect(start()).toBeUndefined();
    release?.();
    expect(start()).toBeDefined();
    clock.advance(MAX_DRAIN_MS - 1);
    expect(aborted).toBe(0);
    clock.advance(1);
    expect(aborted).toBe(MAX_DRAINS);
  });

  it('does not start after the shutdown grace period', () => {
    const calls = new AbandonedCalls(SILENT, testClock());
    calls.close();
    expect(calls.startDrain(() => undefined)).toBeUndefined();
  });
});

describe('the table of provider disconnect behaviour', () => {
  it('lists only known providers, each once and with a source', () => {
    const names = DISCONNECT_RECORDS.flatMap(({ providers }) => providers);
    expect(names.filter((name) => !PROVIDERS.some((provider) => provider.name === name))).toEqual([]);
    expect(new Set(names).size).toBe(names.length);
    expect(DISCONNECT_RECORDS.filter(({ sources }) => sources.length === 0)).toEqual([]);
  });

  it.each([
    ['openai', 'openai', 'https://api.openai.com', 'stops'],
    ['openai', 'openai', 'https://api.groq.com', 'continues'],
    ['anthropic', 'anthropic', 'https://api.deepseek.com', 'stops'],
    ['anthropic', 'anthropic', 'https://bedrock-mantle.us-east-1.api.aws', 'continues'],
    ['anthropic', 'anthropic', 'https://gateway.example.com', 'unknown'],
    ['openai', 'openai', 'http://[::1]:8000', 'stops'],
    ['gateway', 'openai', 'http://localhost:4000', 'unknown'],
    ['eu', 'bedrock', 'https://bedrock.example.com', 'continues'],
    ['cerebras', 'cerebras', 'https://api.cerebras.ai', 'unknown'],
  ])('records that on %s=%s+%s generation %s after a disconnect', (name, api, origin, expected) => {
    const service = PROVIDERS.find((provider) => provider.name === api) ?? OTHER_SERVICE;
    const upstream = { name, origin, service, paths: { base: '', root: '', origin: '' } } as const;
    expect(new AbandonedCalls(SILENT, testClock()).afterDisconnect(upstream, true)).toBe(expected);
  });
});
