// `flyball inject -f FILE`: adds the sidecar to workloads before they are applied, using the code of the webhook.

import { readFile } from 'node:fs/promises';
import { posix } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { name } from '../../lib/runtime/name-parsers.ts';
import { describeFirstOdd } from '../../lib/runtime/odd-character.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { string } from '../../lib/runtime/setting-parsers.ts';
import { decodeText, toPlainLines } from '../../lib/runtime/text-file.ts';
import type { InjectionPlace } from '../../operator/inject/injection.ts';
import {
  INJECTION_SETTINGS,
  type InjectionSettings,
  toInjectionSettings,
} from '../../operator/inject/injection-settings.ts';
import { POD_KEYS } from '../../operator/inject/pod-keys.ts';
import { injectOrUpdate } from '../../operator/inject/reinjection.ts';
import { findSidecar } from '../../operator/inject/sidecar-container.ts';
import { PROVIDERS } from '../../sidecar/protocol/providers.ts';
import { SIDECAR_SETTINGS } from '../../sidecar/settings/settings.ts';
import { type Command, EXIT, type Terminal } from '../command/command.ts';
import { reportingProblems } from '../command/problem-command.ts';
import { type InjectedPod, injectYaml } from './inject-yaml.ts';

/** The flag that specifies the input manifests. */
export const INJECT_FILE = {
  flag: '-f',
  parser: string('FILE'),
  doc: 'Workloads as YAML or JSON; - is standard input.',
} as const;

const TABLE = {
  file: INJECT_FILE,
  ...INJECTION_SETTINGS,
  namespace: {
    flag: '--namespace',
    parser: name(),
    default: 'default',
    doc: 'Namespace for workloads that do not specify one.',
  },
  namespaceLabels: SIDECAR_SETTINGS.namespaceLabels,
} as const;

const MAX_LINE = 4_096;

/** Prints the input workloads with sidecars injected. */
export const inject: Command<typeof TABLE> = reportingProblems({
  name: 'inject',
  summary: 'inject the sidecar into Kubernetes workloads',
  group: 'operate',
  exitCodes: { 1: 'the file is invalid, or a workload was rejected' },
  usage: ['inject -f FILE|- --sidecar-image IMAGE --sidecar-control URL [settings]'],
  description:
    'Reads workloads and prints them with the sidecar injected, as the webhook does in a namespace with the label\n' +
    `${POD_KEYS.injectLabel.key}=enabled. Everything else is printed unchanged. A report is written to standard error.\n` +
    'A sidecar from an earlier injection is replaced with one for the current settings and annotations.\n' +
    "`kubectl flyball inject` does the same with the cluster's settings.\n" +
    'These pod labels and annotations configure the sidecar:\n' +
    Object.values(POD_KEYS)
      .map(({ key, kind, parser, doc }) => `  ${kind} ${key}: ${parser.form}\n    ${withoutLinks(doc)}`)
      .join('\n'),
  examples: [
    ['flyball inject -f agent.yaml | kubectl apply -f -', 'image and control plane from the environment'],
    ['kubectl get deploy coder -o yaml | flyball inject -f - | kubectl apply -f -', 'a running workload'],
  ],
  table: TABLE,
  positionals: { max: 0, hint: (word) => `To read a file, use -f ${word}` },
  problemExitCode: EXIT.usage,
  run: async ({ settings, terminal }) => {
    const { file } = settings;
    if (file === undefined)
      throw new Problem('INVALID', 'missing -f FILE. For example: flyball inject -f agent.yaml');
    if (settings.image === undefined || settings.control === undefined)
      throw new Problem(
        'INVALID',
        'pass --sidecar-image and --sidecar-control, or use `kubectl flyball inject`, which reads them from the cluster',
      );
    const namespaceLabels = Object.fromEntries(settings.namespaceLabels ?? []);
    return injectFile(file, terminal, {
      settings: toInjectionSettings(settings, PROVIDERS),
      placeOf: (namespace = settings.namespace) => ({ namespace, namespaceLabels }),
    });
  },
});

/** Information about the cluster in which the workloads will run. */
export type InjectionTarget = {
  readonly settings: InjectionSettings;
  /** Describes a workload's namespace. `namespace` is undefined if the manifest omits it. */
  placeOf(namespace: string | undefined): InjectionPlace;
};

/**
 * Prints the workloads in a file with sidecars injected, as if their namespace were labelled for injection. Returns the
 * exit code.
 *
 * @throws Problem (INVALID) if the file cannot be read.
 */
export async function injectFile(
  file: string,
  terminal: Terminal,
  { settings, placeOf }: InjectionTarget,
): Promise<number> {
  const text = await read(file);
  const injected = injectYaml(text, ({ pod, namespace }, declared) => {
    const place = placeOf(namespace);
    // The admission policy compares these with the labels that the namespace has once the file is applied.
    const namespaceLabels = { ...place.namespaceLabels, ...declared.get(place.namespace) };
    const injectsByDefault = !(POD_KEYS.injectLabel.key in place.namespaceLabels);
    return injectOrUpdate(pod, { ...place, namespaceLabels, injectsByDefault }, settings);
  });
  const messages =
    injected.kind === 'invalid'
      ? injected.problems
      : [
          ...injected.pods.flatMap(describe),
          ...injected.skipped.map(({ resource, reason }) => `${resource}: unchanged: ${reason}`),
        ];
  for (const line of [...describeOddCharacter(text), ...messages])
    terminal.err(`flyball inject: ${toPrintable(line, MAX_LINE)}\n`);
  if (injected.kind === 'invalid' || injected.pods.some(isRejected)) return EXIT.problems;
  terminal.out(injected.text, 'file');
  return EXIT.ok;
}

async function read(file: string): Promise<string> {
  try {
    return decodeText(await (file === '-' ? buffer(process.stdin) : readFile(file)));
  } catch (error) {
    throw new Problem('INVALID', `cannot read ${file}`, error);
  }
}

/** Warns about unusual characters instead of rejecting them: kubectl accepts them, and a ConfigMap may need them. */
function describeOddCharacter(text: string): string[] {
  const odd = describeFirstOdd(toPlainLines(text));
  return odd === undefined ? [] : [`warning: ${odd}`];
}

function isRejected({ injection }: InjectedPod): boolean {
  return injection.kind === 'refused';
}

function describe({ found: { resource, pod }, injection }: InjectedPod): string[] {
  const action = findSidecar(pod) < 0 ? 'injected' : 'updated';
  switch (injection.kind) {
    case 'injected':
      return [`${resource}: ${action}`, ...injection.warnings.map((each) => `${resource}: warning: ${each}`)];
    case 'skipped':
      return [`${resource}: unchanged: ${injection.reason}`];
    case 'refused':
      return [`${resource}: rejected: ${injection.problem}`];
  }
}

/**
 * Replaces Markdown links with plain documentation paths. The text has links because it was written for
 * docs/reference/pods.md.
 */
function withoutLinks(text: string): string {
  return text.replaceAll(
    /\[(.+?)\]\((.+?)\)/g,
    (_, words: string, target: string) => `${words} (${posix.join('docs/reference', target)})`,
  );
}
