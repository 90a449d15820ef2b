// Commands that `flyball` and `kubectl flyball` share. Each is written once, over a target: this machine, the control
// plane at --control, or a cluster.

import type { Admin } from '../../lib/admin/admin.ts';
import { adminClient } from '../../lib/admin/client.ts';
import { url } from '../../lib/runtime/setting-parsers.ts';
import type { SettingsTable } from '../../lib/runtime/settings.ts';
import type { Command, Invocation, Positionals } from './command.ts';
import { reportingProblems } from './problem-command.ts';
import { systemUser } from './system-user.ts';

/** Where a command acts. Nothing is contacted until a method is called, so check the arguments first. */
export type Target = {
  readonly kind: 'machine' | 'control' | 'cluster';
  /** The address that --control gave. */
  readonly control?: URL | undefined;
  /** The name under which the user's actions are recorded. */
  user(): Promise<string>;
  /** The namespace of kubectl's context. Only a cluster has one. */
  namespace(): Promise<string | undefined>;
  /**
   * Calls `use` with the control plane, or on this machine with what `onMachine` makes. Resolves to its exit code.
   * In a cluster, `namespace` narrows what it lists and answers.
   */
  withAdmin<LocalAdmin>(
    onMachine: () => LocalAdmin,
    use: (admin: LocalAdmin | Admin) => Promise<number>,
    namespace?: string,
  ): Promise<number>;
};

/** The flag --control. */
export function controlFlag(doc: string) {
  return { control: { flag: '--control', parser: url('http://127.0.0.1:15592'), doc } } as const;
}

type Help<Table extends SettingsTable> = Pick<Command<Table>, 'usage' | 'description' | 'examples' | 'table'>;

/** A command with its help and flags in each program. */
type Definition<Own extends SettingsTable, Cluster extends SettingsTable> = Pick<
  Command,
  'name' | 'summary' | 'group' | 'exitCodes'
> & {
  readonly positionals?: Positionals<Own | Cluster>;
  readonly flyball: Help<Own>;
  /** `kubectl flyball` adds the flags that select the cluster, before any `lastFlags` of the table. */
  readonly kubectl: Help<Cluster> & { readonly lastFlags?: Partial<Cluster> };
  /** Resolves to the exit code. A Problem is printed, and sets the exit code. */
  run(invocation: Invocation<Own> | Invocation<Cluster>, target: Target): Promise<number>;
};

/** A command of `flyball`, and the definition from which `kubectl flyball` makes its own. */
export type AdminCommand<Own extends SettingsTable, Cluster extends SettingsTable> = Command<Own> & {
  readonly definition: Definition<Own, Cluster>;
};

export function adminCommand<Own extends ReturnType<typeof controlFlag>, Cluster extends SettingsTable>(
  definition: Definition<Own, Cluster>,
): AdminCommand<Own, Cluster> {
  const run = async (invocation: Invocation<Own>): Promise<number> =>
    definition.run(invocation, toTarget(invocation.settings.control));
  return { ...reportingProblems({ ...definition, ...definition.flyball, run }), definition };
}

function toTarget(control: URL | undefined): Target {
  return {
    kind: control === undefined ? 'machine' : 'control',
    control,
    user: async () => systemUser(),
    namespace: async () => undefined,
    withAdmin: async (onMachine, use) => use(control === undefined ? onMachine() : adminClient(control)),
  };
}
