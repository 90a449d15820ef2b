// The HTTP server for signed answers to approval requests. Only the first answer counts, so a replay changes nothing.

import type { IncomingMessage, Server } from 'node:http';
import { text } from 'node:stream/consumers';
import { toAnswerer } from '../../admin/admin.ts';
import type { ApprovalKeeper } from '../../admin/approval-keeper.ts';
import type { AnswerOutcome } from '../../core/approval/approval-list.ts';
import type { Log } from '../../runtime/log.ts';
import { createServer } from '../../runtime/node-http.ts';
import { parseJsonMap } from '../store/json-map.ts';
import type { WebhookSigner } from './webhook-signer.ts';

type Parts = { readonly keeper: ApprovalKeeper; readonly signer: WebhookSigner; readonly log: Log };

type HttpReply = readonly [status: number, detail: string];

const PATH = '/v1/approvals/answer';
const MAX_BODY_BYTES = 4_096;
const MAX_CONNECTIONS = 128;
const TIMEOUT_MS = 5_000;

/** Creates the server without listening. */
export function createAnswerServer(parts: Parts): Server {
  const limits = {
    headersTimeout: TIMEOUT_MS,
    requestTimeout: TIMEOUT_MS,
    connectionsCheckingInterval: 1_000,
  };
  const server = createServer(limits, async (request, response) => {
    const [status, detail] = await toReply(request, parts).catch((error: unknown): HttpReply => {
      parts.log.warn('a signed answer to an approval request was not taken', { error });
      return [503, 'It could not be taken: the log of the replica says why. Send it again.'];
    });
    response.on('error', () => undefined);
    response.writeHead(status, { 'content-type': 'application/json', connection: 'close' });
    response.end(`${JSON.stringify({ status, detail })}\n`);
  });
  server.maxConnections = MAX_CONNECTIONS;
  return server;
}

async function toReply(request: IncomingMessage, { keeper, signer }: Parts): Promise<HttpReply> {
  if (request.method !== 'POST' || request.url !== PATH) return [404, `Send answers by POST to ${PATH}.`];
  if (!(Number(request.headers['content-length']) <= MAX_BODY_BYTES))
    return [413, `Send at most ${MAX_BODY_BYTES} bytes, with Content-Length.`];
  const body = await text(request);
  if (!(await signer.verify(request.headers, body)))
    return [401, 'webhook-signature is wrong, or webhook-timestamp is more than 5 minutes from now.'];
  const { id, answer, by, amount } = parseJsonMap(body);
  const isAmount = amount === undefined || typeof amount === 'string';
  if (typeof id !== 'string' || (answer !== 'approve' && answer !== 'deny') || !isAmount)
    return [400, 'Send {"id": "...", "answer": "approve" or "deny", "by": "..."}; "amount" is a string.'];
  const givenAnswer = { id, amount, isYes: answer === 'approve', by: `${toAnswerer(by)} (webhook)` };
  return describe(await keeper.answer(givenAnswer, true));
}

function describe(result: AnswerOutcome): HttpReply {
  switch (result.outcome) {
    case 'done':
      return [200, 'The answer is stored.'];
    case 'unknown':
      return [404, 'There is no such request: it may have ended.'];
    case 'failed':
      return [503, `The answer is stored, but ${result.problem}.`];
    case 'invalid':
      return [400, `"amount" ${result.problem}.`];
    default:
      return [409, `The request has an answer of ${result.approval.by}, which stays.`];
  }
}
