// Settings for running a control plane as a hub, or connecting it to one.

import { type SettingParser, string, url } from '../../lib/runtime/setting-parsers.ts';
import type { SettingsOf, SettingsTable } from '../../lib/runtime/settings.ts';

const NAMES: SettingParser<readonly string[]> = {
  ...string('NAME,...'),
  hint: 'comma-separated names, such as eu,us',
  parse: (text) => {
    const names = text.split(',').map((name) => name.trim());
    return names.every((name) => /^\P{Cc}{1,64}$/u.test(name))
      ? { kind: 'valid', value: [...new Set(names)] }
      : { kind: 'invalid', problem: `contains a name that is empty or too long; expected ${NAMES.hint}` };
  },
};

export const HUB_SETTINGS = {
  clusters: {
    flag: '--clusters',
    env: 'FLYBALL_CLUSTERS',
    parser: NAMES,
    doc: "Makes this control plane a hub for the named clusters. A hub serves no sidecars. Each cluster needs a certificate that is signed by --tls-ca and has the cluster's name as its common name. Use the same value on all replicas.",
  },
  hubUrl: {
    flag: '--hub',
    env: 'FLYBALL_HUB',
    parser: url('https://hub.example.com:15590'),
    doc: 'The hub from which budgets with scope AllClusters are drawn. Without a hub, calls under those budgets are denied.',
  },
  hubTls: {
    flag: '--hub-tls',
    env: 'FLYBALL_HUB_TLS',
    parser: string('DIR'),
    doc: "A folder with the hub's ca.crt, and this cluster's tls.crt and tls.key. The files are reloaded for each connection.",
  },
} as const satisfies SettingsTable;

export type HubSettings = Partial<SettingsOf<typeof HUB_SETTINGS>>;
