// Commands that `flyball` and `kubectl flyball` share. Each is implemented once against a target: this machine, the
// control plane at --control, or a cluster.

import type { Admin } from '../../lib/admin/admin.ts';
import { adminClient } from '../../lib/admin/client.ts';
import { url } from '../../lib/runtime/setting-parsers.ts';
import type { SettingsTable } from '../../lib/runtime/settings.ts';
import type { Command, Invocation, Positionals, Terminal } from './command.ts';
import { reportingProblems } from './problem-command.ts';
import { postToReplica } from './replica-code.ts';
import { systemUser } from './system-user.ts';

/**
 * The system that a command operates on. Connects lazily, so validate the arguments before calling a method.
 *
 * @example
 * const namespace = namespaceOf(settings) ?? (await target.namespace());
 * const by = await target.user();
 */
export type Target = {
  readonly kind: 'machine' | 'control' | 'cluster';
  /** The value of --control. */
  readonly control?: URL | undefined;
  /** The name under which the user's actions are recorded. */
  user(): Promise<string>;
  /** The namespace of the current kubectl context, or undefined if the target is not a cluster. */
  namespace(): Promise<string | undefined>;
  /**
   * Calls `callback` with an admin client, and resolves to the exit code that it returns. A local target uses the
   * client from `onMachine`, and other targets use a control plane client. In a cluster, `namespace` restricts listing
   * and approving to that namespace.
   *
   * @throws Problem if the target cannot be reached or denies the request.
   */
  withAdmin<LocalAdmin>(
    onMachine: () => LocalAdmin,
    callback: (admin: LocalAdmin | Admin) => Promise<number>,
    namespace?: string,
  ): Promise<number>;
};

/** Defines the --control flag. */
export function controlFlag(doc: string) {
  return { control: { flag: '--control', parser: url('http://127.0.0.1:15592'), doc } } as const;
}

type Help<Table extends SettingsTable> = Pick<Command<Table>, 'usage' | 'description' | 'examples' | 'table'>;

/** A shared command, with separate help and flags for each program. */
type Definition<Own extends SettingsTable, Cluster extends SettingsTable> = Pick<
  Command,
  'name' | 'summary' | 'group' | 'exitCodes'
> & {
  readonly positionals?: Positionals<Own | Cluster>;
  readonly flyball: Help<Own>;
  /**
   * The help and flags for `kubectl flyball`. The cluster selection flags are added automatically, before any
   * `lastFlags`.
   */
  readonly kubectl: Help<Cluster> & { readonly lastFlags?: Partial<Cluster> };
  /**
   * Runs the command and resolves to the exit code. If it throws a Problem, the Problem is printed and determines the
   * exit code.
   */
  run(invocation: Invocation<Own> | Invocation<Cluster>, target: Target): Promise<number>;
};

/** A `flyball` command, plus the definition used to build its `kubectl flyball` counterpart. */
export type AdminCommand<Own extends SettingsTable, Cluster extends SettingsTable> = Command<Own> & {
  readonly definition: Definition<Own, Cluster>;
};

export function adminCommand<Own extends ReturnType<typeof controlFlag>, Cluster extends SettingsTable>(
  definition: Definition<Own, Cluster>,
): AdminCommand<Own, Cluster> {
  const run = async (invocation: Invocation<Own>): Promise<number> =>
    definition.run(invocation, toTarget(invocation.settings.control, invocation.terminal));
  return { ...reportingProblems({ ...definition, ...definition.flyball, run }), definition };
}

/** The control plane at --control, or this machine without it. */
export function toTarget(control: URL | undefined, terminal: Terminal): Target {
  return {
    kind: control === undefined ? 'machine' : 'control',
    control,
    user: async () => systemUser(),
    namespace: async () => undefined,
    withAdmin: async (onMachine, callback) =>
      callback(
        control === undefined
          ? onMachine()
          : adminClient(control, { confirm: (post) => postToReplica(control, terminal, post) }),
      ),
  };
}
