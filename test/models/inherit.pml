/*
 * The share of a slow rate that a missing sidecar holds while several owners follow one another:
 * core/lease/owner/inheritance.ts, free-units.ts, design/lease-design.md.
 *
 * Checked for every order of events: `meter` is the limit itself, a bucket that sees every unit when it is used. It is
 * never overdrawn.
 *
 * The first owner has leased SHARE units to one sidecar, which is disconnected. All others take directly from the
 * owner's bucket. A new owner starts with the saved level, refilled since. It takes the units that its bucket lacks as
 * payment for the share, and charges only the rest.
 *
 * Left out, and covered by aside.pml: the sidecar's fallback allowance.
 */

/* Faults: `-DFAULT=NAME` enables one, and spin must find what it breaks. */
#ifndef FAULT
#define FAULT 0
#endif
#define NEVER_CHARGED 1   /* a new owner assumes that the saved usage still includes the share */
#define SAVED_AS_UNUSED 2 /* what a new owner charged for the share is saved as not used */

#define BURST 6
#define SHARE 2

#define LEAST(a, b) ((a) < (b) -> (a) : (b))
#define MINUS(a, b) ((a) > (b) -> (a) - (b) : 0)

byte meter = BURST;

bit hasOwner = 1;
byte free = BURST - SHARE; /* without an owner: the saved level */
byte uncharged;            /* the part of the share that this owner's first level did not reflect */
byte level = SHARE;        /* what the sidecar has left */

inline use(units) {
  printf("uses a unit, the limit has %d\n", meter);
  assert(meter > 0);
  units--;
  meter--
}

active proctype Sidecar() {
  do
  :: d_step { level > 0 -> printf("sidecar: "); use(level) }
  od
}

active proctype Owner() {
  do
  :: d_step { hasOwner && free > 0 -> printf("others: "); use(free) }
  :: d_step {
      hasOwner ->
      free = free + (FAULT == SAVED_AS_UNUSED -> uncharged : 0);
      uncharged = 0;
      hasOwner = 0;
      printf("owner: dies, and has saved that %d are left\n", free)
    }
  :: d_step {
      !hasOwner ->
      uncharged = (FAULT == NEVER_CHARGED -> 0 : MINUS(SHARE, BURST - free));
      free = free - uncharged;
      hasOwner = 1;
      printf("owner: takes over, and has %d\n", free)
    }
  od
}

active proctype Time() {
  do
  :: d_step {
      meter = LEAST(BURST, meter + 1);
      free = LEAST(BURST - (hasOwner -> SHARE : 0), free + 1);
      printf("a tick: the owner has %d\n", free)
    }
  od
}
