// One Chromium for the tests of a file, and stages that end with their test.

import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, onTestFinished } from 'vitest';
import { startChromium } from './chromium.ts';
import type { Scene } from './scenes.ts';
import { openStage, type Stage } from './stage.ts';

/** Every test fails whose tab has thrown, has broken the content security policy, or has asked another host. */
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
