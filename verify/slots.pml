/*
 * Shares of a concurrency limit: core/lease/owner/slot-leases.ts, core/lease/sidecar/slot-share.ts,
 * docs/project/lease-design.md.
 *
 * Checked for every order of events: at most MAX calls run at once.
 *
 * One sidecar starts calls on leased slots, with or without an owner. All others reserve at the owner. The last report
 * and the last answer that were sent may arrive at any time, many times, or never. A lease does not expire, so the model
 * has no clock. An owner may be of an earlier version, which leases nothing and counts only running calls.
 *
 * Left out, and covered by ask.pml: that overtaken messages are ignored, and that a new owner learns the calls of the
 * others. Also left out: an owner of an earlier version that stops waiting for the sidecar. That can exceed the limit.
 */

/* Faults: `-DFAULT=NAME` enables one, and spin must find what it breaks. */
#ifndef FAULT
#define FAULT 0
#endif
#define LEASED_UNSAVED 1    /* slots are leased before that is saved */
#define NOTHING_ASIDE 2     /* a new owner sets nothing aside for a sidecar that has not reported */
#define MISSING_UNSAVED 3   /* a new owner does not save what it has set aside */
#define SAVED_UNTIL_DONE 4  /* the owner relies on the saved number while a lower one is being written */
#define RECALL_FREES 5      /* recalled slots count as free before the sidecar has returned them */
#define RETURNS_RUNNING 6   /* the sidecar returns slots on which calls still run */
#define OLD_ANSWER 7        /* the sidecar applies an answer of an earlier owner */
#define KEPT_AT_OLD_OWNER 8 /* the sidecar keeps its idle slots under an owner that leases none */

#ifndef MAX
#define MAX 3
#endif
#ifndef EPOCHS
#define EPOCHS 3
#endif
#define SHARE 2  /* the largest share */
#define LEASES 3 /* bounds the total that is ever leased */

#define LEAST(a, b) ((a) < (b) -> (a) : (b))
#define MOST(a, b) ((a) > (b) -> (a) : (b))

byte others; /* calls that run on grants */

/* ---- The store ---- */

byte stored;

/* ---- The owner ---- */

byte epoch = 1;
bit isOld, hasAccount;
byte leased, returned; /* totals */
byte aside;            /* for the sidecar, until it has reported */
byte saved;            /* the store has at least this */
bit isWriting;
byte writing;

#define CHARGED (leased - returned)
#define FREE (MAX - others - CHARGED - aside)

/* ---- The sidecar ---- */

byte adopted = 1;
bit isDead;
byte got, gaveBack; /* totals */
byte share, running;

#define HELD (got - gaveBack)

/* ---- The network ---- */

byte reportEpoch, reportGot, reportGaveBack;
byte answerEpoch, answerLeased, answerShare;

inline check() {
  assert(running + others <= MAX)
}

inline returnExcess() {
  gaveBack = got - LEAST(HELD, (FAULT == RETURNS_RUNNING -> share : MOST(share, running)))
}

inline answer(slots) {
  answerEpoch = epoch;
  answerLeased = leased;
  answerShare = slots
}

inline beginWrite(slots) {
  isWriting = 1;
  writing = MOST(slots, CHARGED) + (FAULT == MISSING_UNSAVED -> 0 : aside);
  saved = (FAULT == SAVED_UNTIL_DONE -> saved : LEAST(saved, writing));
  printf("owner: begins to save %d\n", writing)
}

inline takeOver(old) {
  epoch++;
  isOld = old;
  hasAccount = 0;
  leased = 0;
  returned = 0;
  saved = 0;
  isWriting = 0;
  writing = 0;
  aside = (old || isDead || FAULT == NOTHING_ASIDE -> 0 : stored);
  printf("owner %d: takes over, and sets %d aside; of an earlier version: %d\n", epoch, aside, old)
}

active proctype Sidecar() {
  do
  :: d_step { running < HELD -> running++; printf("sidecar: starts call %d\n", running); check() }
  :: d_step { running > 0 -> running--; returnExcess(); printf("sidecar: a call ends, it holds %d\n", HELD) }
  :: d_step {
      !isDead ->
      reportEpoch = adopted;
      reportGot = got;
      reportGaveBack = gaveBack;
      printf("sidecar: reports to owner %d that it holds %d\n", adopted, HELD)
    }
  :: d_step {
      !isDead && answerEpoch > 0 && (answerEpoch == adopted || FAULT == OLD_ANSWER) ->
      got = MOST(got, answerLeased);
      share = answerShare;
      returnExcess();
      printf("sidecar: takes an answer of owner %d, and holds %d\n", answerEpoch, HELD)
    }
  :: d_step {
      !isDead && adopted < epoch ->
      adopted = epoch;
      share = (isOld && FAULT != KEPT_AT_OLD_OWNER -> 0 : share);
      returnExcess();
      printf("sidecar: adopts owner %d, and holds %d\n", epoch, HELD)
    }
  :: d_step { !isDead -> isDead = 1; running = 0; got = 0; gaveBack = 0; reportEpoch = 0; printf("sidecar: dies\n") }
  od
}

active proctype Owner() {
  do
  :: d_step {
      !isOld && FREE > 0 || isOld && (adopted == epoch || isDead) && others + running < MAX ->
      others++;
      printf("others: start call %d\n", others);
      check()
    }
  :: d_step { others > 0 -> others--; printf("others: a call ends\n") }
  :: d_step {
      !isOld && reportEpoch == epoch ->
      leased = (hasAccount -> leased : reportGot);
      returned = MOST(returned, LEAST(leased, reportGaveBack));
      saved = (hasAccount -> saved : CHARGED);
      hasAccount = 1;
      aside = 0;
      printf("owner: takes a report, and counts %d\n", CHARGED)
    }
  :: d_step { !isOld && !isWriting -> beginWrite(0) }
  :: d_step { hasAccount && !isWriting -> beginWrite(SHARE) }
  :: d_step { isWriting -> stored = writing; printf("store: has %d\n", stored) }
  :: d_step { isWriting && stored == writing -> isWriting = 0; saved = (hasAccount -> writing : 0); writing = 0; printf("owner: the write has succeeded\n") }
  :: d_step { isWriting -> isWriting = 0; writing = 0; printf("owner: the write has failed, or its result is lost\n") }
  :: d_step {
      hasAccount && FREE > 0 && leased < LEASES && CHARGED < (FAULT == LEASED_UNSAVED -> SHARE : LEAST(SHARE, saved)) ->
      leased++;
      answer(SHARE);
      printf("owner: leases a slot, and counts %d\n", CHARGED)
    }
  :: d_step { hasAccount -> answer(0); returned = (FAULT == RECALL_FREES -> leased : returned); printf("owner: recalls the slots\n") }
  :: d_step { isDead -> hasAccount = 0; leased = 0; returned = 0; aside = 0; printf("owner: learns of the death\n") }
  :: d_step { epoch < EPOCHS -> takeOver(0) }
  :: d_step { epoch < EPOCHS -> takeOver(1) }
  od
}
