// The viewer's session: sign-in and sign-out.

import { signal } from '@preact/signals';
import type { SessionReply } from '../../../core/page/page-api.ts';
import { read, send, toUrl } from './request.ts';

const RETRY_MS = 2_000;

/** The current session, or undefined until the server has responded. */
export const session = signal<SessionReply | undefined>(undefined);
/** Error messages from loading the session and from signing in by link. */
export const sessionProblem = signal('');
export const linkProblem = signal('');

/** Signs in with the link that opened the page, or that is pasted into its tab later, and reads the session. */
export function startSession(): void {
  addEventListener('hashchange', () => void enter());
  void enter();
}

async function enter(): Promise<void> {
  const token = new URLSearchParams(location.hash.slice(1)).get('link');
  if (token !== null) {
    // Remove the token first: URLs get copied, bookmarked and seen on shared screens.
    history.replaceState(null, '', location.pathname + location.search);
    linkProblem.value = await signIn(token);
  }
  while (!(await readSession())) await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
}

/** Reads the session. False if the request failed. */
export async function readSession(): Promise<boolean> {
  const reply = await read<SessionReply>(toUrl('session'));
  if (reply.kind === 'value') session.value = reply.value;
  sessionProblem.value = reply.kind === 'failed' ? reply.detail : '';
  return reply.kind === 'value';
}

/** Returns '' on success, or an error message. `readSession` then finds who is signed in. */
export async function signIn(token: string): Promise<string> {
  const reply = await send({ method: 'POST', path: 'session', body: { token } });
  if (reply.kind === 'failed') return reply.detail;
  linkProblem.value = '';
  return '';
}

/** Returns '' on success, or an error message. */
export async function signOut(): Promise<string> {
  const reply = await send({ method: 'DELETE', path: 'session' });
  await readSession();
  return reply.kind === 'failed' ? reply.detail : '';
}
