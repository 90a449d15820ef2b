// `kubectl flyball suggest`: suggests initial limits from the decision logs of a namespace's sidecars.

import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Problem } from '../../lib/runtime/problem.ts';
import { string } from '../../lib/runtime/setting-parsers.ts';
import { POD_KEYS } from '../../operator/inject/pod-keys.ts';
import { SIDECAR } from '../../operator/inject/sidecar-container.ts';
import { enforcerOf } from '../../operator/kube/pods/gateway-pod.ts';
import { SIDECAR_SETTINGS } from '../../sidecar/settings/settings.ts';
import type { Terminal } from '../command/command.ts';
import type { PodResource } from '../doctor/resources.ts';
import { SUGGEST_SETTINGS, suggestFrom } from '../suggest/suggest.ts';
import { clusterCommand } from './cluster-command.ts';
import { KUBECTL_SETTINGS, Kubectl, NAMESPACE_SETTING } from './kubectl.ts';

const NAME = 'kubectl flyball suggest';

/** The maximum number of logs fetched concurrently. */
const MAX_CONCURRENT_FETCHES = 4;

export const clusterSuggest = clusterCommand({
  name: 'suggest',
  summary: 'suggest initial limits from the decision logs of pods',
  group: 'policies',
  exitCodes: { 1: 'the logs contain no allowed calls' },
  usage: [
    'suggest [-n NAMESPACE] [-l SELECTOR] [--headroom FACTOR] [--units UNIT,...] [--json | --markdown]',
  ],
  description:
    `Like flyball suggest, but reads the logs of pods annotated ${POD_KEYS.decisionLog.key}: "true". It requires permission\n` +
    'to read their logs. By default, a node retains only the last 10 MiB of each log, and none for deleted pods. To cover a longer\n' +
    'period, run flyball suggest on an export from your log store.',
  examples: [
    [
      'kubectl flyball suggest -n agents > suggested.yaml',
      'then review it, and kubectl apply -f suggested.yaml',
    ],
    ['kubectl flyball suggest -n agents -l app=code-review', 'from selected pods only'],
  ],
  table: {
    namespace: NAMESPACE_SETTING,
    selector: {
      flag: '--selector',
      short: '-l',
      parser: string('SELECTOR'),
      doc: 'Only pods that match this label selector, in kubectl syntax.',
    },
    ...SUGGEST_SETTINGS,
    ...KUBECTL_SETTINGS,
  },
  positionals: { max: 0, hint: (word) => `To read a file, use flyball suggest ${word}` },
  run: async ({ settings, terminal }) => {
    const kubectl = new Kubectl(settings);
    const namespace = settings.namespace ?? (await kubectl.currentNamespace());
    const pods = await findLoggingPods(kubectl, { namespace, selector: settings.selector }, terminal);
    const folder = await mkdtemp(join(tmpdir(), 'flyball-suggest-'));
    try {
      const paths = await fetchLogs(kubectl, { namespace, pods, folder }, terminal);
      const empty = `the pods in ${namespace} have logged no allowed calls; try again after they have made some calls`;
      return await suggestFrom({ paths, command: NAME, empty }, settings, terminal);
    } finally {
      await rm(folder, { recursive: true, force: true });
    }
  },
});

/** The names of the pods that log their decisions. Rejects with a Problem (NOT_FOUND) if there are none. */
async function findLoggingPods(
  kubectl: Kubectl,
  { namespace, selector }: { readonly namespace: string; readonly selector: string | undefined },
  terminal: Terminal,
): Promise<string[]> {
  const chosen = selector === undefined ? [] : [`--selector=${selector}`];
  const printed = await kubectl.run('get', 'pods', `--namespace=${namespace}`, '-o', 'json', ...chosen);
  // The cast is safe: the API server returns this type.
  const { items } = JSON.parse(printed) as { readonly items: readonly PodResource[] };
  const sidecars = items.flatMap((item) => {
    const sidecar = enforcerOf(item);
    const logs = sidecar?.env?.some(({ name }) => name === SIDECAR_SETTINGS.decisionLog.env) === true;
    return sidecar === undefined ? [] : [{ pod: item.metadata.name, logs }];
  });
  const pods = sidecars.filter(({ logs }) => logs).map(({ pod }) => pod);
  const fix = `add the annotation ${POD_KEYS.decisionLog.key}: "true" to their pod template`;
  if (pods.length === 0) {
    const which = selector === undefined ? '' : ` with the labels ${selector}`;
    throw new Problem('NOT_FOUND', `no pods in ${namespace}${which} log their decisions; ${fix}`);
  }
  if (pods.length < sidecars.length)
    terminal.err(
      `${NAME}: warning: skipping ${sidecars.length - pods.length} of ${sidecars.length} pods that do not log decisions; ${fix}\n`,
    );
  return pods;
}

/** Writes each pod's log to a file, and returns the paths. Rejects with the kubectl error if no log can be read. */
async function fetchLogs(
  kubectl: Kubectl,
  { namespace, pods, folder }: { namespace: string; pods: readonly string[]; folder: string },
  terminal: Terminal,
): Promise<string[]> {
  const paths: string[] = [];
  const failures = new Map<string, Problem>();
  const waiting = pods.values();
  const work = async (): Promise<void> => {
    for (const pod of waiting) {
      try {
        const path = join(folder, pod);
        await writeFile(path, await kubectl.run('logs', pod, `--namespace=${namespace}`, '-c', SIDECAR));
        paths.push(path);
      } catch (error) {
        if (!(error instanceof Problem)) throw error;
        failures.set(pod, error);
      }
    }
  };
  await Promise.all(Array.from({ length: MAX_CONCURRENT_FETCHES }, work));
  for (const [pod, problem] of failures) {
    if (paths.length === 0) throw problem;
    terminal.err(`${NAME}: warning: skipping pod ${pod}: ${problem.message}\n`);
  }
  return paths.sort();
}
