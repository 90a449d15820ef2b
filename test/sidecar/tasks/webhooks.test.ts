import { createHmac } from 'node:crypto';
import { DatabaseSync } from 'node:sqlite';
import { expect, test } from 'vitest';
import { Secret } from '../../../lib/runtime/secret.ts';
import { webhookKeys } from '../../../lib/runtime/webhook-keys.ts';
import { SILENT } from '../../silent-log.ts';
import { idle, useVirtualTime } from '../../time/virtual-time.ts';
import { createState, startRecorder, startWorld, WEBHOOK_KEY } from './world.ts';

useVirtualTime();

const KEYS = [WEBHOOK_KEY, Buffer.alloc(24, 1)];
const allowing = (url: URL) => ({ taskWebhooks: [url], taskWebhookKeys: new Secret(KEYS) });

test("posts the task's completion without its result, signed with each key", async () => {
  const receiver = await startRecorder((response) => response.end());
  const { tool, submit } = await startWorld({ settings: allowing(receiver.url) });
  const { task } = await submit({ 'flyball-callback': receiver.url.href });
  (await tool.call()).response.end('confidential');
  const { headers, body } = await receiver.call();
  const signed = `${headers['webhook-id']}.${headers['webhook-timestamp']}.${body}`;
  const signatures = KEYS.map((key) => `v1,${createHmac('sha256', key).update(signed).digest('base64')}`);
  expect(headers['webhook-signature']).toBe(signatures.join(' '));
  expect(JSON.parse(body).data).toEqual({ taskId: task.taskId, status: 'succeeded', executed: true });
});

test('denies a URL that does not exactly match the allowlist, and does not run the tool', async () => {
  const [{ url }, other] = [await startRecorder(), await startRecorder()];
  const { tool, submit } = await startWorld({ settings: allowing(url) });
  for (const callback of [
    other.url.href,
    `${url}below`,
    `${url}?a`,
    `http://${url.host}@${other.url.host}/`,
    '',
  ])
    expect((await submit({ 'flyball-callback': callback })).status).toBe(403);
  expect(tool.calls).toHaveLength(0);
});

test('a redirect is not followed, and the same event is sent again later', async () => {
  const other = await startRecorder((response) => response.end());
  const receiver = await startRecorder((response) =>
    response.writeHead(307, { location: other.url.href }).end(),
  );
  const settings = { ...allowing(receiver.url), state: createState() };
  const { submit, cancel, metrics, sidecar } = await startWorld({ settings });
  await cancel((await submit({ 'flyball-callback': receiver.url.href })).task);
  await idle();
  expect(await metrics()).toContain('flyball_task_webhooks_total{outcome="failed"} 1');
  await sidecar.close();
  await startWorld({ settings });
  expect((await receiver.call(1)).body).toBe((await receiver.call()).body);
  expect(other.calls).toHaveLength(0);
});

test.each(['a digest', 'the URL, as 0.7 saved it'])(
  'a webhook with a secret path is retried from %s',
  async (form) => {
    const receiver = await startRecorder((response) => response.writeHead(500).end());
    const url = new URL('/hooks/9f2c4e7a', receiver.url);
    const settings = { ...allowing(url), state: createState() };
    const { submit, cancel, sidecar } = await startWorld({ settings });
    await cancel((await submit({ 'flyball-callback': url.href })).task);
    await idle();
    await sidecar.close();
    const database = new DatabaseSync(`${settings.state}/tasks.db`);
    expect(database.prepare("SELECT json ->> 'callback' AS id FROM task").get()?.id).toMatch(/^sha256:\w+$/);
    if (form !== 'a digest')
      database.prepare("UPDATE task SET json = json_set(json, '$.callback', ?)").run(url.href);
    database.close();
    await startWorld({ settings });
    expect((await receiver.call(1)).body).toBe((await receiver.call()).body);
  },
);

test('the warning for a failed delivery names its task', async () => {
  const receiver = await startRecorder((response) => response.writeHead(500).end());
  const warnings: unknown[] = [];
  const log = { ...SILENT, warn: (_message: string, fields?: object) => warnings.push(fields) };
  const { submit, cancel, metrics } = await startWorld({ settings: allowing(receiver.url), log });
  const { task } = await cancel((await submit({ 'flyball-callback': receiver.url.href })).task);
  await idle();
  expect(await metrics()).toContain('flyball_task_webhooks_total{outcome="failed"} 1');
  expect(warnings).toContainEqual(expect.objectContaining({ name: task.taskId, status: 500 }));
});

test('completions beyond the concurrency limit are sent without waiting for the next sweep', async () => {
  const receiver = await startRecorder();
  const { submit, cancel } = await startWorld({ settings: allowing(receiver.url) });
  for (let at = 0; at < 65; at++)
    await cancel((await submit({ 'flyball-callback': receiver.url.href })).task);
  await receiver.call(63);
  (await receiver.call()).response.end();
  expect(JSON.parse((await receiver.call(64)).body).data.status).toBe('cancelled');
});

test('an unresponsive receiver does not block shutdown', async () => {
  const receiver = await startRecorder();
  const failures: string[] = [];
  const log = { ...SILENT, error: (message: string) => failures.push(message) };
  const { submit, sidecar } = await startWorld({ settings: allowing(receiver.url), log });
  await submit({ 'flyball-callback': receiver.url.href });
  await sidecar.close();
  expect(JSON.parse((await receiver.call()).body).data.reason).toBe('WORKER_LOST');
  expect(failures).toEqual([]);
});

test('webhooks need a key of at least 24 bytes', async () => {
  const { url } = await startRecorder();
  await expect(startWorld({ settings: { taskWebhooks: [url] } })).rejects.toThrow(
    'FLYBALL_TASK_WEBHOOK_KEYS',
  );
  expect(webhookKeys().parse('whsec_c2hvcnQ=').kind).toBe('invalid');
  expect(webhookKeys().parse(KEYS.map((key) => `whsec_${key.toString('base64')}`).join())).toMatchObject({
    value: KEYS,
  });
});
