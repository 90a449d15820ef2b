// The labels and annotations with which a pod configures its sidecar. All of them are declared here.

import { spellSetting } from '../../core/common/spelling.ts';
import { didYouMean } from '../../core/policy/did-you-mean.ts';
import type { LabelSet } from '../../core/policy/value/selector.ts';
import { BASE_URL_MODES } from '../../lib/agent-env/base-urls.ts';
import { CALL_SETTINGS, STANDARD_OUTPUT } from '../../lib/agent-env/call-settings.ts';
import { name, upstreams } from '../../lib/runtime/name-parsers.ts';
import { boolean, bytes, oneOf, type SettingParser, urls } from '../../lib/runtime/setting-parsers.ts';
import { describeFix, hideSecrets, type SettingRow, type SettingsOf } from '../../lib/runtime/settings.ts';
import { configMapEntry } from './entry-reference.ts';
import { INJECTION_SETTINGS } from './injection-settings.ts';
import { keyEntries } from './key-entries.ts';
import type { EnvVariable, Pod } from './pod.ts';
import { quantity } from './quantity.ts';

/** One optional label or annotation. */
export type PodKey<T = unknown> = {
  readonly key: string;
  readonly kind: 'label' | 'annotation';
  readonly parser: SettingParser<T>;
  /** The default, as text for the docs. */
  readonly otherwise: string;
  /** A description of one or two sentences. */
  readonly doc: string;
};

const PREFIX = 'flyball.dev/';

/** The annotation in which injection lists the `annotationKeysOf` a pod in a warm pool. Its claim may add others. */
export const INJECTED_WITH = `${PREFIX}injected-with`;

/** Declares the annotation for a sidecar setting, named after the setting's flag. */
function toAnnotation<T>(row: SettingRow<T> & { readonly flag: string }): PodKey<T> {
  const { flag, parser, default: otherwise = '-', doc } = row;
  return { key: PREFIX + flag.slice('--'.length), kind: 'annotation', parser, otherwise, doc };
}

/** Parses `flyball.dev/inject`. The namespace selectors in the chart's webhook.yaml list the values that mean true. */
function injectValue(): SettingParser<boolean> {
  const words = oneOf(['enabled', 'disabled', 'true', 'false']);
  return {
    ...words,
    parse: (text) => {
      const word = words.parse(text);
      return word.kind === 'valid'
        ? { kind: 'valid', value: word.value === 'enabled' || word.value === 'true' }
        : word;
    },
  };
}

export const POD_KEYS = {
  injectLabel: {
    key: `${PREFIX}inject`,
    kind: 'label',
    parser: injectValue(),
    otherwise: "the namespace's label, else disabled",
    doc: 'Whether a pod gets a sidecar. On a namespace it is the default for all its pods.',
  },
  inject: {
    key: `${PREFIX}inject`,
    kind: 'annotation',
    parser: injectValue(),
    otherwise: 'the value of the label',
    doc: "Whether this pod gets a sidecar. If either the pod's label or its annotation opts out, the pod gets no sidecar.",
  },
  gatewayCaller: {
    key: `${PREFIX}gateway-caller`,
    kind: 'label',
    parser: oneOf(['true', 'false']),
    otherwise: 'false',
    doc: 'Marks a pod that sends its calls to the [gateway](../guides/gateway-linux.md) of its namespace. Such a pod ignores the `flyball.dev/inject` label of its namespace, so it gets a sidecar only if the pod itself opts in.',
  },
  agent: {
    key: `${PREFIX}agent`,
    kind: 'annotation',
    parser: name(),
    otherwise: 'the name of the workload',
    doc: 'Name of the agent, for per-agent limits.',
  },
  upstreams: {
    key: `${PREFIX}upstreams`,
    kind: 'annotation',
    parser: { ...upstreams(), hint: 'comma-separated names with URLs, such as mail=http://mail.tools:9000' },
    otherwise: 'none',
    doc: 'Declares tool servers, which the agent then calls at `$FLYBALL_URL/upstream/NAME/`. If `NAME` is `openai`, `anthropic` or `gemini`, the entry sets the URL of that provider instead. To declare another [model server](../guides/local-models.md#name-an-upstream), put its API before the URL, as in `gw=openai+https://gw.example.com/v1`.',
  },
  providerKeys: {
    key: `${PREFIX}provider-keys`,
    kind: 'annotation',
    parser: keyEntries(),
    otherwise: 'the agent keeps its own keys',
    doc: 'The Secrets with [API keys that only the sidecar receives](../kubernetes/security.md#provider-keys). `NAME` is a provider, or [an upstream from `flyball.dev/upstreams`](../guides/hide-api-keys.md#hide-the-credential-of-a-tool). The agent gets a placeholder instead of each key.',
  },
  forwardProxy: {
    key: `${PREFIX}forward-proxy`,
    kind: 'annotation',
    parser: boolean(),
    otherwise: 'false',
    doc: 'Whether the sidecar also acts as [a forward proxy](../guides/restrict-hosts.md), so that HTTP calls to any host go through it.',
  },
  capture: {
    key: `${PREFIX}capture`,
    kind: 'annotation',
    parser: INJECTION_SETTINGS.capture.parser,
    otherwise: 'the chart value `sidecar.capture`, else auto',
    doc: '[Redirects calls to the sidecar](../guides/agents-and-providers.md#capture-in-a-pod) even if the agent ignores the base URL variables. `auto` covers the containers that run a known agent. `hooks` covers Node and Python programs. `all` also covers any program that honors `HTTPS_PROXY`.',
  },
  baseUrls: {
    key: `${PREFIX}base-urls`,
    kind: 'annotation',
    parser: oneOf(BASE_URL_MODES),
    otherwise: 'override',
    doc:
      "Whether injection points the containers' [base URL variables](../explanation/capture.md#base-urls) at the " +
      'sidecar. With `keep`, only `flyball.dev/capture` redirects calls, so it defaults to `all` and may not be ' +
      '`off`.',
  },
  upstreamCa: {
    key: `${PREFIX}upstream-ca`,
    kind: 'annotation',
    parser: configMapEntry(),
    otherwise: 'the CAs that containers mount from volumes',
    doc: 'Additional [CA certificates](../kubernetes/sidecars.md#private-cas) to trust for upstreams, in PEM. `ENTRY` defaults to `ca.crt`.',
  },
  decisionLog: {
    key: `${PREFIX}decision-log`,
    kind: 'annotation',
    parser: boolean(),
    otherwise: 'false',
    doc: 'Whether the sidecar prints [every decision](decision-log.md) as a JSON line.',
  },
  // Larger bodies are not checked for runaways, so a pod may raise this limit but not lower it.
  maxBody: toAnnotation({
    ...CALL_SETTINGS.maxBody,
    parser: bytes(32 * 2 ** 20, 2 ** 30),
    doc: `${CALL_SETTINGS.maxBody.doc} The annotation may not be lower than the default.`,
  }),
  strictCaps: toAnnotation(CALL_SETTINGS.strictCaps),
  awsSigning: toAnnotation(CALL_SETTINGS.awsSigning),
  keyRoutes: toAnnotation(CALL_SETTINGS.keyRoutes),
  websockets: toAnnotation(CALL_SETTINGS.websockets),
  longDenials: toAnnotation(CALL_SETTINGS.longDenials),
  upstreamTimeout: toAnnotation(CALL_SETTINGS.upstreamTimeout),
  streamTimeout: toAnnotation(CALL_SETTINGS.streamTimeout),
  connectTimeout: toAnnotation(CALL_SETTINGS.connectTimeout),
  requestTimeout: toAnnotation(CALL_SETTINGS.requestTimeout),
  headersTimeout: toAnnotation(CALL_SETTINGS.headersTimeout),
  grace: toAnnotation(CALL_SETTINGS.grace),
  taskWebhooks: {
    key: `${PREFIX}task-webhooks`,
    kind: 'annotation',
    parser: urls('http://agent.team-a:8080/hooks/tasks'),
    otherwise: 'none',
    doc: 'The URLs that may be notified when a [task](api.md#tasks) finishes. Requires a Secret named `flyball-task-webhook`, with the signing keys in its entry `keys`.',
  },
  cpuLimit: {
    key: `${PREFIX}sidecar-cpu-limit`,
    kind: 'annotation',
    parser: quantity(),
    otherwise:
      'the chart value `sidecar.cpuLimit`, else [derived from the pod](../kubernetes/sidecars.md#cpu-and-memory-of-sidecars)',
    doc: "The CPU limit of the pod's sidecar.",
  },
} as const satisfies Readonly<Record<string, PodKey>>;

export type PodKeyValues = Partial<SettingsOf<typeof POD_KEYS>>;

export type ReadPodKeys =
  | {
      readonly kind: 'valid';
      readonly values: PodKeyValues;
      /** Warnings about unknown annotations under `flyball.dev/`. */
      readonly warnings: readonly string[];
    }
  | { readonly kind: 'invalid'; readonly problem: string };

/** Parses the labels and annotations of a pod, and reports all problems at once. */
export function readPodKeys({ metadata }: Pod): ReadPodKeys {
  const given = { label: metadata?.labels ?? {}, annotation: metadata?.annotations ?? {} };
  const values: Record<string, unknown> = {};
  const problems: string[] = [];
  for (const [setting, row] of Object.entries(POD_KEYS)) {
    const read = readPodKey<unknown>(row, given[row.kind]);
    if (read?.kind === 'invalid') problems.push(read.problem);
    else if (read !== undefined) values[setting] = read.value;
  }
  if (problems.length > 0) return { kind: 'invalid', problem: problems.join('; ') };
  // Each value was produced by the parser declared for its key, so the types match.
  return { kind: 'valid', values, warnings: Object.keys(given.annotation).flatMap(unknownKey) };
}

/** Parses one key; undefined if it is absent. */
export function readPodKey<T>(
  { key, kind, parser }: PodKey<T>,
  given: LabelSet,
): ReturnType<SettingParser<T>['parse']> | undefined {
  const text = given[key];
  if (text === undefined) return undefined;
  // A manifest that the API server has not validated may contain an unquoted `true`.
  const parsed =
    typeof text === 'string'
      ? parser.parse(text)
      : { kind: 'invalid' as const, problem: 'must be a string; put it in quotes' };
  if (parsed.kind === 'valid') return parsed;
  const shown = typeof text === 'string' ? JSON.stringify(hideSecrets(text, parser)) : text;
  const value = parser.secret ? 'the value' : `the value ${shown}`;
  return {
    kind: 'invalid',
    problem: `${kind} ${key}: ${value} ${parsed.problem}${describeFix(parser, String(text), spellSetting)}`,
  };
}

/** Whether the inject label opts in or out. Undefined if the label is absent or invalid. */
export function readInjectLabel(labels: LabelSet = {}): boolean | undefined {
  const label = readPodKey(POD_KEYS.injectLabel, labels);
  return label?.kind === 'valid' ? label.value : undefined;
}

/** Converts a pod's valid setting annotations to sidecar environment variables. */
export function settingVariables({ metadata }: Pod): EnvVariable[] {
  const given = metadata?.annotations ?? {};
  const log = readPodKey(POD_KEYS.decisionLog, given);
  const proxy = readPodKey(POD_KEYS.forwardProxy, given);
  return [
    ...(proxy?.kind === 'valid' && proxy.value ? [{ name: 'FLYBALL_FORWARD_PROXY', value: 'true' }] : []),
    ...Object.values(CALL_SETTINGS).flatMap((row) => {
      const value = given[toAnnotation<unknown>(row).key];
      return value === undefined ? [] : [{ name: row.env, value }];
    }),
    ...(log?.kind === 'valid' && log.value ? [{ name: 'FLYBALL_DECISION_LOG', value: STANDARD_OUTPUT }] : []),
  ];
}

/** The keys of the annotations that configure injection. */
export function annotationKeysOf(annotations: LabelSet): string[] {
  return Object.values(POD_KEYS).flatMap(({ key, kind }) =>
    kind === 'annotation' && key in annotations ? key : [],
  );
}

function unknownKey(key: string): string[] {
  const known = Object.values(POD_KEYS).map((row) => row.key);
  if (!key.startsWith(PREFIX) || known.some((each) => each === key)) return [];
  const nearest = didYouMean(
    key.slice(PREFIX.length),
    known.map((each) => each.slice(PREFIX.length)),
  );
  const hint = nearest === undefined ? '' : `; did you mean ${PREFIX}${nearest}?`;
  return [`unknown annotation ${key}${hint}`];
}
