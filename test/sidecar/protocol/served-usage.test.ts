import { expect, it } from 'vitest';
import { readServedHeaders } from '../../../sidecar/protocol/served-usage.ts';

it('the body sets the tier when Bedrock reports standard latency, but not a standard tier', () => {
  expect(readServedHeaders(['X-Amzn-Bedrock-PerformanceConfig-Latency', 'standard'])).toBeUndefined();
  expect(readServedHeaders(['X-Amzn-Bedrock-Service-Tier', 'default'])).toStrictEqual({ tier: undefined });
});
