// The seed for all property tests. It is fixed, so that a failure points to a code change rather than chance. `make
// fuzz` uses other seeds, and runs more cases.

import * as fc from 'fast-check';

fc.configureGlobal({ seed: Number(process.env.SEED ?? 1), numRuns: Number(process.env.FUZZ_CASES ?? 100) });
