// The ways to run Flyball, what each promises, and the settings that it refuses. The conformance test in test/modes/
// checks every entry, and docs/reference/modes.md shows them.

import { type Sections, table } from './markdown.ts';

export const MODES = {
  run: '[`run`](../start/quick-start.md)',
  'always-on': '[always on](../guides/always-on.md#turn-it-on)',
  serve: '[`serve`](../guides/share-limits.md#several-agents-on-one-machine)',
  join: '[`run --join`](../guides/share-limits.md#add-your-own-limits)',
  gateway: '[gateway](../guides/gateway-linux.md)',
  control: '[`run --control`](../guides/share-limits.md#a-control-plane-without-kubernetes)',
  pod: '[pod](../kubernetes/install.md)',
} as const;

export type Mode = keyof typeof MODES;

/** One way to start an agent. An absent setting has its default. */
export type Cell = {
  readonly mode: Mode;
  readonly forwardProxy?: boolean;
  readonly capture?: 'off' | 'hooks' | 'all';
  readonly baseUrls?: 'override' | 'keep';
  readonly holdKeys?: boolean;
  readonly limitFlags?: boolean;
  /** Whether the user asks to be told about calls that bypass the sidecar. */
  readonly reportsBypasses?: boolean;
};

type ModePromise = { readonly title: string; readonly needs?: Omit<Cell, 'mode'> };

/** A promise holds in every cell that starts and has the settings that it needs. */
export const PROMISES = {
  requests: { title: 'a request limit is enforced' },
  budget: { title: 'a dollar budget is enforced' },
  ceiling: { title: 'a limit on subscription plan usage is enforced' },
  model: { title: 'a forbidden model is never called' },
  tool: { title: "a denied tool call is removed from the model's response" },
  history: { title: 'the usage history records each call exactly once' },
  keys: { title: 'with `--hold-keys`, the agent has no real API key', needs: { holdKeys: true } },
  bypass: { title: 'calls that bypass Flyball are reported', needs: { reportsBypasses: true } },
  flags: { title: 'flags such as `--deny-tools` apply on top of the policies', needs: { limitFlags: true } },
  proxy: {
    title: 'policies also apply to model calls sent via `--forward-proxy`',
    needs: { forwardProxy: true },
  },
} as const satisfies Readonly<Record<string, ModePromise>>;

type Refusal = {
  readonly applies: (cell: Cell) => boolean;
  readonly what: string;
  /** The error at the start contains both texts. */
  readonly cause: string;
  readonly fix: string;
};

export const REFUSALS: readonly Refusal[] = [
  {
    applies: ({ mode, capture, baseUrls, holdKeys, limitFlags, reportsBypasses }) =>
      mode === 'serve' && [capture, baseUrls, holdKeys, limitFlags, reportsBypasses].some(Boolean),
    what: '`flyball serve` with a run-only flag, such as `--hold-keys`',
    cause: 'serve does not start the agent',
    fix: 'pass it to flyball run --join',
  },
  {
    applies: ({ mode, forwardProxy = false }) => mode === 'gateway' && forwardProxy,
    what: 'a gateway with `--forward-proxy`',
    cause: "agents could reach every host in the server's network",
    fix: 'name each host with --upstream on the server',
  },
  {
    applies: ({ mode, limitFlags = false }) => mode === 'control' && limitFlags,
    what: '`--control` with a flag that sets a limit, such as `--budget`',
    cause: 'the control plane stores all policies and budgets of its sidecars',
    fix: 'add the output of --print-policy to its policies',
  },
  {
    applies: ({ capture, baseUrls }) => capture === 'off' && baseUrls === 'keep',
    what: '`--base-urls keep` with `--capture off`, in any mode',
    cause: 'no call would reach the sidecar',
    fix: 'remove one of the two',
  },
];

/** False for settings that cannot be written in this mode. */
export function canBeWritten({ mode, limitFlags }: Cell): boolean {
  return !(mode === 'pod' && limitFlags);
}

function describeCell(cell: Cell): string {
  if (!canBeWritten(cell)) return 'has no flags';
  const refusal = REFUSALS.findIndex(({ applies }) => applies(cell));
  return refusal < 0 ? 'yes' : `refused (${refusal + 1})`;
}

export const MODE_SECTIONS: Sections = {
  modes: table(
    ['promise', ...Object.values(MODES)],
    Object.values<ModePromise>(PROMISES).map(({ title, needs }) => [
      title,
      ...(Object.keys(MODES) as Mode[]).map((mode) => describeCell({ mode, ...needs })),
    ]),
  ),
  refusals: table(
    ['', 'does not start', 'because', 'instead'],
    REFUSALS.map(({ what, cause, fix }, at) => [`${at + 1}`, what, cause, fix]),
  ),
};
