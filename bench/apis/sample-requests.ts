// Builds the client request for an API sample, and the flyball flags that are needed to serve it.

import { hash } from 'node:crypto';
import { sign, toSigningTime } from '../../sidecar/upstream/aws/signature.ts';
import type { Request } from '../raw-client.ts';
import { FORM_TYPE, type Sample } from './samples.ts';

export const AWS_KEYS = { accessKeyId: 'AKIABENCH', secretAccessKey: 'bench' };

/** Returns the flyball flags for a sample whose upstream is at `origin`. */
export function toFlags({ name, api, way }: Sample, origin: string): string[] {
  // Declare a tunnel's upstream as HTTPS, because a tunnel to a plain HTTP upstream must contain HTTP requests.
  const url = `${way === 'tunnel' ? origin.replace('http:', 'https:') : origin}/${name}`;
  const flags = ['--upstream', `${name}=${api && `${api}+`}${url}`];
  return way === 'proxy' || way === 'tunnel' ? [...flags, '--forward-proxy'] : flags;
}

/** Builds a plain HTTP/1.1 request to `origin`. */
export function toPlainRequest({ name, path, request }: Sample, origin: string): Request {
  const url = new URL(`${origin}/${name}${path}`);
  if (typeof request === 'string') return { url, body: request, headers: { 'content-type': FORM_TYPE } };
  return { url, body: JSON.stringify(request) };
}

/** Builds a request through `flyball`, whose upstream for this sample is at `origin`. */
export function toRequest(sample: Sample, flyball: string, origin: string): Request {
  const { way, isSigned } = sample;
  const proxy = new URL(flyball);
  if (way === 'proxy') return { ...toPlainRequest(sample, origin), proxy };
  if (way === 'tunnel') return { ...toPlainRequest(sample, origin), proxy, transport: way };
  const plain = toPlainRequest(sample, `${flyball}/upstream`);
  return {
    ...plain,
    ...(way && { transport: way }),
    ...(isSigned && { headers: toSignature(plain.url, plain.body) }),
  };
}

function toSignature({ host, pathname: target }: URL, body: string): Record<string, string> {
  const time = toSigningTime(Date.now());
  const parts = { method: 'POST', host, target, fields: [], bodyHash: hash('sha256', body) };
  const scope = { region: 'us-east-1', service: 'bedrock', headerNames: ['host'] };
  const [, authorization = ''] = sign(parts, scope, AWS_KEYS, time);
  return { authorization, 'x-amz-date': time };
}
