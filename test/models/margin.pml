/*
 * Margins that are leased with a share of a budget: core/lease/owner/margin-leases.ts,
 * core/lease/sidecar/share-margin.ts, design/lease-design.md.
 *
 * Checked for every order of events: if all running calls reach their maximum cost, the budget is exceeded by at most
 * the margin of one call, and of one more if the sidecar has started a call beyond its margin without an owner.
 *
 * A call reserves one unit, and may use one more. One sidecar starts calls from its share, and all others reserve at
 * the owner. The last report and the last reply that were sent may arrive at any time, many times, or never.
 *
 * Left out, and covered by share.pml and books.pml: sessions, refunds, and the sizes of shares. Also left out: a new
 * owner, which knows a sidecar's margin only from its first report. Until then, the budget can be exceeded by it.
 */

/* Faults: `-DFAULT=NAME` enables one, and spin must find what it breaks. */
#ifndef FAULT
#define FAULT 0
#endif
#define NOT_ASIDE 1          /* the owner's own calls ignore the leased margin */
#define FREED_WHEN_SENT 2    /* a lowered margin is free before the sidecar has acknowledged that */
#define RAISE_FORGOTTEN 3    /* a report that was sent before a raise arrived lowers what is set aside */
#define RUNNING_UNREPORTED 4 /* the sidecar reports its leased margin although its running calls need more */
#define SHARE_FROM_MARGIN 5  /* the owner leases units that margins need */
#define ANY_WITHOUT_OWNER 6  /* without an owner, the sidecar ignores the margins of its running calls */

#ifndef BUDGET
#define BUDGET 5
#endif
#ifndef REPLIES
#define REPLIES 3
#endif
#define MARGIN 2 /* the largest leased margin */

#define LEAST(a, b) ((a) < (b) -> (a) : (b))
#define MOST(a, b) ((a) > (b) -> (a) : (b))

byte spent; /* by all calls, including the reservations of running ones */

/* ---- The owner ---- */

short free = BUDGET;
byte others;           /* granted calls that may still use their margin */
byte leased, returned; /* totals */
byte granted, aside;   /* the margin in the last reply, and what is set aside for the sidecar */
byte number, loweredAt;

#define SPARE (free - others - aside)

/* ---- The sidecar ---- */

byte got, gaveBack, used; /* totals */
byte margin, acked;
byte running; /* its calls that may still use their margin */
bit isOwnerless, hasExceeded;

#define LEVEL (got - gaveBack - used)

/* ---- The network ---- */

byte reportGaveBack, reportUsed, reportMargin, reportAcked;
byte replyNumber, replyLeased, replyMargin;

inline check() {
  assert(spent + others + running <= BUDGET + 1 + hasExceeded)
}

inline reply(units) {
  number++;
  loweredAt = (units < granted -> number : loweredAt);
  granted = units;
  aside = (FAULT == FREED_WHEN_SENT -> granted : MOST(aside, granted));
  replyNumber = number;
  replyLeased = leased;
  replyMargin = granted;
  printf("owner: replies with a margin of %d, and sets %d aside\n", granted, aside)
}

#define MAY_GRANT MOST(0, free - others)

active proctype Sidecar() {
  do
  :: d_step {
      LEVEL > 0 && running + 2 <= LEVEL + margin ->
      used++; spent++; running++;
      printf("sidecar: starts a call\n");
      check()
    }
  :: d_step {
      isOwnerless && LEVEL > 0 && (running + 1 <= LEVEL + margin || FAULT == ANY_WITHOUT_OWNER) ->
      used++; spent++; running++; hasExceeded = 1;
      printf("sidecar: starts a call without an owner\n");
      check()
    }
  :: d_step { running > 0 -> running--; printf("sidecar: a call ends as estimated\n") }
  :: d_step { running > 0 -> running--; used++; spent++; printf("sidecar: a call uses its margin\n") }
  :: d_step { LEVEL > 0 -> gaveBack++; printf("sidecar: returns a unit\n") }
  :: d_step { !isOwnerless -> isOwnerless = 1; printf("sidecar: stops waiting for the owner\n") }
  :: d_step {
      reportGaveBack = gaveBack;
      reportUsed = used;
      reportAcked = acked;
      reportMargin = (FAULT == RUNNING_UNREPORTED -> margin : MOST(margin, running - MOST(0, LEVEL)));
      printf("sidecar: reports a level of %d and a margin of %d\n", LEVEL, reportMargin)
    }
  :: d_step {
      replyNumber > acked ->
      acked = replyNumber;
      got = replyLeased;
      margin = replyMargin;
      isOwnerless = 0;
      printf("sidecar: takes reply %d, and has a level of %d and a margin of %d\n", acked, LEVEL, margin)
    }
  od
}

active proctype Owner() {
  byte debt, units;
  do
  :: d_step {
      SPARE + (FAULT == NOT_ASIDE -> aside : 0) > 0 ->
      free--; spent++; others++;
      printf("others: start a call\n");
      check()
    }
  :: d_step { others > 0 -> others--; printf("others: a call ends as estimated\n") }
  :: d_step { others > 0 -> others--; free--; spent++; printf("others: a call uses its margin\n") }
  :: d_step {
      debt = MOST(0, reportUsed + reportGaveBack - leased);
      free = free + reportGaveBack - returned - debt;
      leased = leased + debt;
      returned = reportGaveBack;
      units = (FAULT == RAISE_FORGOTTEN -> 0 : granted);
      aside = MOST(reportMargin, (reportAcked >= loweredAt -> units : aside));
      printf("owner: takes a report, pays a debt of %d, and sets %d aside\n", debt, aside);
      debt = 0;
      units = 0
    }
  :: d_step {
      SPARE + (FAULT == SHARE_FROM_MARGIN -> aside + others : 0) > 0 && leased < BUDGET ->
      free--; leased++;
      printf("owner: leases a unit\n")
    }
  :: d_step { number < REPLIES -> units = LEAST(MARGIN, MAY_GRANT); reply(units); units = 0 }
  :: d_step { number < REPLIES -> units = LEAST(1, MAY_GRANT); reply(units); units = 0 }
  :: d_step { number < REPLIES -> reply(0) }
  od
}
