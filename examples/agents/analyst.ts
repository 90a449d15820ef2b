// An agent of `make demo-governor`, on the unchanged `openai` SDK. Each job queries the database at DATABASE_URL, and
// every fifth job then calls the model. Jobs start on schedule, regardless of earlier jobs, and are never retried. The
// SDK reads OPENAI_BASE_URL and OPENAI_API_KEY. The parent process sends orders and receives a report of each job.

import OpenAI from 'openai';
import type { Job, Outcome } from '../governor/books.ts';
import { PATIENCE_MS } from '../governor/scenario.ts';
import { post } from './post.ts';

/**
 * A command from the parent process. Times are Unix milliseconds. `loop` starts a conversation in addition to the jobs.
 * It has its own API key, so that it is billed separately.
 */
export type Order =
  | { readonly kind: 'work'; readonly fromMs: number; readonly toMs: number; readonly jobsPerS: number }
  | { readonly kind: 'loop'; readonly apiKey: string };

/** A message to the parent process. The first one is `ready`. Times are Unix milliseconds. */
export type AnalystReport = 'ready' | Omit<Job, 'agent'>;

const MODEL_EVERY = 5;
/** A prompt of about 20,000 tokens. */
const LONG_TASK = 'Render the meme, and tell me when it is ready. '.repeat(1_700);
/** Statuses that only Flyball returns: neither mock uses them. */
const DENIALS: readonly unknown[] = [403, 429, 503];

const client = new OpenAI({ maxRetries: 0 });
const notifyParent = (report: AnalystReport): void => void process.send?.(report);

// Sending to a parent that has just exited raises an error.
for (const event of ['disconnect', 'error']) process.once(event, () => process.exit());
process.on('message', (order: Order) => {
  if (order.kind === 'loop') return void loop(order.apiKey);
  const { fromMs, toMs, jobsPerS } = order;
  for (let number = 0; number < ((toMs - fromMs) * jobsPerS) / 1_000; number += 1) {
    const dueMs = fromMs + (1_000 * number) / jobsPerS;
    setTimeout(async () => notifyParent({ dueMs, ...(await work(number)) }), Math.max(0, dueMs - Date.now()));
  }
});
// Warm up, because the first calls of a process are slow.
await work(0);
notifyParent('ready');

async function work(number: number): Promise<Pick<Job, 'outcome' | 'lastByteMs'>> {
  const patience = new AbortController();
  const { signal } = patience;
  const timer = setTimeout(() => patience.abort(), PATIENCE_MS);
  let lastByteMs: number | undefined;
  let isStreaming = false;
  const ask = async (): Promise<Outcome> => {
    const { statusCode } = await post(`${process.env.DATABASE_URL}/query`, '{}', { signal });
    if (statusCode !== 200) return DENIALS.includes(statusCode) ? 'shed' : 'failed';
    lastByteMs = Date.now();
    if (number % MODEL_EVERY !== 0) return 'done';
    const messages = [{ role: 'user', content: `What do you make of row ${number}?` } as const];
    const stream = await client.chat.completions.create(
      { model: 'gpt-5-mini', stream: true, messages },
      { signal },
    );
    clearTimeout(timer);
    isStreaming = true;
    for await (const _ of stream);
    return 'done';
  };
  const outcome = await ask().catch((cause: unknown) => (signal.aborted ? 'late' : outcomeOf(cause)));
  clearTimeout(timer);
  return { outcome, lastByteMs: isStreaming ? Date.now() : lastByteMs };
}

/** Classifies a job's error. An error event within a stream has a body but no HTTP status. */
function outcomeOf(cause: unknown): Outcome {
  return cause instanceof OpenAI.APIError &&
    cause.error !== undefined &&
    DENIALS.includes(cause.status ?? 403)
    ? 'shed'
    : 'failed';
}

/** Runs the runaway loop, in which the model keeps polling a render that never finishes. Only a stop ends the loop. */
async function loop(apiKey: string): Promise<void> {
  const own = new OpenAI({ apiKey, maxRetries: 0 });
  const tools = [{ type: 'function', function: { name: 'render_status' } } as const];
  const messages: OpenAI.ChatCompletionMessageParam[] = [{ role: 'user', content: LONG_TASK }];
  for (;;) {
    try {
      const { choices } = await own.chat.completions.create({ model: 'gpt-5', tools, messages });
      for (const { message } of choices) {
        messages.push(message);
        for (const { id } of message.tool_calls ?? [])
          messages.push({ role: 'tool', tool_call_id: id, content: 'still rendering' });
      }
    } catch (cause) {
      if (!(cause instanceof OpenAI.RateLimitError)) return;
    }
  }
}
