// The settings for the address of the Kubernetes API server, and for the operator's credentials.

import { Problem } from '../../../lib/runtime/problem.ts';
import { string, url } from '../../../lib/runtime/setting-parsers.ts';
import type { SettingsOf, SettingsTable } from '../../../lib/runtime/settings.ts';

/** Where Kubernetes mounts a pod's service account credentials. */
const OWN_ACCOUNT = '/var/run/secrets/kubernetes.io/serviceaccount';

/** The API server settings. The defaults use the service account of the operator's pod. */
export const API_SETTINGS = {
  kubeconfig: {
    flag: '--kubeconfig',
    env: 'KUBECONFIG',
    parser: string('FILE'),
    doc: 'A kubeconfig file, or a colon-separated list of them, for an operator outside the cluster.',
  },
  kubeContext: {
    flag: '--kube-context',
    env: 'FLYBALL_KUBE_CONTEXT',
    parser: string('NAME'),
    doc: 'The kubeconfig context; defaults to the current context at startup.',
  },
  kubeApi: {
    flag: '--kube-api',
    env: 'FLYBALL_KUBE_API',
    parser: url('https://10.0.0.1:6443'),
    default: 'https://kubernetes.default.svc',
    doc: 'The URL of the API server, used when there is no kubeconfig.',
  },
  kubeCa: {
    flag: '--kube-ca',
    env: 'FLYBALL_KUBE_CA',
    parser: string('FILE'),
    default: `${OWN_ACCOUNT}/ca.crt`,
    doc: 'CA certificates that verify the API server, in PEM; reloaded every minute.',
  },
  kubeToken: {
    flag: '--kube-token',
    env: 'FLYBALL_KUBE_TOKEN',
    parser: string('FILE'),
    default: `${OWN_ACCOUNT}/token`,
    doc: "A file with the operator's service account token; reloaded every minute.",
  },
} as const satisfies SettingsTable;

type ParsedSettings = SettingsOf<typeof API_SETTINGS>;

/** How to reach the API server. A kubeconfig takes precedence over the other three settings. */
export type ApiAddress = Pick<ParsedSettings, 'kubeApi' | 'kubeCa' | 'kubeToken'> & Partial<ParsedSettings>;

/** The in-cluster API server address and service account credentials. */
export const POD_API: ApiAddress = {
  kubeApi: new URL(API_SETTINGS.kubeApi.default),
  kubeCa: API_SETTINGS.kubeCa.default,
  kubeToken: API_SETTINGS.kubeToken.default,
};

/**
 * Resolves the API server's address. `--kube-api`, `--kube-ca` and `--kube-token` override KUBECONFIG, because it is
 * often set for other programs. `origins` maps each given setting to the flag or variable that set it.
 *
 * @throws Problem (INVALID) if the settings contradict each other.
 */
export function toApiAddress(settings: ParsedSettings, origins: ReadonlyMap<string, string>): ApiAddress {
  const { kubeApi, kubeCa, kubeToken, kubeContext } = settings;
  const direct = origins.get('kubeApi') ?? origins.get('kubeCa') ?? origins.get('kubeToken');
  if (direct !== undefined && origins.get('kubeconfig') === API_SETTINGS.kubeconfig.flag)
    throw new Problem('INVALID', `--kubeconfig cannot be combined with ${direct}`);
  const kubeconfig = direct === undefined ? settings.kubeconfig : undefined;
  if (kubeContext !== undefined && kubeconfig === undefined)
    throw new Problem('INVALID', '--kube-context requires --kubeconfig FILE');
  return { kubeApi, kubeCa, kubeToken, kubeconfig, kubeContext };
}
