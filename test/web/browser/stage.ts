// Serves a scene with the real server and history, and opens a tab on it. Both clocks are frozen.

import type { IncomingMessage } from 'node:http';
import type { Browser, BrowserContextOptions } from 'playwright-core';
import type { UsageHistory } from '../../../core/history/usage-history.ts';
import { openHistory } from '../../../lib/history/sqlite-history.ts';
import { createLoopbackAccess } from '../../../sidecar/identity/loopback-access.ts';
import type { AccessDenial, PageAccess, Viewer } from '../../../web/server/access.ts';
import { createPageServer } from '../../../web/server/page-server.ts';
import { SILENT } from '../../silent-log.ts';
import { VirtualClock } from '../../time/virtual-clock.ts';
import { openTab, type Tab } from './chromium.ts';
import { NOW_MS, type Scene } from './scenes.ts';
import { ScriptedSource } from './scripted-source.ts';

export const [CODE, TOKEN] = ['K7M2', 'token-of-the-lead'];

const LEAD: Viewer = { name: 'lead', reads: 'all', acts: 'all' };
const ANONYMOUS: Viewer = { name: '', reads: 'all', acts: new Set() };
const NOBODY: AccessDenial = { status: 401, detail: 'Sign in first.' };

const isSignedIn = ({ headers }: IncomingMessage): boolean => headers.cookie === 'viewer=lead';
const signingIn = (otherwise: Viewer | AccessDenial): PageAccess => ({
  proof: 'sign-in',
  viewer: async (request) => (isSignedIn(request) ? LEAD : otherwise),
  actor: async (request) => (isSignedIn(request) ? LEAD : NOBODY),
  async signIn(_request, token) {
    if (token === undefined) return 'viewer=; Max-Age=0';
    return token === TOKEN ? 'viewer=lead' : { status: 401, detail: 'That token has expired.' };
  },
});

export const ACCESS = {
  lead: { proof: 'none', viewer: async () => LEAD, actor: async () => LEAD },
  readOnly: {
    proof: 'never',
    viewer: async () => ANONYMOUS,
    actor: async () => ({ status: 403, detail: 'Read only.' }),
  },
  code: createLoopbackAccess({ kind: 'code', code: CODE }, 'lead'),
  signInToRead: signingIn(NOBODY),
  signInToAnswer: signingIn(ANONYMOUS),
} satisfies Record<string, PageAccess>;

export type Stage = Tab & {
  readonly url: string;
  readonly source: ScriptedSource;
  readonly history: UsageHistory;
  readonly clock: VirtualClock;
  /** Loads the page with this query or fragment. */
  visit(rest?: string): Promise<void>;
  /** Advances the server's and the tab's clocks. Due timers in the tab fire once. */
  pass(ms: number): Promise<void>;
  close(): Promise<void>;
};

export async function openStage(
  browser: Browser,
  scene: Scene,
  { access = ACCESS.lead, ...options }: BrowserContextOptions & { readonly access?: PageAccess } = {},
): Promise<Stage> {
  const [clock, history] = [new VirtualClock(NOW_MS), openHistory(undefined)];
  const source = new ScriptedSource(scene, history, clock);
  const [server, tab] = await Promise.all([
    createPageServer({ host: '127.0.0.1', port: 0, source, access, clock, log: SILENT }),
    openTab(browser, { timezoneId: 'UTC', ...options }),
    history.add(scene.sums),
  ]);
  const { page } = tab;
  const url = `http://127.0.0.1:${server.port}/`;
  await page.clock.setFixedTime(NOW_MS);
  return {
    ...tab,
    url,
    source,
    history,
    clock,
    async visit(rest = '') {
      await page.goto(url + rest);
    },
    async pass(ms) {
      clock.advance(ms);
      await page.clock.setFixedTime(clock.wallMs());
      await page.clock.fastForward(ms);
    },
    async close() {
      await page.context().close();
      await Promise.all([server.close(0), history.close()]);
    },
  };
}
