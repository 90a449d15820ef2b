import { expect, it } from 'vitest';
import { idOfDocument, readDocuments } from '../../../operator/registry/policy-document.ts';
import { documentOf } from './sample-documents.ts';

it.each([
  ['RateLimitPolicy', 'team', 'RateLimitPolicy/team/a'],
  ['RateLimitPolicy', undefined, 'RateLimitPolicy/default/a'],
  ['ClusterRateLimitPolicy', undefined, 'ClusterRateLimitPolicy/a'],
])('finds the published id of a %s in the namespace %s', (kind, namespace, id) => {
  const text = JSON.stringify({ ...JSON.parse(documentOf('a')), kind, metadata: { name: 'a', namespace } });
  expect([idOfDocument(text), readDocuments([text])[0]?.policy]).toEqual([id, id]);
});
