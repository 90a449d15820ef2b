// One Chromium per test file, and stages that are closed after each test.

import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, onTestFinished } from 'vitest';
import { startChromium } from './chromium.ts';
import type { Scene } from './scenes.ts';
import { openStage, type Stage } from './stage.ts';

/** Fails any test whose tab throws, violates the content security policy, or contacts another host. */
export function useStages(): (scene: Scene, options?: Parameters<typeof openStage>[2]) => Promise<Stage> {
  let browser: Browser;
  beforeAll(async () => {
    browser = await startChromium();
  });
  afterAll(() => browser?.close());
  return async (scene, options) => {
    const stage = await openStage(browser, scene, options);
    onTestFinished(async () => {
      await stage.close();
      expect(stage.errors).toEqual([]);
      expect(stage.requests.filter(({ href }) => !href.startsWith(stage.url))).toEqual([]);
    });
    return stage;
  };
}
