// The request of a sample as its client sends it to flyball.

import { hash } from 'node:crypto';
import { sign, toSigningTime } from '../../sidecar/upstream/aws/signature.ts';
import type { Request } from '../raw-client.ts';
import type { Sample } from './samples.ts';

export const AWS_KEYS = { accessKeyId: 'AKIABENCH', secretAccessKey: 'bench' };

/** `flyball` has the sample's upstream, which is at `origin`. */
export function toRequest({ name, path, request, way }: Sample, flyball: string, origin: string): Request {
  const body = JSON.stringify(request);
  if (way === 'proxy') return { url: new URL(`${origin}/${name}${path}`), body, proxy: new URL(flyball) };
  const url = new URL(`${flyball}/upstream/${name}${path}`);
  if (way === 'socket') url.protocol = 'ws:';
  return way === 'signed' ? { url, body, headers: toSignature(url, body) } : { url, body };
}

function toSignature({ host, pathname: target }: URL, body: string): Record<string, string> {
  const time = toSigningTime(Date.now());
  const parts = { method: 'POST', host, target, fields: [], bodyHash: hash('sha256', body) };
  const scope = { region: 'us-east-1', service: 'bedrock', headerNames: ['host'] };
  const [, authorization = ''] = sign(parts, scope, AWS_KEYS, time);
  return { authorization, 'x-amz-date': time };
}
