// `kubectl flyball backup save|restore`: the same as `flyball backup`, for the chart's bundled etcd. It needs no
// operator.

import type { TlsFiles } from '../../lib/runtime/grpc-tls.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { ETCD_SETTINGS } from '../../operator/store/etcd-settings.ts';
import { BACKUP_HELP, BACKUP_SETTINGS, runBackupTask, toBackupTask } from '../control/backup.ts';
import { variableOf } from '../doctor/components.ts';
import type { PodResource, WorkloadResource } from '../doctor/resources.ts';
import { clusterCommand } from './cluster-command.ts';
import { findInstallation } from './installation.ts';
import { KUBECTL_SETTINGS, Kubectl, NAMESPACE_SETTING } from './kubectl.ts';
import { withPortForward } from './port-forward.ts';

const CLIENT_PORT = 2379;
const CONTROL_PLANES = [
  '--selector',
  'app.kubernetes.io/name=flyball,app.kubernetes.io/component in (operator,hub)',
];
const MEMBERS = ['--selector', 'app.kubernetes.io/name=flyball,app.kubernetes.io/component=etcd'];

export const clusterBackup = clusterCommand({
  ...BACKUP_HELP,
  usage: [
    'backup save (FILE | FOLDER --keep COUNT)',
    'backup restore (FILE | --snapshot-time TIME) --spent-percent COUNT',
  ],
  examples: [
    ['kubectl flyball backup save flyball.backup', 'while operators are running'],
    ['kubectl flyball backup restore flyball.backup --spent-percent 5', 'with all operators stopped'],
  ],
  table: {
    ...BACKUP_SETTINGS,
    namespace: {
      ...NAMESPACE_SETTING,
      doc: "The namespace of a hub. Defaults to the namespace of the cluster's operators.",
    },
    ...KUBECTL_SETTINGS,
  },
  run: async (invocation) => {
    const task = await toBackupTask(invocation);
    const kubectl = new Kubectl(invocation.settings);
    const controlPlane = await findControlPlane(kubectl, invocation.settings.namespace);
    const { namespace = '' } = controlPlane.metadata;
    const secret = variableOf(controlPlane, 'FLYBALL_OWN_ETCD');
    const prefix = variableOf(controlPlane, ETCD_SETTINGS.etcdPrefix.env) ?? ETCD_SETTINGS.etcdPrefix.default;
    if (secret === undefined)
      throw new Problem(
        'INVALID',
        `this installation uses an external etcd: run \`flyball backup\` with --etcd URL --etcd-prefix ${prefix}`,
      );
    const [name, tls, by] = await Promise.all([
      findMember(kubectl, namespace),
      readTls(kubectl, namespace, secret),
      kubectl.currentUser(),
    ]);
    return withPortForward(kubectl, { namespace, name, ports: [CLIENT_PORT] }, (forward) => {
      const url = new URL(`https://${forward.addressOf(CLIENT_PORT).host}`);
      return runBackupTask(task, { urls: [url], prefix, readTls: () => tls }, by, invocation.terminal);
    });
  },
});

/** Finds the hub or operator Deployment in `namespace`. Defaults to the cluster's operator Deployment. */
async function findControlPlane(kubectl: Kubectl, namespace: string | undefined): Promise<WorkloadResource> {
  if (namespace === undefined) return (await findInstallation(kubectl)).operator;
  const [found, another] = (
    await kubectl.list<WorkloadResource>(['deployments.apps'], ...CONTROL_PLANES)
  ).filter(({ metadata }) => metadata.namespace === namespace);
  if (found !== undefined && another === undefined) return found;
  throw new Problem(
    'NOT_FOUND',
    `namespace "${namespace}" must have exactly one Flyball release: list releases with helm list -A`,
  );
}

async function findMember(kubectl: Kubectl, namespace: string): Promise<string> {
  const member = (await kubectl.list<PodResource>(['pods'], ...MEMBERS)).find(
    ({ metadata, status }) => metadata.namespace === namespace && status?.containerStatuses?.[0]?.ready,
  );
  if (member === undefined)
    throw new Problem('UNAVAILABLE', 'no etcd member is ready: run kubectl flyball doctor to find the cause');
  return member.metadata.name;
}

/**
 * Reads the TLS certificate of the etcd members. The members also use it as their client certificate, so this command
 * can authenticate with it too.
 */
async function readTls(kubectl: Kubectl, namespace: string, secret: string): Promise<TlsFiles> {
  const text = await kubectl.run('get', 'secret', secret, '--namespace', namespace, '-o', 'json');
  // The cast is safe: the API server returns this type.
  const { data = {} } = JSON.parse(text) as { readonly data?: Readonly<Record<string, string>> };
  const read = (name: string): Buffer => Buffer.from(data[name] ?? '', 'base64');
  return { ca: read('ca.crt'), own: { cert: read('tls.crt'), key: read('tls.key') } };
}
