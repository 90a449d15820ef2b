import { AnthropicBedrock } from '@anthropic-ai/bedrock-sdk';
import { ConverseCommand, ConverseStreamCommand } from '@aws-sdk/client-bedrock-runtime';
import { describe, expect, it, onTestFinished } from 'vitest';
import { DENY_CLASSES, type DenyClass, REASONS } from '../../../../core/denial/denial.ts';
import { mayCarry } from '../../../../core/denial/deny-class.ts';
import { bedrock } from '../../../../sidecar/protocol/bedrock/protocol.ts';
import { InterruptibleResponse } from '../../../../sidecar/protocol/response/interruptible-response.ts';
import { sendResponse, toJsonResponse } from '../../../../sidecar/protocol/response/send-response.ts';
import { HttpServer } from '../../../../sidecar/transport/http1/http-server.ts';
import type { RequestHandler } from '../../../../sidecar/transport/http1/request-handler.ts';
import { Http2Connection } from '../../../../sidecar/transport/http2/http2-connection.ts';
import { sendCall } from '../../../send-call.ts';
import { testClock } from '../../../time/test-clock.ts';
import { untilNothingOpen } from '../../front-ends/http/books.ts';
import { policyOf } from '../../governed.ts';
import { recordWrites } from '../../steps/model-tools/recorded-response.ts';
import { until } from '../../until.ts';
import { askBoto3, type Outcome } from './boto3.ts';
import { CLAUDE, converse, governBedrock, HELLO, ROOMY } from './governed-bedrock.ts';
import { CODEC, frameOf } from './mock/answers.ts';
import { API_KEY } from './mock/signature.ts';

/** The exception that ends the call for each class, or undefined if the SDK retries. */
const ENDS_WITH: Readonly<Record<DenyClass, string | undefined>> = {
  THROTTLED: undefined,
  DEFERRED: 'ServiceQuotaExceededException',
  EXHAUSTED: 'ServiceQuotaExceededException',
  TOO_LARGE: 'ValidationException',
  FORBIDDEN: 'AccessDeniedException',
  INVALID: 'ValidationException',
  UNAUTHENTICATED: 'UnrecognizedClientException',
  UPSTREAM_FAILED: undefined,
  UNAVAILABLE: undefined,
};

/** Denies the first call to each model, with the class that the model is named after. */
async function startDenying(): Promise<string> {
  const asked = new Set<string>();
  const handler: RequestHandler = {
    onRequest: ({ request: { target }, response }) => {
      const denyClass = target.split('/')[2] as DenyClass;
      const reason =
        REASONS.find((each) => mayCarry(denyClass, each) && each !== 'BUDGET_OVERRUN') ?? 'STOPPED';
      const denial = { class: denyClass, reason, waitMs: 100, violations: [], detail: '' };
      const answer = asked.has(target)
        ? toJsonResponse(200, { output: { message: { role: 'assistant', content: [] } }, content: [] })
        : bedrock.toDenialResponse(denial, { decisionId: 'id', wallClockMs: 0, attempt: 1 });
      asked.add(target);
      sendResponse(response, answer);
    },
    onFault: () => ({ status: 400, fields: [], body: Buffer.alloc(0) }),
    onHttp2: (socket, handover) => Promise.resolve(new Http2Connection(socket, handover)),
  };
  const server = new HttpServer(handler, {
    maxHeadBytes: 16_384,
    headMs: 60_000,
    requestMs: 60_000,
    idleMs: 60_000,
  });
  onTestFinished(() => server.close());
  return `http://127.0.0.1:${await server.listen('127.0.0.1', 0)}`;
}

const SDKS: Record<string, (endpoint: string) => Promise<Outcome[]>> = {
  boto3: (endpoint) =>
    askBoto3(
      endpoint,
      DENY_CLASSES.map((each) => `converse:${each}`),
    ),
  'the AWS SDK for JavaScript': async (endpoint) => {
    const client = (await governBedrock()).client({ endpoint });
    const ask = (modelId: string): Promise<Outcome> =>
      client.send(new ConverseCommand({ ...HELLO, modelId })).then(
        ({ $metadata }) => ({ text: '', attempts: $metadata.attempts ?? 0 }),
        ({ name, message, $metadata }) => ({ error: name, text: message, attempts: $metadata.attempts }),
      );
    return Promise.all(DENY_CLASSES.map(ask));
  },
  "Anthropic's SDK": (baseURL) => {
    const { messages } = new AnthropicBedrock({ baseURL, apiKey: 'key' });
    const ask = (model: string): Promise<Outcome> =>
      messages.create({ model, max_tokens: 1, messages: [] }).then(
        () => ({ text: '', attempts: 2 }),
        ({ headers, message }) => ({ error: headers.get('x-amzn-errortype'), text: message, attempts: 1 }),
      );
    return Promise.all(DENY_CLASSES.map(ask));
  },
};

it.each(Object.entries(SDKS))(
  '%s retries retryable denials, and otherwise fails with the denial message',
  async (_, ask) => {
    const expected = DENY_CLASSES.map((each) => ENDS_WITH[each]).map((error) =>
      error === undefined
        ? { attempts: 2, text: expect.any(String) }
        : { attempts: 1, error, text: expect.stringContaining('The call was not executed.') },
    );
    expect(await ask(await startDenying())).toEqual(expected);
  },
);

it('the AWS SDK for JavaScript honours the retry delay', async () => {
  const limit = '{name: one, unit: Requests, rates: [{limit: 1, window: 2s}], onLimit: {action: Deny}}';
  const { client, mock } = await governBedrock({ policies: policyOf([limit]) });
  for (const _ of [1, 2]) await converse(client({ maxAttempts: 2 }), HELLO, false);
  expect(mock.calls).toHaveLength(2);
});

describe.each([
  ['in pass-through mode', ''],
  ['under a tool rule', '  restrictedTools: [delete_file]\n'],
])('a stop that interrupts a stream %s', (_name, rest) => {
  const stopped = policyOf([ROOMY], `${rest}  stops: [{allCalls: true, reason: it loops}]\n`);
  const SAID = 'Stopped by the policy test: it loops.';

  it('raises an exception in the AWS SDK for JavaScript', async () => {
    const { client, mock, governed } = await governBedrock({ policies: policyOf([ROOMY], rest) });
    mock.stallAtBytes = frameOf('messageStart', { role: 'assistant' }).length;
    const { stream } = await client().send(new ConverseStreamCommand(HELLO));
    const read = async (): Promise<void> => {
      for await (const { messageStart } of stream ?? []) if (messageStart) governed.change(stopped);
    };
    await expect(read()).rejects.toMatchObject({
      name: 'ValidationException',
      message: expect.stringContaining(SAID),
    });
    await untilNothingOpen(governed);
  });

  it("raises an exception in boto3 and in Anthropic's SDK", async () => {
    const { endpoint, mock, governed } = await governBedrock({ policies: policyOf([ROOMY], rest) });
    mock.stallAtBytes = 0;
    const { messages } = new AnthropicBedrock({ baseURL: endpoint });
    const stream = await messages.create({ model: CLAUDE, max_tokens: 9, messages: [], stream: true });
    const outcomes = askBoto3(endpoint, [`converse_stream:${CLAUDE}`]);
    await until(
      () => mock.openStreams,
      (open) => open === 2,
    );
    governed.change(stopped);
    await expect(stream[Symbol.asyncIterator]().next()).rejects.toThrow(SAID);
    expect(await outcomes).toMatchObject([{ text: expect.stringContaining(SAID) }]);
  });
});

it('a stop issued in the middle of an event stream frame takes effect when the frame ends', () => {
  const { out, writes } = recordWrites();
  const response = new InterruptibleResponse(out, testClock());
  const frame = frameOf('messageStart', { role: 'assistant' });
  response.begin(200, ['content-type', 'application/vnd.amazon.eventstream']);
  response.write(frame.subarray(0, 5));
  response.interrupt({ response: toJsonResponse(403, { message: 'no' }), event: '' }, () => undefined);
  response.write(Buffer.concat([frame.subarray(5), frame]));
  const { headers } = CODEC.decode(Buffer.concat(writes).subarray(frame.length));
  expect(headers[':exception-type']?.value).toBe('validationException');
});

it.each([
  [400, '{name: none, unit: Requests, rates: [{limit: 0, window: 1h}]}'],
  [429, '{name: once, unit: Requests, budget: {limit: 1, period: Total}}'],
])('returns %i to Claude Code so that it shows the denial message: %s', async (status, limit) => {
  const { endpoint } = await governBedrock({ policies: policyOf([limit]) });
  const ask = () =>
    sendCall(`${endpoint}/model/${CLAUDE}/invoke`, '{}', {
      'user-agent': 'claude-cli/2',
      authorization: `Bearer ${API_KEY}`,
    });
  await (await ask()).text();
  expect((await ask()).status).toBe(status);
});
