import { describeStore } from './store-contract.ts';
import { createEtcdWorld } from './store-worlds.ts';

describeStore('the store on etcd', createEtcdWorld);
