// Checks the identity in a sidecar's certificate. It is a SPIFFE ID (https://spiffe.io, "SPIFFE-ID" and "X509-SVID"),
// the only URI among its names: spiffe://DOMAIN/ns/NAMESPACE/pod/NAME. Without `/pod/NAME` it covers a whole namespace.

import type { PeerCertificate } from 'node:tls';
import { Problem } from '../../runtime/problem.ts';
import type { SidecarIdentity } from './sidecar-hello.ts';

/** Names as Node writes them, separated by commas; one that has a comma itself is in quotes. */
const NAMES = /([^:]+):("(?:[^"\\]|\\.)*"|[^",]*)(?:, |$)/gy;

const SPIFFE = /^spiffe:\/\/[^/]+/i;
const NAMESPACE = /^\/ns\/([^/]+)/;
const POD = /^\/ns\/[^/]+\/pod\/([^/]+)/;

/**
 * Throws a Problem (FORBIDDEN) if the certificate names another sidecar. A certificate without a recognized name is
 * valid for any sidecar, like a token.
 */
export function checkCertificate(
  certificate: PeerCertificate | undefined,
  { namespace, name }: Pick<SidecarIdentity, 'namespace' | 'name'>,
): void {
  const names = certificate?.subjectaltname ?? '';
  const ids = [...names.matchAll(NAMES)].flatMap(([, kind, text = '']) =>
    kind === 'URI' && SPIFFE.test(text) ? text : [],
  );
  if (ids.length !== 1 && /spiffe:/i.test(names))
    throw new Problem('FORBIDDEN', 'the certificate must have one SPIFFE ID that can be read');
  const [id = ''] = ids;
  const path = id.replace(SPIFFE, '');
  const isOther = [[NAMESPACE, namespace] as const, [POD, name] as const].some(
    ([part, said]) => (part.exec(path)?.[1] ?? said) !== said,
  );
  if (isOther)
    throw new Problem(
      'FORBIDDEN',
      `the certificate is that of ${id}, and the sidecar says it is ${namespace}/${name}`,
    );
}
