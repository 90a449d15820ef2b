// The resource AdminRequest: one admin action that `kubectl flyball` sends through the API server, and its reply.

import { API_VERSION } from '../../../core/policy/description.ts';
import type { ProblemCode } from '../../../lib/runtime/problem.ts';

const [GROUP, VERSION] = API_VERSION.split('/');

export const ADMIN_REQUEST = { apiVersion: API_VERSION, kind: 'AdminRequest' } as const;
export const ADMIN_REQUEST_PLURAL = 'adminrequests';
export const ADMIN_REQUESTS_PATH = `/apis/${API_VERSION}/${ADMIN_REQUEST_PLURAL}`;
export const ADMIN_REQUEST_TYPE = `${ADMIN_REQUEST_PLURAL}.${GROUP}`;

/**
 * Matches the name of an AdminRequest. Users may get requests but not list them, so the random part of the name ensures
 * that only the author can read the reply.
 */
export const ADMIN_REQUEST_NAME = /^[a-z]{1,30}-[0-9a-f]{32}$/;

export type AdminRequestSpec = {
  /** The path and query of a route in `lib/admin/admin.ts`. */
  readonly path: string;
  /** The target namespace. Setting it avoids checking the user's access to every namespace. */
  readonly namespace?: string | undefined;
};

/** The status of an AdminRequest. `reply` is the route's JSON, gzipped and base64-encoded. */
export type AdminRequestStatus =
  { readonly reply: string } | { readonly code: ProblemCode; readonly message: string };

const text = (description: string, maxLength?: number) => ({ type: 'string', description, maxLength });

export const ADMIN_REQUEST_CRD = {
  apiVersion: 'apiextensions.k8s.io/v1',
  kind: 'CustomResourceDefinition',
  metadata: { name: ADMIN_REQUEST_TYPE },
  spec: {
    group: GROUP,
    names: { kind: ADMIN_REQUEST.kind, plural: ADMIN_REQUEST_PLURAL },
    scope: 'Cluster',
    versions: [
      {
        name: VERSION,
        served: true,
        storage: true,
        subresources: { status: {} },
        schema: {
          openAPIV3Schema: {
            type: 'object',
            description: 'A kubectl flyball command and its reply. Internal; deleted after about a minute.',
            required: ['spec'],
            properties: {
              spec: {
                type: 'object',
                required: ['path'],
                properties: {
                  path: text('The admin route and its query.', 8_192),
                  namespace: text('The namespace that the request applies to.', 256),
                },
              },
              status: {
                type: 'object',
                properties: {
                  reply: text('JSON, gzip-compressed and Base64-encoded.'),
                  code: text('Why the request failed.'),
                  message: text('The cause and the fix.'),
                },
              },
            },
          },
        },
      },
    ],
  },
};
