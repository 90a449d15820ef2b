// Who looks at the page.

import { signal } from '@preact/signals';
import type { SessionReply } from '../../../core/page/page-api.ts';
import { read, send, toUrl } from './request.ts';

const RETRY_MS = 2_000;

/** Undefined until the server has told. */
export const session = signal<SessionReply | undefined>(undefined);
/** Why it has not; or why a link has signed nobody in. */
export const sessionProblem = signal('');
export const linkProblem = signal('');

/** Signs in with the link that the page was opened by, or that is pasted into its tab later, and learns who looks. */
export function startSession(): void {
  addEventListener('hashchange', () => void enter());
  void enter();
}

async function enter(): Promise<void> {
  const token = new URLSearchParams(location.hash.slice(1)).get('link');
  if (token !== null) {
    // Before anything else: an address gets copied, bookmarked and seen on shared screens.
    history.replaceState(null, '', location.pathname + location.search);
    linkProblem.value = await signIn(token);
  }
  while (!(await readSession())) await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
}

/** False where the server has not told. */
export async function readSession(): Promise<boolean> {
  const reply = await read<SessionReply>(toUrl('session'));
  if (reply.kind === 'value') session.value = reply.value;
  sessionProblem.value = reply.kind === 'failed' ? reply.detail : '';
  return reply.kind === 'value';
}

/** Gives '', or why it has failed. `readSession` then tells who it is. */
export async function signIn(token: string): Promise<string> {
  const reply = await send({ method: 'POST', path: 'session', body: { token } });
  if (reply.kind === 'failed') return reply.detail;
  linkProblem.value = '';
  return '';
}

/** Gives '', or why it has failed. */
export async function signOut(): Promise<string> {
  const reply = await send({ method: 'DELETE', path: 'session' });
  await readSession();
  return reply.kind === 'failed' ? reply.detail : '';
}
