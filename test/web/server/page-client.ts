// Calls the web UI's routes as the browser script does.

import type { ActionReply } from '../../../core/page/action-api.ts';
import type { Overview, ProblemReply } from '../../../core/page/page-api.ts';

export type Acted = Partial<ActionReply & ProblemReply> & { readonly status: number };

/** `texts` holds every response so far. */
export function pageAt(port: number, timeZone = 'UTC', headers: Record<string, string> = {}) {
  const url = (path: string): string =>
    `http://127.0.0.1:${port}/v1/page/${path}${path.includes('timeZone') ? '' : `${path.includes('?') ? '&' : '?'}timeZone=${encodeURIComponent(timeZone)}`}`;
  const texts: string[] = [];
  const send = async <Reply>(path: string, init: RequestInit = {}): Promise<Reply & { status: number }> => {
    const response = await fetch(url(path), { ...init, headers: { ...headers, ...init.headers } });
    const text = await response.text();
    texts.push(text);
    return { ...JSON.parse(text), status: response.status };
  };
  const post = (path: string, body: unknown, more: Record<string, string> = {}) =>
    send<Acted>(path, {
      method: 'POST',
      body: JSON.stringify(body),
      headers: { 'content-type': 'application/json', ...more },
    });
  return {
    url,
    texts,
    send,
    post,
    overview: () => send<Overview>('overview'),
    stop: (namespace: string, agent: string, more?: Record<string, string>) =>
      post('stops', { on: { namespace, agent }, until: null, reason: 'it loops' }, more),
    resume: (id = '') => send<Acted>(`stops/${id}`, { method: 'DELETE' }),
    undo: ({ undo }: Acted) => post('undo', { undo }),
  };
}
