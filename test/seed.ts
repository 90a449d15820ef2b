// The seed of all random properties. It stays the same, so that a run that fails says something of the change, not of the day;
// `make explore` draws other cases, `make fuzz` more of them.

import fc from 'fast-check';

fc.configureGlobal({ seed: Number(process.env.SEED ?? 1), numRuns: Number(process.env.FUZZ_CASES ?? 100) });
