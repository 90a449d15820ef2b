// Preloaded into a process, this moves its wall clock by CLOCK_SHIFT_MS. The clock keeps running.

const { now } = Date;
const shiftMs = Number(process.env.CLOCK_SHIFT_MS);
Date.now = () => now() + shiftMs;
