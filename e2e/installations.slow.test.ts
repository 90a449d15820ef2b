// Installations that run sequentially on one cluster. All but the last are uninstalled afterwards.

import { afterAll, beforeAll, describe } from 'vitest';
import { Installation } from './installation.ts';
import { describeOutsideOperator } from './installations/outside.ts';
import { describeRemoval } from './installations/removal.ts';
import { describeSharedEtcd } from './installations/shared-etcd.ts';

let flyball: Installation;

beforeAll(async () => {
  flyball = await Installation.create('flyball-installations');
});

afterAll(() => flyball?.cluster.stop());

describe('a cluster with agents, a database and other services', () => describeRemoval(() => flyball));

describe('a shared etcd', () => describeSharedEtcd(() => flyball));

describe('a cluster without a control plane', () => describeOutsideOperator(() => flyball));
