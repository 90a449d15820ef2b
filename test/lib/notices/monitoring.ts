// The real Prometheus and Alertmanager, on loopback. They are stopped when the test ends.

import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { onTestFinished } from 'vitest';
import { createFolder } from '../../folder.ts';
import { until } from '../../sidecar/until.ts';

/** Finds the first of these programs in PATH. Throws if there is none. */
export function findProgram(names: readonly string[], debianPackage: string): string {
  const found = names.find((name) => spawnSync(name, ['--version']).status === 0);
  if (found === undefined)
    throw new Error(`${names[0]} is not in PATH: install the Debian package ${debianPackage}`);
  return found;
}

/** Starts a server and resolves to its origin once it is ready. */
async function startServer(
  program: string,
  config: object,
  toFlags: (data: string) => string[],
): Promise<string> {
  const folder = createFolder({ 'config.yaml': JSON.stringify(config) });
  const flags = [`--config.file=${folder.pathOf('config.yaml')}`, '--web.listen-address=127.0.0.1:0'];
  const child = spawn(program, [...flags, ...toFlags(folder.pathOf('data'))], {
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  const ended = once(child, 'close');
  onTestFinished(async () => {
    child.kill('SIGKILL');
    await ended;
    folder.remove();
  });
  let log = '';
  child.stderr.on('data', (chunk) => {
    log += chunk;
  });
  const listening = /address=(127\.0\.0\.1:[1-9]\d*)\s/;
  const origin = `http://${
    listening.exec(
      await until(
        () => log,
        (text) => listening.test(text),
      ),
    )?.[1]
  }`;
  await until(
    async () => (await fetch(`${origin}/-/ready`)).text(),
    (text) => !text.includes('Unavailable'),
  );
  return origin;
}

export type Alert = {
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
  readonly endsAt: string;
};

/** Starts an Alertmanager that has no peers and sends no notifications. */
export async function startAlertmanager() {
  const origin = await startServer(
    findProgram(['prometheus-alertmanager', 'alertmanager'], 'prometheus-alertmanager'),
    { route: { receiver: 'nobody' }, receivers: [{ name: 'nobody' }] },
    (data) => [`--storage.path=${data}`, '--cluster.listen-address='],
  );
  /** The alerts that are firing. */
  const alerts = async () => (await (await fetch(`${origin}/api/v2/alerts`)).json()) as Alert[];
  const firing = (...names: string[]) =>
    until(alerts, (all) => String(all.map(({ labels }) => labels.alertname).sort()) === String(names));
  return { url: new URL(origin), alerts, firing };
}

/** Starts Prometheus and resolves to a client for its API. `samples` are lines in the OpenMetrics format to import. */
export async function startPrometheus(config: object, samples: readonly string[] = []) {
  const origin = await startServer(findProgram(['prometheus'], 'prometheus'), config, (data) => {
    if (samples.length > 0) {
      writeFileSync(`${data}.txt`, [...samples, '# EOF\n'].join('\n'));
      const words = ['tsdb', 'create-blocks-from', 'openmetrics', `${data}.txt`, data];
      execFileSync(findProgram(['promtool'], 'prometheus'), words);
    }
    return [`--storage.tsdb.path=${data}`];
  });
  return async <Data>(path: string, query: Record<string, string> = {}): Promise<Data> => {
    const response = await fetch(`${origin}/api/v1/${path}?${new URLSearchParams(query)}`);
    const { data, error } = (await response.json()) as { data: Data; error?: string };
    if (error !== undefined) throw new Error(`${JSON.stringify(query)}: ${error}`);
    return data;
  };
}
