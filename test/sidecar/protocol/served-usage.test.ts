import { expect, it } from 'vitest';
import { readServedHeaders } from '../../../sidecar/protocol/served-usage.ts';

it("Bedrock's service tier header overrides the tier in the body, but a standard latency header does not", () => {
  expect(readServedHeaders(['X-Amzn-Bedrock-PerformanceConfig-Latency', 'standard'])).toBeUndefined();
  expect(readServedHeaders(['X-Amzn-Bedrock-Service-Tier', 'default'])).toStrictEqual({ tier: undefined });
});
