/*
 * Sidecars spend their shares of a limit locally, and use their fallback allowances while the owner is unavailable:
 * core/lease/, design/lease-design.md.
 *
 * Checked for every order of events: `meter` is the limit itself, a bucket that sees every unit when it is used. It is
 * never overdrawn.
 *
 * A limit has LIMIT parts. Each refills one unit a tick, and holds one. Units leased to a sidecar leave the owner's
 * bucket. A reply of the owner is valid for VALIDITY ticks from its receipt, or less on a fast clock. After that the
 * sidecar refills by its allowance. The owner sets those units aside one tick earlier.
 *
 * One sidecar is modelled. All others take directly from the owner's bucket. After an owner dies, they use the parts
 * that it had not given to this sidecar, until they have reported to the next owner.
 *
 * Network: a report or a reply can be lost, late, or overtaken by the next one. Duplicates have no effect, since
 * numbers ascend.
 *
 * Left out: the sizes of allowances and shares, and which calls wait, which do not affect safety; and budgets, whose
 * allowances refill nothing. With ASKS 0, a sidecar never holds more than its allowance could save up. A grant beyond
 * that, if it is in transit when the owner dies, may be spent on top of the limit, once for each sidecar.
 * test/core/lease/faults.slow.test.ts asserts that bound.
 *
 * A disconnected sidecar keeps its share and its refill in one bucket, so the owner keeps room only for the larger of
 * the two. The other is the `overlap`. Of the units that come back from that sidecar, only what exceeds it is free.
 */

/* Faults: `-DFAULT=NAME` enables one, and spin must find what it breaks. */
#ifndef FAULT
#define FAULT 0
#endif
#define NO_MARGIN 1         /* the owner sets an allowance aside only when its sidecar starts to use it */
#define FREED_WHEN_SENT 2   /* a reduced allowance frees the difference when it is sent */
#define GROWN_UNHEARD 3     /* a new owner raises an allowance before all sidecars that may use theirs have reported */
#define FROM_REPORT 4       /* a new owner counts the time of a sidecar from its report, not from the hello before */
#define LEASED_TO_SILENT 5    /* an owner leases to a sidecar that may be using its allowance */
#define SILENT_GIVES_BACK 6 /* all units that come back from such a sidecar go to others, though it may have refilled them */
#define SESSION_GOES_ON 7   /* a sidecar that has used its allowance still accepts earlier replies */

/* Bounds of the model. `make verify` also searches larger ones. */
#ifndef LIMIT
#define LIMIT 2
#endif
#ifndef EPOCHS
#define EPOCHS 2 /* owners, one after the other */
#endif
#ifndef REPLIES
#define REPLIES 2 /* of one session */
#endif
#ifndef ASKS
#define ASKS 0
#endif

#define VALIDITY 2
#define EARLY (FAULT == NO_MARGIN -> VALIDITY : VALIDITY - 1)

#define MOST(a, b) ((a) > (b) -> (a) : (b))
#define LEAST(a, b) ((a) < (b) -> (a) : (b))
#define MINUS(a, b) ((a) > (b) -> (a) - (b) : 0)

/*
 * Units leased, returned, and spent or returned (`gone`) are totals. They are stored modulo 8, as differences from the
 * sidecar's own totals of leased and returned units. That makes many more states equal.
 */
#define PLUS(a, b) (((a) + (b)) & 7)
#define SINCE(a, b) (((a) + 8 - (b)) & 7)
#define LESS(isThere, total, by) total = (isThere -> SINCE(total, by) : 0)

byte meter = LIMIT;

/* ---- In transit: the last two reports, and the last reply. `isOwn`: of the sidecar's current session. ---- */

bit latest;
bit isReport[2], reportIsOwn[2];
byte reportEpoch[2], reportAck[2], reportLeased[2], reportGone[2], reportBack[2], reportAllowance[2];
byte reportHello[2]; /* ticks since the hello that it replies to, down from EARLY */

bit isSuccess, replyIsOwn;
byte replyEpoch, replyNumber, replyLeased, replyAllowance, replyHello;

/* ---- What the owner knows ---- */

byte ownEpoch = 1;
byte free = LIMIT;
bit isKnown = 1, isOwn = 1, othersKnown = 1;
byte leased, goneSeen, backSeen;
/* Replies by number: from `acked` to `last` the sidecar may have any. */
byte acked, last;
byte sentAllowance[REPLIES + 1], left[REPLIES + 1]; /* ticks until it may use that allowance */
byte overlap;
byte unheard; /* allowances of sidecars that have not reported to this owner */

byte i, most, back; /* 0 between steps */
bit isSilent;

/* The largest allowance that the sidecar may have, and whether it may be using it. */
inline count() {
  most = 0;
  isSilent = 0;
  for (i : acked .. last) {
    most = MOST(most, (FAULT == FREED_WHEN_SENT && i < last -> 0 : sentAllowance[i]));
    isSilent = isSilent || left[i] == 0
  }
  isSilent = isSilent && isKnown;
  i = 0
}
inline counted() { most = 0; isSilent = 0 }
#define LEASED_NOW (isKnown -> SINCE(leased, goneSeen) : 0)

/* ---- The sidecar ---- */

byte epoch = 1, ack, gone, allowance, hello;
byte validity; /* ticks until it uses its allowance; 0: it is using it */
#define HOLDS SINCE(0, gone)

inline report(at) {
  d_step {
    latest = at;
    isReport[at] = 1;
    reportIsOwn[at] = 1;
    reportEpoch[at] = epoch;
    reportAck[at] = ack;
    reportLeased[at] = 0;
    reportGone[at] = gone;
    reportBack[at] = 0;
    reportAllowance[at] = allowance;
    reportHello[at] = hello;
    printf("sidecar: reports to owner %d: has reply %d, allowance %d, holds %d\n", epoch, ack, allowance, HOLDS)
  }
}

inline giveBack(units) {
  LESS(isReport[0], reportBack[0], units);
  LESS(isReport[1], reportBack[1], units);
  LESS(isKnown, backSeen, units);
  gone = PLUS(gone, units);
  printf("sidecar: returns %d\n", units)
}

inline takeLeased() {
  LESS(isReport[0], reportLeased[0], replyLeased);
  LESS(isReport[0], reportGone[0], replyLeased);
  LESS(isReport[1], reportLeased[1], replyLeased);
  LESS(isReport[1], reportGone[1], replyLeased);
  LESS(isKnown, leased, replyLeased);
  LESS(isKnown, goneSeen, replyLeased);
  gone = SINCE(gone, replyLeased)
}

inline hear() {
  d_step {
    isSuccess && (replyEpoch > epoch || replyEpoch == epoch && replyIsOwn && replyNumber > ack) ->
    if
    :: replyEpoch > epoch ->
      epoch = replyEpoch;
      ack = 0;
      hello = replyHello;
      printf("sidecar: adopts owner %d\n", epoch)
    :: else ->
      ack = replyNumber;
      hello = 0;
      allowance = replyAllowance;
      takeLeased();
      printf("sidecar: takes reply %d: allowance %d, holds %d\n", ack, allowance, HOLDS)
    fi;
    if
    :: !ASKS && HOLDS > allowance -> giveBack(HOLDS - allowance)
    :: else
    fi;
    validity = VALIDITY;
    isSuccess = 0
  }
}

active proctype Sidecar() {
  do
  :: report(0)
  :: report(1)
  :: hear()
  :: d_step { validity == VALIDITY -> validity = VALIDITY - 1; printf("sidecar: its clock is fast\n") }
  :: d_step { validity && HOLDS -> giveBack(1) }
  :: d_step {
      HOLDS ->
      printf("sidecar: uses a unit, the limit has %d\n", meter);
      assert(meter > 0);
      gone = PLUS(gone, 1);
      meter--
    }
  od
}

/* ---- All other sidecars ---- */

byte kept;     /* allowances that an earlier owner had given them */
byte keptValidity; /* ticks until they use these */
byte others;   /* units that they hold */

inline use(units) {
  d_step {
    units > 0 ->
    printf("... uses a unit, the limit has %d\n", meter);
    assert(meter > 0);
    units--;
    meter--
  }
}

active proctype Others() {
  do
  :: use(others)
  :: use(free)
  od
}

/* ---- The owner, and its successors ---- */

inline erase(at) {
  isReport[at] = 0;
  reportIsOwn[at] = 0;
  reportEpoch[at] = 0;
  reportAck[at] = 0;
  reportLeased[at] = 0;
  reportGone[at] = 0;
  reportBack[at] = 0;
  reportAllowance[at] = 0;
  reportHello[at] = 0
}

inline clear() {
  for (i : 0 .. REPLIES) {
    sentAllowance[i] = 0;
    left[i] = 0
  }
  i = 0;
  acked = 0;
  last = 0
}

/* Units come back. Those that the sidecar refilled itself are charged by the same report, so they add nothing. */
inline credit() {
  count();
  free = free + MINUS((isSilent -> LEAST(back, LEASED_NOW) : back), (FAULT == SILENT_GIVES_BACK -> 0 : overlap));
  back = 0;
  counted()
}

/* The first report of a sidecar, or of one that has used its allowance. Leases that it has not received are void. */
inline meet(at) {
  back = (isKnown -> SINCE(reportBack[at], backSeen) + SINCE(leased, reportLeased[at]) : 0);
  credit();
  clear();
  leased = reportLeased[at];
  sentAllowance[0] = reportAllowance[at];
  left[0] = (FAULT == FROM_REPORT -> EARLY : reportHello[at]);
  unheard = (othersKnown -> 0 : (isKnown -> unheard : MINUS(unheard, reportAllowance[at])));
  isKnown = 1;
  isOwn = reportIsOwn[at]
}

inline acknowledge(at) {
  do
  :: acked < reportAck[at] ->
    sentAllowance[acked] = 0;
    left[acked] = 0;
    acked++
  :: else -> break
  od;
  back = SINCE(reportBack[at], backSeen);
  credit()
}

inline take(at) {
  d_step {
    isReport[at] && reportEpoch[at] == ownEpoch && (reportIsOwn[at] || !isOwn) ->
    printf("owner %d: takes a report that has reply %d\n", ownEpoch, reportAck[at]);
    if
    :: isKnown && reportIsOwn[at] == isOwn -> acknowledge(at)
    :: else -> meet(at)
    fi;
    backSeen = reportBack[at];
    goneSeen = reportGone[at];
    count();
    overlap = (isSilent -> MOST(overlap, LEAST(most, LEASED_NOW)) : 0);
    counted();
    erase(at);
    if
    :: latest == at -> erase(1 - at)
    :: else
    fi
  }
}

inline lend() {
  d_step {
    isKnown && free && (ASKS || LEASED_NOW < sentAllowance[last]) ->
    count();
    if
    :: !isSilent || FAULT == LEASED_TO_SILENT ->
      free--;
      leased = PLUS(leased, 1);
      printf("owner %d: leases a unit\n", ownEpoch)
    :: else
    fi;
    counted()
  }
}

inline reply(parts) {
  d_step {
    isKnown && last < REPLIES ->
    count();
    if
    :: parts <= most || !isSilent && parts <= LIMIT - (FAULT == GROWN_UNHEARD -> 0 : unheard) ->
      last++;
      sentAllowance[last] = parts;
      left[last] = EARLY;
      isSuccess = 1;
      replyIsOwn = isOwn;
      replyEpoch = ownEpoch;
      replyNumber = last;
      replyLeased = leased;
      replyAllowance = parts;
      replyHello = 0;
      printf("owner %d: reply %d, allowance %d\n", ownEpoch, last, parts)
    :: else
    fi;
    counted()
  }
}

inline greet() {
  d_step {
    !isKnown ->
    isSuccess = 1;
    replyIsOwn = 0;
    replyEpoch = ownEpoch;
    replyNumber = 0;
    replyLeased = 0;
    replyAllowance = 0;
    replyHello = EARLY;
    printf("owner %d: says hello\n", ownEpoch)
  }
}

inline takeOver() {
  d_step {
    ownEpoch < EPOCHS && isKnown ->
    count();
    kept = kept + MINUS(LIMIT, most + unheard);
    keptValidity = VALIDITY - EARLY;
    others = (others + free < kept -> others + free : kept);
    counted();
    clear();
    free = 0;
    overlap = 0;
    isKnown = 0;
    othersKnown = 0;
    leased = 0;
    goneSeen = 0;
    backSeen = 0;
    unheard = LIMIT;
    ownEpoch++;
    printf("owner %d: takes over, others have %d parts\n", ownEpoch, kept)
  }
}

inline hearOthers() {
  d_step {
    !othersKnown ->
    othersKnown = 1;
    unheard = (isKnown -> 0 : MINUS(unheard, kept));
    free = free + others;
    kept = 0;
    others = 0;
    printf("owner %d: all others have reported\n", ownEpoch)
  }
}

active proctype Owner() {
  do
  :: take(0)
  :: take(1)
  :: lend()
  :: reply(0)
  :: reply(1)
#if LIMIT > 1
  :: reply(2)
#endif
  :: greet()
  :: takeOver()
  :: hearOthers()
  od
}

/* ---- Time ---- */

#define PASS(ticks) ticks = MINUS(ticks, 1)

active proctype Time() {
  do
  :: d_step {
      PASS(replyHello);
      PASS(hello);
      PASS(reportHello[0]);
      PASS(reportHello[1]);
      for (i : 0 .. REPLIES) { PASS(left[i]) }
      i = 0;
      meter = LIMIT;
      if
      :: validity == 1 && FAULT != SESSION_GOES_ON ->
        ack = 0;
        hello = 0;
        isOwn = 0;
        replyIsOwn = 0;
        reportIsOwn[0] = 0;
        reportIsOwn[1] = 0
      :: else
      fi;
      PASS(validity);
      gone = (validity == 0 && HOLDS < allowance -> SINCE(0, allowance) : gone);
      PASS(keptValidity);
      others = (keptValidity == 0 -> MOST(others, kept) : others);
      count();
      overlap = (isSilent -> LEAST(most, LEASED_NOW) : 0);
      free = MINUS(LIMIT, (isSilent -> most : 0) + unheard + LEASED_NOW - overlap);
      counted();
      printf("a tick: the sidecar holds %d, others %d, the owner %d\n", HOLDS, others, free)
    }
  od
}
