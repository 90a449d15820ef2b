// The web page of `flyball control`. Like that of `serve`, it listens on loopback and requires the confirmation code.

import { PAGE_PORT as USUAL_PORT } from '../../operator/kube/page/page-settings.ts';
import type { ReplicaPage } from '../../operator/page/replica-page.ts';
import type { Confirmation } from '../../sidecar/identity/confirmation.ts';
import { createLoopbackAccess } from '../../sidecar/identity/loopback-access.ts';
import { systemUser } from '../command/system-user.ts';
import { CONFIRMATION, describeCode } from '../confirm/shown-code.ts';
import { PAGE_PORT } from '../serve/local-page.ts';

const HOST = '127.0.0.1';

export const CONTROL_PAGE_SETTINGS = {
  pagePort: {
    ...PAGE_PORT,
    doc: `Port of the page, on ${HOST}; 0 = any, off = no page. By default ${USUAL_PORT}, or any if that is taken.`,
  },
  confirmation: {
    ...CONFIRMATION,
    doc: 'Who may use the buttons of the page: a person who types the code that the terminal shows at the start (code), or any program on this machine (none).',
  },
} as const;

/** `port` is undefined if the user has not set one. */
export function toControlPage(
  port: number | 'off' | undefined,
  confirmation: Confirmation,
): ReplicaPage | undefined {
  if (port === 'off') return undefined;
  const access = createLoopbackAccess(confirmation, systemUser());
  return { address: { host: HOST, port: port ?? USUAL_PORT }, mayMove: port === undefined, access };
}

/** Lines for the terminal; '' without a page. */
export function describePage(port: number | undefined, confirmation: Confirmation): string {
  if (port === undefined) return '';
  return `flyball control: the page is at http://${HOST}:${port}/\n${describeCode(confirmation)}`;
}
