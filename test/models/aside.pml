/*
 * The units that an owner sets aside for a disconnected sidecar, even for a key that neither has seen:
 * core/lease/owner/free-units.ts, limit-shares.ts, design/lease-design.md.
 *
 * Checked for every order of events: `meter` is the limit itself, a bucket that sees every unit when it is used. It is
 * never overdrawn.
 *
 * The model has one bucket of a rate that takes FILL ticks to fill. One sidecar has half of the rate as its fallback
 * allowance, and no share. All others take directly from the owner's bucket. The owner tracks the bucket (`hasBook`)
 * only after the first request for it. Usage is saved, so a new owner starts with the last owner's level, refilled at
 * the whole rate since.
 *
 * A dead sidecar may restart, and resume the allowance that it had saved. The owner learns of the death when the new
 * process connects, and of its allowance only from its first report. The network may fail between the two.
 *
 * Left out, and covered by share.pml: leases, and that the owner sets an allowance aside before its sidecar uses it,
 * whatever the network does.
 */

/* Faults: `-DFAULT=NAME` enables one, and spin must find what it breaks. */
#ifndef FAULT
#define FAULT 0
#endif
#define NEW_KEY_WHOLE 1    /* nothing is set aside of a key that the owner sees for the first time */
#define ACKED_UNSETTLED 2  /* a sidecar reports that it is back before the owner knows what it refilled */
#define CHARGED_EARLY 3    /* a sidecar is charged while it still refills, and no more once its bucket was full */
#define DEAD_NOT_CHARGED 4 /* what was set aside for a sidecar comes back when it is dead */
#define SILENT_FROM_NOW 5  /* a new owner counts a sidecar as disconnected only from its own start */
#define SAVED_WHOLE 6      /* all that is set aside is saved as not used */
#define FREED_AT_HELLO 7   /* a dead process's allowance is freed as soon as its successor connects */
#define RESUMED_FROM_NOW 8 /* a restarted sidecar counts as disconnected only from its first report */

#ifndef FILL
#define FILL 3
#endif
#define BURST (2 * FILL)

#define LEAST(a, b) ((a) < (b) -> (a) : (b))

byte meter = BURST;

/* ---- The owner ---- */

bit hasOwner = 1, hasBook, isSilent;
short free = BURST;
byte aside; /* what the sidecar may have refilled since it was last seen; taken out of `free` if `hasBook` */

/* ---- The sidecar ---- */

bit isCutOff, isDead;
bit mayRestart = 1; /* 0 once the owner has been told that no process will resume the allowance */
bit isUnreported;   /* it has restarted, and the owner has not applied a report of the new process */
byte level;
byte refilled; /* during this outage, at most what its bucket holds */
byte counted;  /* how much of `refilled` is in `unknown` or charged */
byte unknown;  /* what no owner has charged yet */

inline use(units) {
  printf("... uses a unit, the limit has %d\n", meter);
  assert(meter > 0);
  units--;
  meter--
}

inline openBook() {
  free = free - (hasBook || FAULT == NEW_KEY_WHOLE -> 0 : aside);
  hasBook = 1
}

inline closeBook() {
  free = LEAST(BURST, free + (hasBook -> aside : 0));
  hasBook = 0
}

active proctype Sidecar() {
  do
  :: d_step { isSilent && !isCutOff && !isDead && unknown <= FILL -> isCutOff = 1; printf("sidecar: uses its fallback allowance\n") }
  :: d_step { level > 0 -> printf("sidecar: "); use(level) }
  :: d_step { FAULT == CHARGED_EARLY && isCutOff -> unknown = unknown + refilled - counted; counted = refilled }
  :: d_step {
      isCutOff && hasOwner && !isUnreported ->
      unknown = unknown + refilled - counted - LEAST(level, refilled - counted);
      isCutOff = 0;
      refilled = 0;
      counted = 0;
      level = 0;
      printf("sidecar: takes an answer, and has %d units to report\n", unknown)
    }
  :: d_step { !isDead -> isDead = 1; isCutOff = 0; level = 0; unknown = 0; printf("sidecar: dies\n") }
  :: d_step {
      isDead && mayRestart ->
      isDead = 0;
      isUnreported = 1;
      refilled = 0;
      counted = 0;
      printf("sidecar: restarts with its saved allowance\n")
    }
  od
}

active proctype Owner() {
  do
  :: d_step { !isSilent -> isSilent = 1; printf("owner: the last answer expires\n") }
  :: d_step { hasOwner && !hasBook -> openBook(); printf("owner: sees the key, and has %d\n", free) }
  :: d_step { hasBook && free > 0 -> printf("others: "); use(free) }
  :: d_step { hasBook && free == BURST - aside -> closeBook(); printf("owner: forgets the key\n") }
  :: d_step { hasBook && unknown > 0 && free > -BURST -> free = free - unknown; unknown = 0; printf("owner: charges the sidecar\n") }
  :: d_step {
      hasOwner && isSilent && !isCutOff && (isDead || !isUnreported) && free > -BURST &&
      (unknown == 0 || FAULT == ACKED_UNSETTLED) ->
      openBook();
      free = free - (isDead && FAULT != DEAD_NOT_CHARGED -> aside : 0);
      closeBook();
      isSilent = 0;
      aside = 0;
      mayRestart = !isDead;
      printf("owner: the sidecar is back or dead, it has %d\n", free)
    }
  :: d_step {
      hasOwner && isUnreported && !isDead && free > -BURST ->
      openBook();
      free = free - aside; /* The earlier process may have spent all of it. */
      closeBook();
      isSilent = (FAULT == FREED_AT_HELLO -> 0 : isSilent);
      aside = (FAULT == FREED_AT_HELLO || FAULT == RESUMED_FROM_NOW -> 0 : aside);
      isUnreported = 0;
      printf("owner: replaces the earlier process with the restarted one, and has %d\n", free)
    }
  :: d_step {
      hasOwner ->
      free = (hasBook -> LEAST(free + aside, (FAULT == SAVED_WHOLE -> BURST : (free > 0 -> 2 * free : 0))) : free);
      hasBook = 0;
      hasOwner = 0;
      printf("owner: dies, and has saved that %d are left\n", free)
    }
  :: d_step { !hasOwner -> hasOwner = 1; aside = (FAULT == SILENT_FROM_NOW -> 0 : aside); printf("owner: takes over\n") }
  od
}

active proctype Time() {
  do
  :: d_step {
      meter = LEAST(BURST, meter + 2);
      level = LEAST(FILL, level + isCutOff);
      refilled = LEAST(FILL, refilled + isCutOff);
      aside = LEAST(FILL, aside + isSilent);
      free = (hasBook -> LEAST(BURST - aside, free + 2 - isSilent) : LEAST(BURST, free + 2));
      printf("a tick: the sidecar has %d, the owner %d\n", level, free)
    }
  od
}
