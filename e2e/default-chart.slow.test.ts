// Tests that do not modify the installation, and so share one cluster. Add such a test here, in default-chart/.

import { afterAll, beforeAll, describe } from 'vitest';
import { describeBypasses } from './default-chart/bypasses.ts';
import { describeFirstPolicy } from './default-chart/first-policy.ts';
import { describeOpenJobs } from './default-chart/open-jobs.ts';
import { describeQuotas } from './default-chart/quotas.ts';
import { Installation } from './installation.ts';

let flyball: Installation;

beforeAll(async () => {
  flyball = await Installation.create('flyball-default');
  await flyball.install('etcd.persistence.enabled=false');
}, 600_000);

afterAll(() => flyball?.cluster.stop(), 120_000);

describe('quotas', () => describeQuotas(() => flyball));

describe('a cluster user', () => describeFirstPolicy(() => flyball));

describe('a background response', { timeout: 600_000 }, () => describeOpenJobs(() => flyball));

describe('calls that bypass the sidecar', { timeout: 600_000 }, () => describeBypasses(() => flyball));
