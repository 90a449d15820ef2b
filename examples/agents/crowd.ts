// Many agents that start at once and call the model once, each on its own connection. Like the official SDKs, they
// announce their deadline and retry a denied call twice, at the announced time. A real SDK is not used: one process
// cannot start a thousand of its clients within a second. NAME in CROWD_BASE_URL is replaced by the name of each agent.
// Prints a Crowd as JSON.

import type { IncomingMessage } from 'node:http';
import { setTimeout as pause } from 'node:timers/promises';
import { type Crowd, NAMES } from '../crowd/findings.ts';
import { post } from './post.ts';

/** The agents' start times are spread over this interval. */
const START_MS = 500;
const DEADLINE_S = 600;
const REPEATS = 2;
const BODY = JSON.stringify({ model: 'gpt-5-mini', messages: [{ role: 'user', content: 'What next?' }] });

const startMs = performance.now();
const beganMs: number[] = [];
const doneMs: number[] = [];
await Promise.all(NAMES.map((name, i) => pause((START_MS * i) / NAMES.length).then(() => work(name))));
console.log(JSON.stringify({ beganMs, doneMs } satisfies Crowd));

async function work(name: string): Promise<void> {
  beganMs.push(performance.now() - startMs);
  for (let repeats = 0; ; repeats += 1) {
    const { statusCode, headers } = await ask(name);
    if (statusCode === 200) doneMs.push(performance.now() - startMs);
    if (statusCode !== 429 || repeats === REPEATS) return;
    await pause(1_000 * Number(headers['retry-after'] ?? 1));
  }
}

function ask(name: string): Promise<IncomingMessage> {
  const url = `${process.env.CROWD_BASE_URL?.replace('NAME', name)}/chat/completions`;
  const headers = {
    'content-type': 'application/json',
    authorization: `Bearer ${name}`,
    'x-stainless-timeout': DEADLINE_S,
  };
  return post(url, BODY, { headers, agent: false });
}
