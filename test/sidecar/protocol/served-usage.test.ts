import { expect, it } from 'vitest';
import { readServedHeaders } from '../../../sidecar/protocol/served-usage.ts';

it("Bedrock's standard latency leaves the tier to the body, and a standard tier does not", () => {
  expect(readServedHeaders(['X-Amzn-Bedrock-PerformanceConfig-Latency', 'standard'])).toBeUndefined();
  expect(readServedHeaders(['X-Amzn-Bedrock-Service-Tier', 'default'])).toStrictEqual({ tier: undefined });
});
