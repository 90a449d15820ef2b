// The settings of the page of a control plane.

import { hostPort, url } from '../../runtime/setting-parsers.ts';
import type { SettingsOf, SettingsTable } from '../../runtime/settings.ts';

export const PAGE_PORT = 15_598;

const PAGE = { flag: '--page', env: 'FLYBALL_PAGE_LISTEN', parser: hostPort() } as const;

/** Of `flyball control`. */
export const LOCAL_PAGE_SETTINGS = {
  page: {
    ...PAGE,
    doc: `Where to serve the page, on loopback; port 0 = any. By default 127.0.0.1:${PAGE_PORT}, or any port while that one is taken.`,
  },
} as const satisfies SettingsTable;

export const CLUSTER_PAGE_SETTINGS = {
  page: { ...PAGE, default: `*:${PAGE_PORT}`, doc: 'Where to serve the page, to people who sign in.' },
  pageUrl: {
    flag: '--page-url',
    env: 'FLYBALL_PAGE_URL',
    parser: url('https://flyball.example.com'),
    doc: 'Where people reach the page: links begin with it.',
  },
} as const satisfies SettingsTable;

export type ClusterPageSettings = Partial<SettingsOf<typeof CLUSTER_PAGE_SETTINGS>>;
