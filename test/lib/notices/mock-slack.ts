// An incoming webhook that rejects what Slack rejects:
// https://api.slack.com/changelog/2016-05-17-changes-to-errors-for-incoming-webhooks

import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { text as readText } from 'node:stream/consumers';
import { serve } from '../../sidecar/tasks/world.ts';
import { until } from '../../sidecar/until.ts';

/** The secret part of the webhook URL. */
export const HOOK_PATH = '/services/T0/B0/hook-canary';

/** Slack truncates longer messages. */
const MAX_TEXT = 40_000;

type Attempt = { readonly id: string; readonly headers: IncomingHttpHeaders; readonly body: string };
type Failure = readonly [status: number, headers?: Record<string, string>];

/** Starts a mock Slack server that stops when the test ends. */
export async function startSlack() {
  const attempts: Attempt[] = [];
  /** The messages posted to the channel. */
  const texts: string[] = [];
  /** Everyone whom Slack would have notified or linked to. */
  const mentions: string[] = [];
  /** Failures to return for the next attempts. */
  const failures: Failure[] = [];
  const origin = await serve(async (request, response) => {
    const { headers, url } = request;
    const body = await readText(request).catch(() => '');
    attempts.push({ id: String(headers['webhook-id']), headers, body });
    const failure = failures.shift();
    if (failure !== undefined) return void response.writeHead(...failure).end();
    if (url !== HOOK_PATH) return void response.writeHead(404).end('no_service');
    const message = parse(request, body);
    if (message === undefined) return void response.writeHead(400).end('invalid_payload');
    const { text } = message;
    if (typeof text !== 'string' || text === '') return void response.writeHead(400).end('no_text');
    mentions.push(...(text.match(/<[^>]*>/g) ?? []));
    texts.push(
      text.slice(0, MAX_TEXT).replaceAll('&lt;', '<').replaceAll('&gt;', '>').replaceAll('&amp;', '&'),
    );
    response.end('ok');
  });
  const shown = (part: string) =>
    until(
      () => texts,
      (all) => all.some((text) => text.includes(part)),
    );
  return { url: new URL(HOOK_PATH, origin), attempts, texts, mentions, failures, shown };
}

function parse({ method, headers }: IncomingMessage, body: string): { readonly text?: unknown } | undefined {
  if (method !== 'POST' || headers['content-type'] !== 'application/json') return undefined;
  try {
    return JSON.parse(body) ?? undefined;
  } catch {
    return undefined;
  }
}
