// Tests that need no particular chart values, and so share one cluster. Add such a test here, in default-chart/, and
// delete its workloads afterwards.

import { afterAll, beforeAll, describe } from 'vitest';
import { describeBypasses } from './default-chart/bypasses.ts';
import { describeFirstPolicy } from './default-chart/first-policy.ts';
import { describeOpenJobs } from './default-chart/open-jobs.ts';
import { describeQuotas } from './default-chart/quotas.ts';
import { describeRestarts } from './default-chart/restarts.ts';
import { describeStatus } from './default-chart/status.ts';
import { describeGatewayOperation } from './gateway/operation.ts';
import { Installation } from './installation.ts';

let flyball: Installation;

beforeAll(async () => {
  flyball = await Installation.create('flyball-default');
  await flyball.install('etcd.persistence.enabled=false', 'page.url=http://flyball.flyball.svc:15598');
}, 600_000);

afterAll(() => flyball?.cluster.stop(), 120_000);

describe('quotas', () => describeQuotas(() => flyball));

describe('a cluster user', () => describeFirstPolicy(() => flyball));

describe('running workloads', () => describeRestarts(() => flyball));

describe('a background response', { timeout: 600_000 }, () => describeOpenJobs(() => flyball));

describe('calls that bypass the sidecar', { timeout: 600_000 }, () => describeBypasses(() => flyball));

describe('the status of a policy', () => describeStatus(() => flyball));

// These tests come last, because they do not remove the gateway.
describe('a gateway', () => describeGatewayOperation(() => flyball));
