// `flyball control --policies PATH --etcd URL`: one replica of the control plane.

import { access, constants } from 'node:fs/promises';
import { hostname } from 'node:os';
import type { PolicyLoad } from '../../core/policy/policy-source.ts';
import type { Confirmation } from '../../lib/admin/confirmation.ts';
import { createClock } from '../../lib/runtime/clock.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { writeHostPort } from '../../lib/runtime/setting-parsers.ts';
import { CONTROL_SETTINGS } from '../../operator/control-settings.ts';
import { OPERATOR_SETTINGS } from '../../operator/kube/operator-settings.ts';
import { PAGE_PORT as USUAL_PORT } from '../../operator/kube/page/page-settings.ts';
import { createOperatorLog } from '../../operator/operator-log.ts';
import type { ReplicaPage } from '../../operator/page/replica-page.ts';
import { ETCD_SETTINGS, toEtcdAddress } from '../../operator/store/etcd-settings.ts';
import { createLoopbackAccess } from '../../sidecar/identity/loopback-access.ts';
import { ACCOUNTS } from '../command/accounts.ts';
import { type Command, EXIT, type Invocation } from '../command/command.ts';
import { restartAs } from '../command/node-flags.ts';
import { untilStopped } from '../command/stop-signal.ts';
import { systemUser } from '../command/system-user.ts';
import { CONFIRMATION, chooseConfirmation, describeCode } from '../confirm/shown-code.ts';
import { PAGE_PORT } from '../local-sidecar/local-page.ts';
import { withCheckedEdits } from '../policy/checked-edits.ts';
import { describeProblems } from '../policy/load-words.ts';
import { createPolicyDirectory } from '../policy/policy-directory.ts';
import { createProcessParser } from '../policy-process/process-parser.ts';

const HOST = '127.0.0.1';

const NO_CODE_WARNING =
  'flyball control: warning: nobody can approve calls, resume agents or change budgets at this replica, because it has no terminal to show a confirmation code: pass --confirmation sha256:HASH (docs/guides/stops-and-runaways.md#the-confirmation-code)\n';

export const CONTROL_PAGE_SETTINGS = {
  pagePort: {
    ...PAGE_PORT,
    doc: `Web UI port on ${HOST}; 0 = any free port, off = disabled. Defaults to ${USUAL_PORT}, or any if that is in use.`,
  },
  confirmation: {
    ...CONFIRMATION,
    doc: 'How you confirm an approval, a resume or a change of a budget. With code, you enter the code that is printed at startup. With sha256:HASH, you enter a code of your own, whose hash is HASH. With none, no code is needed, so any program under this account or one of --accounts can perform actions.',
  },
  accounts: {
    ...ACCOUNTS,
    doc: 'The accounts that may use the web UI and the commands, besides your own and root. See docs/guides/shared-machine.md.',
  },
} as const;

/** The settings that the chart sets when it runs this command as a hub. */
export const CONTROL_POD_SETTINGS = {
  ownEtcd: {
    ...OPERATOR_SETTINGS.ownEtcd,
    doc:
      "Set by the Helm chart for a hub: the name of both etcd's Service and its Secret. The hub creates " +
      'and renews the certificates in that Secret.',
  },
  namespace: { ...OPERATOR_SETTINGS.namespace, doc: 'The namespace of --own-etcd.' },
} as const;

const TABLE = {
  ...CONTROL_SETTINGS,
  ...CONTROL_PAGE_SETTINGS,
  ...CONTROL_POD_SETTINGS,
  ...ETCD_SETTINGS,
} as const;

/** Publishes policies, and manages the limits that sidecars share. */
export const control: Command<typeof TABLE> = {
  name: 'control',
  summary: 'run a control plane replica, to share limits among sidecars',
  group: 'operate',
  usage: ['control --policies PATH --etcd URL[,URL] [settings]'],
  description:
    'Starts a control plane replica in the foreground. Replicas divide the work among themselves, and take over from any\n' +
    'replica that stops. One replica publishes the policies in its folder. All replicas should have the same policies;\n' +
    '/readyz reports differences. Sidecars connect with `flyball serve --control`.\n' +
    'SIGTERM and SIGINT trigger a graceful shutdown: the other replicas take over the shards immediately.',
  examples: [
    ['flyball control --policies policies/ --etcd http://127.0.0.1:2379', 'for sidecars on this machine'],
    [
      'flyball control --policies policies/ --etcd https://etcd:2379 --listen 0.0.0.0:15590 --tls-cert tls.crt --tls-key tls.key --tls-ca ca.crt',
      'for sidecars on other machines',
    ],
  ],
  table: TABLE,
  commonFlags: ['--policies', '--etcd', '--listen', '--advertise', '--health'],
  positionals: {
    max: 0,
    hint: () => 'This command accepts only flags; see flyball control --help',
  },
  run: async (invocation) => {
    const { settings, terminal, fail } = invocation;
    if (settings.policies === undefined)
      return fail('missing policies: pass --policies PATH, a file or a folder', EXIT.usage);
    if (settings.etcd === undefined)
      return fail('missing etcd address: pass --etcd URL, such as http://127.0.0.1:2379', EXIT.usage);
    restartAs('replica', invocation);
    try {
      const confirmation = chooseConfirmation(settings.confirmation, terminal);
      const { replica, close } = await start(invocation, confirmation);
      const stopped = untilStopped();
      const host = settings.health.host === '*' ? '127.0.0.1' : settings.health.host;
      const health = writeHostPort({ host, port: replica.healthPort });
      const clients = settings.clusters === undefined ? 'sidecars' : 'clusters';
      terminal.err(
        `flyball control: listening for ${clients} on ${replica.address}, metrics on http://${health}/metrics\n`,
      );
      terminal.err(describePage(replica.pagePort) + describeCode(confirmation));
      if (confirmation.kind === 'unseen') terminal.err(NO_CODE_WARNING);
      await stopped;
      await close();
      return EXIT.ok;
    } catch (error) {
      return fail(
        describe(error),
        error instanceof Problem && error.code === 'INVALID' ? EXIT.usage : EXIT.failed,
      );
    }
  },
};

type Control = Invocation<typeof TABLE>;

async function start({ settings, terminal }: Control, confirmation: Confirmation) {
  const { policies = [] } = settings;
  const address = toEtcdAddress(settings);
  if (address === undefined) throw new Problem('INVALID', 'missing etcd address: pass --etcd URL');
  // Fail at startup if a path is wrong. After startup, a missing path only leaves the active policies unchanged.
  for (const path of policies) {
    await access(path, constants.R_OK).catch((error: NodeJS.ErrnoException) => {
      throw new Problem(
        'INVALID',
        `cannot read --policies ${path} (${error.code}): expected a file or a folder`,
      );
    });
  }
  // Loaded lazily, to save memory in other commands.
  const { openControlStore } = await import('./control-store.ts');
  const { startReplica } = await import('../../operator/start-replica.ts');
  const { FileAccess } = await import('../../operator/sidecars/file-access.ts');
  const log = createOperatorLog('control');
  const { port } = settings.listen;
  const clock = createClock();
  const fileAccess = await FileAccess.open(settings, log, clock);
  const etcd = await openControlStore(address, settings, log, clock);
  const replica = await startReplica(
    {
      ...settings,
      name: settings.name ?? `${hostname()}:${port === 0 ? process.pid : port}`,
      actor: settings.actor ?? systemUser(),
    },
    {
      clock,
      access: fileAccess,
      store: etcd.store,
      certificates: { ...fileAccess.certificates, ...etcd.certificates },
      source: withCheckedEdits(createPolicyDirectory(policies, createProcessParser())),
      log,
      page: toControlPage(settings, confirmation),
      admins: { confirmation, accounts: settings.accounts },
      policiesRead: (load) => terminal.err(describeLoad(load)),
    },
  ).catch(async (error: unknown) => {
    await etcd.close();
    throw error;
  });
  return { replica, close: () => replica.close().then(etcd.close) };
}

const OTHERS_PUBLISHED =
  'flyball: the valid policies are published; no policy is removed until all policies are valid\n';

function describeLoad(load: PolicyLoad): string {
  return load.kind === 'broken'
    ? `flyball: invalid policies; the previous policies stay active:\n${describeProblems(load)}${load.documents?.length ? OTHERS_PUBLISHED : ''}`
    : load.warnings.map((warning) => `flyball: warning: ${warning}\n`).join('');
}

function describe(error: unknown): string {
  const { code, port } = ((error as Error).cause ?? error) as NodeJS.ErrnoException & {
    readonly port?: number;
  };
  if (code === 'EADDRINUSE')
    return `port ${port} is already in use; choose other ports with --listen, --health and --page-port`;
  if (error instanceof Problem) return error.message;
  return error instanceof Error ? error.message : 'failed to start';
}

// The web UI of `flyball control`. As with `serve`, it serves the owning account, and requires the confirmation code.

/** Returns the web UI's settings. `port` is undefined if the user has not set one. */
function toControlPage(
  { pagePort: port, accounts }: Control['settings'],
  confirmation: Confirmation,
): ReplicaPage | undefined {
  if (port === 'off') return undefined;
  const access = createLoopbackAccess(confirmation, systemUser(), accounts);
  return { address: { host: HOST, port: port ?? USUAL_PORT }, mayMove: port === undefined, access };
}

/** Returns the startup message for the web UI, or '' if it is disabled. */
function describePage(port: number | undefined): string {
  return port === undefined ? '' : `flyball control: the web UI is at http://${HOST}:${port}/\n`;
}
