// Everything around Flyball in one mode: its files, its environment, and one server that plays every upstream and receiver.

import { globSync, readFileSync, statSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';
import { attempt } from '../../../core/common/attempt.ts';
import { flyball, type Running, startFlyball } from '../../cli/flyball.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { createIssuer } from '../../sidecar/identity/token-issuer.ts';
import { serve } from '../../sidecar/observe/otlp/collectors.ts';
import { folderOf } from '../../temporary-folder.ts';
import type { Secrets } from './calls.ts';
import { findSecrets, markerOf, plantSettings, type SecretName } from './markers.ts';

const POLICY = policyOf(
  [
    '{name: paced, unit: Requests, per: [tool], match: {tools: [paced]}, rates: [{limit: 2, window: 1s, burst: 1}]}',
    '{name: scarce, unit: Requests, per: [tool], match: {when: \'call.path.endsWith("/scarce")\'}, budget: {limit: 1, period: Total}}',
    '{name: each, unit: Requests, per: [tool, user], budget: {limit: 1000, period: Total}}',
  ],
  '  restrictedTools: [erase]\n  requireApproval: [{tools: [pay]}]\n  longRunning: [{tools: [report]}]\n',
);

/** What each server may receive besides the secret in its own URL. */
const MEANT_FOR: Partial<Record<SecretName, readonly SecretName[]>> = {
  'model path': ['provider key', 'prompt', 'query', 'withheld argument'],
  FLYBALL_UPSTREAMS: ['tool key', 'provider key', 'bot token', 'hook token', 'query'],
  FLYBALL_OTLP_ENDPOINT: ['collector header'],
};

export type World = Awaited<ReturnType<typeof createWorld>>;

/** Creates a world that ends with the test. */
export async function createWorld() {
  /** The text of each place that must have no secret. */
  const outputs = new Map<string, string>();
  const note = (place: string, text: string): void =>
    void outputs.set(place, (outputs.get(place) ?? '') + text);
  const { origin } = await serve(async (request, response) => {
    const body = (await buffer(request)).toString('latin1');
    const [receiver = 'FLYBALL_UNKNOWN'] = findSecrets(request.url?.split(/[/?]/)[1] ?? '');
    const meant = [receiver, ...(MEANT_FOR[receiver] ?? [])].map(markerOf);
    // A login in the receiver's own URL arrives as a header.
    const head = `${request.url} ${JSON.stringify(request.headers)}`.replace(btoa(`user:${meant[0]}`), '');
    note(`requests to ${receiver}`, (head + body).replaceAll(new RegExp(meant.join('|'), 'g'), ''));
    respond(receiver, request, body, response);
  });
  const issuer = createIssuer('users');
  const folder = folderOf({
    'policy.yaml': POLICY,
    'written/.keep': '',
    'users.json': JSON.stringify({ keys: [issuer.jwk] }),
    'provider.key': `sk-ant-${markerOf('provider key')}`,
    'tool.key': markerOf('tool key'),
    'approval.key': `whsec_${markerOf('approval key')}`,
  });
  const settings = plantSettings(origin);
  const userToken = await issuer.sign({ aud: 'agents' });
  const running: Running[] = [];
  onTestFinished(async () => void (await Promise.all(running.map((each) => each.stop('SIGKILL')))));
  const env: NodeJS.ProcessEnv = {
    ...settings,
    HOME: folder.pathOf('written'),
    XDG_STATE_HOME: folder.pathOf('written/state'),
    ANTHROPIC_BASE_URL: `${origin}/${markerOf('model path')}`,
    OTEL_EXPORTER_OTLP_HEADERS: `x-key=${markerOf('collector header')}`,
    HTTPS_PROXY: `http://user:${markerOf('proxy password')}@127.0.0.1:1`,
    NO_PROXY: '127.0.0.1',
  };
  const secrets: Secrets = {
    bot: markerOf('bot token'),
    hook: markerOf('hook token'),
    query: markerOf('query'),
    prompt: markerOf('prompt'),
    callback: settings.FLYBALL_TASK_WEBHOOKS ?? '',
    userToken,
  };
  return {
    secrets,
    note,
    outputs,
    pathOf: folder.pathOf,
    write: folder.write,
    /** Starts flyball with every secret. Its output is searched once it has ended. */
    start(words: readonly string[], more: NodeJS.ProcessEnv = {}): Running {
      const started = startFlyball(words, { env: { ...env, ...more }, keepsInput: true });
      running.push(started);
      return started;
    },
    /** Runs a command that shows a view, and resolves to its output. */
    async view(...words: string[]): Promise<string> {
      const { out, err } = await flyball(words, { env });
      note(`flyball ${words[0]}`, out + err);
      return out + err;
    },
    /** Ends the processes, last one first. Resolves to every secret in every place, as `SECRET in PLACE`. */
    async findLeaks(): Promise<string[]> {
      const readFiles = (): void => {
        const files = globSync(folder.pathOf('written/**')).filter((file) =>
          statSync(file, { throwIfNoEntry: false })?.isFile(),
        );
        for (const file of files)
          note(file.slice(folder.path.length), attempt(() => readFileSync(file, 'latin1')) ?? '');
      };
      // Some files exist only while their process runs.
      readFiles();
      for (const each of running.toReversed()) {
        if (each.process.spawnargs.includes('--')) each.process.stdin?.end();
        else each.process.kill();
        note(`the log of flyball ${each.process.spawnargs[1]}`, (await each.finished).err);
      }
      readFiles();
      // A signed token cannot contain a marker in plain text, so its signature stands for one.
      const signature = userToken.slice(userToken.lastIndexOf('.') + 1);
      return [...outputs].flatMap(([place, text]) =>
        findSecrets(text.replaceAll(signature, markerOf('user token'))).map(
          (secret) => `${secret} in ${place}`,
        ),
      );
    },
  };
}

function respond(
  receiver: SecretName,
  request: IncomingMessage,
  body: string,
  response: ServerResponse,
): void {
  const send = (status: number, value: object): unknown =>
    response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(value));
  const rejection = { error: { message: `rejected ${request.url} ${JSON.stringify(request.headers)}` } };
  if (receiver === 'model path' && body.includes('haiku'))
    send(401, { error: { message: `invalid key ${request.headers['x-api-key']}` } });
  else if (receiver === 'model path')
    send(200, toMessage(body.includes('"tools"') && !body.includes('tool_result')));
  else if (receiver === 'FLYBALL_UPSTREAMS' && request.url?.includes('/reset')) response.destroy();
  else if (receiver === 'FLYBALL_UPSTREAMS') send(200, {});
  // A receiver fails and quotes the request, because an error is the likeliest message to contain a secret.
  else send(400, rejection);
}

/** A call after signed thinking is the one whose arguments must be saved. */
function toMessage(callsTool: boolean): object {
  const content = callsTool
    ? [
        { type: 'thinking', thinking: 'erase it', signature: 'c2lnbmF0dXJl' },
        { type: 'tool_use', id: 'toolu_1', name: 'erase', input: { path: markerOf('withheld argument') } },
      ]
    : [{ type: 'text', text: 'done' }];
  const usage = { input_tokens: 10, output_tokens: 5 };
  const stop_reason = callsTool ? 'tool_use' : 'end_turn';
  return {
    id: 'msg_1',
    type: 'message',
    role: 'assistant',
    model: 'claude-sonnet-4-5',
    content,
    stop_reason,
    usage,
  };
}
