// Settings for the operator's web UI.

import { hostPort, url } from '../../../lib/runtime/setting-parsers.ts';
import type { SettingsOf, SettingsTable } from '../../../lib/runtime/settings.ts';

export const PAGE_PORT = 15_598;

export const CLUSTER_PAGE_SETTINGS = {
  page: {
    flag: '--page-listen',
    env: 'FLYBALL_PAGE_LISTEN',
    parser: hostPort(),
    default: `*:${PAGE_PORT}`,
    doc: 'Where to serve the web UI, which requires sign-in.',
  },
  pageUrl: {
    flag: '--page-url',
    env: 'FLYBALL_PAGE_URL',
    parser: url('https://flyball.example.com'),
    doc: 'The external URL of the web UI, used as the base of links.',
  },
} as const satisfies SettingsTable;

export type ClusterPageSettings = Partial<SettingsOf<typeof CLUSTER_PAGE_SETTINGS>>;
