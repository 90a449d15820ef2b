/*
 * A sidecar with a share and a fallback allowance is missing at a new owner, and reports later:
 * core/lease/owner/bucket-shares.ts, free-units.ts, bucket-overlaps.ts, design/lease-design.md.
 *
 * Checked for every order of events: `meter` is the limit itself, a bucket that sees every unit when it is used. It is
 * never overdrawn.
 *
 * The sidecar has half of a fast rate as its allowance. All others take directly from the owner's bucket. The first
 * owner hands its level over, and that level does not grow until the next owner starts. The next owner may discard the
 * level at any time, and restart with an empty bucket. If it does so at once, that is the takeover after a crash.
 *
 * Left out, and covered by share.pml: the messages, and everything that happens while a sidecar is connected.
 */

/* Faults: `-DFAULT=NAME` enables one, and spin must find what it breaks. */
#ifndef FAULT
#define FAULT 0
#endif
#define REFILL_COMES_BACK 1 /* what was set aside for the refill is released, although the owner's bucket has regained it */
#define SHARE_COMES_BACK 2  /* the same for what was set aside for the share */
#define RELEASED_TWICE 3    /* room that was set aside first for the share, and then for the refill, is released for both */
#define LEVEL_IS_KEPT 4     /* an owner that forgets the sidecar's refill keeps the handed-over level */

#define FILL 5
#define BURST (2 * FILL)

#define MOST(a, b) ((a) > (b) -> (a) : (b))
#define LEAST(a, b) ((a) < (b) -> (a) : (b))
#define MINUS(a, b) ((a) > (b) -> (a) - (b) : 0)

#define CONNECTED 0
#define NO_OWNER 1
#define MISSING 2
#define BACK 3

byte meter = BURST;
byte phase = CONNECTED;

/* ---- The owner ---- */

short free = BURST;
byte aside;       /* what the sidecar may have refilled */
byte uncharged;   /* the part of its largest possible share that the owner's first level did not reflect */
byte room;        /* what the owner's bucket lacked at its start */
byte regained;    /* what the whole rate has refilled since the owner started */
byte most = FILL; /* what the sidecar can have refilled since the owner's bucket was empty */

/* ---- The sidecar ---- */

bit hasShare; /* 0 if it has never used the key, and so reports only its allowance */
bit isRefilling;
byte level, refilled;

inline use(units) {
  printf("uses a unit, the limit has %d\n", meter);
  assert(meter > 0);
  units--;
  meter--
}

active proctype Sidecar() {
  do
  :: d_step { level > 0 -> printf("sidecar: "); use(level) }
  :: d_step { (phase == NO_OWNER || phase == MISSING) && !isRefilling -> isRefilling = 1; hasShare = 1; printf("sidecar: falls back\n") }
  od
}

active proctype Owner() {
  byte joined, charged, overlap;
  do
  :: d_step { phase != NO_OWNER && free > 0 -> printf("others: "); use(free) }
  :: d_step { phase == CONNECTED && free > 0 && level < FILL -> free--; level++; hasShare = 1; printf("owner: leases a unit\n") }
  :: d_step { phase == CONNECTED -> phase = NO_OWNER; printf("owner: hands over a level of %d\n", free) }
  :: d_step { phase == NO_OWNER && aside < FILL -> aside++; printf("the next owner will overestimate the outage\n") }
  :: d_step {
      phase == NO_OWNER ->
      room = BURST - free;
      uncharged = MINUS(FILL - aside, room);
      free = free - aside - uncharged;
      phase = MISSING;
      printf("owner: takes over, and has %d\n", free)
    }
  :: d_step {
      phase == MISSING && room < BURST ->
      free = (FAULT == LEVEL_IS_KEPT -> free + aside : LEAST(0, free + aside + uncharged));
      aside = 0;
      uncharged = 0;
      most = 0;
      room = BURST;
      printf("owner: restarts its bucket with %d\n", free)
    }
  :: d_step {
      phase == MISSING ->
      refilled = LEAST(refilled, most);
      joined = MINUS(level, room);
      charged = MOST(refilled, MINUS(LEAST(FILL, level + refilled), room));
      overlap = (FAULT == REFILL_COMES_BACK -> 0 : aside) + (FAULT == SHARE_COMES_BACK -> 0 : uncharged);
      overlap = (hasShare -> MINUS(overlap, charged - joined) : 0);
      uncharged = (FAULT == RELEASED_TWICE -> uncharged : LEAST(uncharged, FILL - aside));
      free = free + aside + uncharged - charged;
      free = LEAST(BURST - level, free - LEAST(LEAST(overlap, regained), MOST(0, free)));
      phase = BACK;
      isRefilling = 0;
      joined = 0; charged = 0; overlap = 0; aside = 0; uncharged = 0; room = 0; regained = 0; most = 0; refilled = 0;
      printf("sidecar: reports a share of %d, and the owner has %d\n", level, free)
    }
  od
}

active proctype Time() {
  do
  :: d_step {
      meter = LEAST(BURST, meter + 2);
      level = LEAST(FILL, level + isRefilling);
      refilled = LEAST(FILL, refilled + isRefilling);
      aside = LEAST(FILL, aside + (phase == NO_OWNER || phase == MISSING));
      if
      :: phase == NO_OWNER -> skip
      :: phase == MISSING ->
        free = LEAST(BURST - FILL, free + 1);
        regained = LEAST(BURST, regained + 2);
        most = LEAST(FILL, most + 1)
      :: else -> free = LEAST(BURST - level, free + 2)
      fi;
      printf("a tick: the sidecar has %d, the owner %d\n", level, free)
    }
  od
}
