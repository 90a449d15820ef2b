import { useVirtualTime } from '../../time/virtual-time.ts';
import { describeStore } from './store-contract.ts';
import { createMemoryWorld } from './store-worlds.ts';

useVirtualTime();

describeStore('the memory store', createMemoryWorld);
