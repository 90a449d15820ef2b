/*
 * Shares of a concurrency limit: core/lease/owner/slot-leases.ts, core/lease/sidecar/slot-share.ts,
 * design/lease-design.md.
 *
 * Checked for every order of events: at most MAX calls run at once.
 *
 * One sidecar starts calls on leased slots, with or without an owner. All others reserve at the owner. The last report
 * and the last reply that were sent may arrive at any time, many times, or never. A lease does not expire, so the model
 * has no clock. An owner may be of an earlier version, which leases nothing and counts only running calls.
 *
 * Left out, and covered by ask.pml: that overtaken messages are ignored, and that a new owner learns the calls of the
 * others. Also left out: an owner of an earlier version that stops waiting for the sidecar. That can exceed the limit.
 *
 * With BUDGET, the same totals lease chunks of a budget: core/lease/owner/chunk-ledger.ts and chunk-holder.ts. The owner
 * is the hub, a cluster takes the sidecar's place, and `others` are the other clusters. A call keeps its unit. Checked:
 * at most MAX units are spent in each of two periods, which end at different times for the hub and the cluster.
 *
 * Left out with BUDGET: refunds, overrides and the sizes of chunks. The hub tells only what it has saved, so its crash
 * is a lost report. Either end may lose its store, but not both: that can exceed the budget.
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
#define OLD_REPLY 7        /* the sidecar applies a reply of an earlier owner */
#define KEPT_AT_OLD_OWNER 8 /* the sidecar keeps its idle slots under an owner that leases none */
#define SPENT_UNSAVED 9     /* the cluster spends a unit before that is saved */
#define RETURN_UNSAVED 10   /* the cluster reports a return before that is saved */
#define SAME_HOLDER 11      /* a restored cluster keeps its holder id */
#define NO_BEFORE 12        /* a new holder does not count earlier leases as used */
#define NO_WAIT 13          /* a restored hub leases before the cluster has reported */
#define OLD_HUB 14          /* the cluster applies a reply from before the hub's restore */
#define BEHIND_COUNTS 15    /* a chunk of an earlier period ends the hub's wait */
#define AHEAD_COUNTS 16     /* an empty chunk of a later period ends the hub's wait */
#define NO_CARRY 17         /* a new period sets nothing aside for the shares of the cluster's sidecars */
#define OVER_MOST 18        /* the cluster leases its sidecars more than `most` */
#define NO_DEBT 19          /* the hub does not charge the shares that the cluster has carried over */
#define CARRY_FORGIVEN 20   /* a new holder frees what was set aside for those shares */

#ifndef BUDGET
#define BUDGET (FAULT >= SPENT_UNSAVED)
#endif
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
byte replyEpoch, replyLeased, replyShare;

#if !BUDGET

inline check() {
  assert(running + others <= MAX)
}

inline returnExcess() {
  gaveBack = got - LEAST(HELD, (FAULT == RETURNS_RUNNING -> share : MOST(share, running)))
}

inline reply(slots) {
  replyEpoch = epoch;
  replyLeased = leased;
  replyShare = slots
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
      !isDead && replyEpoch > 0 && (replyEpoch == adopted || FAULT == OLD_REPLY) ->
      got = MOST(got, replyLeased);
      share = replyShare;
      returnExcess();
      printf("sidecar: takes a reply of owner %d, and holds %d\n", replyEpoch, HELD)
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
      reply(SHARE);
      printf("owner: leases a slot, and counts %d\n", CHARGED)
    }
  :: d_step { hasAccount -> reply(0); returned = (FAULT == RECALL_FREES -> leased : returned); printf("owner: recalls the slots\n") }
  :: d_step { isDead -> hasAccount = 0; leased = 0; returned = 0; aside = 0; printf("owner: learns of the death\n") }
  :: d_step { epoch < EPOCHS -> takeOver(0) }
  :: d_step { epoch < EPOCHS -> takeOver(1) }
  od
}

#else

/* ---- Chunks of a budget ---- */

byte spent[2]; /* by period */
bit hasLostStore;

bit hubPeriod, isAwaited;
byte holderAtHub, leasedBefore, mostAtHub;

bit period;
byte holder = 1;
byte used, most; /* `used` includes `share`, which its sidecars hold */
byte storedGot, storedGaveBack, storedUsed, storedMost;

bit reportPeriod, replyPeriod;
byte reportHolder, reportDebt, reportMost;
byte replyHolder, replyReturned, replyBefore, replyMost;

inline spend(when) {
  spent[when]++;
  assert(spent[when] <= MAX)
}

inline save() {
  storedGot = got;
  storedGaveBack = gaveBack;
  storedUsed = used;
  storedMost = most
}

/* Sidecars keep their shares, so a new chunk begins in debt. */
inline openChunk() {
  got = 0;
  gaveBack = 0;
  most = 0;
  used = share;
  save()
}

inline dropAccount() {
  hasAccount = 0;
  leased = 0;
  returned = 0;
  leasedBefore = 0;
  mostAtHub = 0
}

active proctype Cluster() {
  do
  :: d_step {
      used < HELD ->
      used++;
      if :: FAULT != SPENT_UNSAVED -> save() :: else fi;
      printf("cluster: spends a unit\n");
      spend(period)
    }
  :: d_step {
      used < HELD && (share < most || FAULT == OVER_MOST) ->
      used++;
      share++;
      save();
      printf("cluster: leases a unit to a sidecar\n")
    }
  :: d_step { share > 0 -> share--; printf("sidecar: spends a unit\n"); spend(period) }
  :: d_step { share > 0 -> share--; used--; printf("sidecar: returns a unit\n") }
  :: d_step { used < HELD -> gaveBack++; printf("cluster: returns a unit\n") }
  :: d_step {
      if :: FAULT != RETURN_UNSAVED -> save() :: else fi;
      reportEpoch = adopted;
      reportPeriod = period;
      reportHolder = holder;
      reportGot = got;
      reportGaveBack = gaveBack;
      reportDebt = MOST(used, HELD) - HELD;
      reportMost = most;
      printf("cluster: reports to hub %d that it holds %d and owes %d\n", adopted, HELD, reportDebt)
    }
  :: d_step {
      replyHolder == holder && replyPeriod == period && (replyEpoch == adopted || FAULT == OLD_HUB) ->
      used = (replyBefore > got && FAULT != NO_BEFORE -> MOST(used, replyBefore - replyReturned) : used);
      got = MOST(got, replyLeased);
      gaveBack = MOST(gaveBack, replyReturned);
      most = MOST(most, replyMost);
      printf("cluster: takes a reply of hub %d, holds %d and has used %d\n", replyEpoch, HELD, used)
    }
  :: d_step { adopted < epoch -> adopted = epoch; printf("cluster: adopts hub %d\n", epoch) }
  :: d_step {
      got = storedGot;
      gaveBack = storedGaveBack;
      used = storedUsed;
      most = storedMost;
      printf("cluster: another owner takes over\n")
    }
  :: d_step {
      !hasLostStore ->
      hasLostStore = 1;
      holder = holder + (FAULT != SAME_HOLDER);
      openChunk();
      printf("cluster: loses its store\n")
    }
  :: d_step { period == 0 -> period = 1; openChunk(); printf("cluster: the period ends\n") }
  od
}

#define MAY_LEASE (FREE > 0 && (!isAwaited || FAULT == NO_WAIT))

active proctype Hub() {
  do
  :: d_step { MAY_LEASE -> others++; printf("others: draw and spend a unit\n"); spend(hubPeriod) }
  :: d_step {
      reportHolder > 0 && reportPeriod == hubPeriod ->
      leased = leased + (reportHolder == holderAtHub || FAULT == CARRY_FORGIVEN -> 0 : aside);
      leasedBefore = (reportHolder == holderAtHub -> leasedBefore : leased);
      holderAtHub = reportHolder;
      hasAccount = 1;
      leased = MOST(leased, reportGot + (FAULT == NO_DEBT -> 0 : reportDebt));
      returned = MOST(returned, reportGaveBack);
      mostAtHub = MOST(mostAtHub, reportMost);
      aside = 0;
      isAwaited = isAwaited && reportEpoch != epoch;
      printf("hub: takes a report, and counts %d\n", CHARGED)
    }
  :: d_step {
      isAwaited && reportEpoch == epoch && reportPeriod != hubPeriod ->
      isAwaited = reportGot + reportDebt + reportMost > 0 && FAULT != BEHIND_COUNTS ||
        reportPeriod > hubPeriod && FAULT != AHEAD_COUNTS;
      printf("hub: refuses a report of another period\n")
    }
  :: d_step { hasAccount && MAY_LEASE && leased < LEASES -> leased++; printf("hub: leases a unit\n") }
  :: d_step { hasAccount && hubPeriod == 0 && mostAtHub == 0 -> mostAtHub = 1; printf("hub: allows a share\n") }
  :: d_step {
      hasAccount ->
      replyEpoch = epoch;
      replyPeriod = hubPeriod;
      replyHolder = holderAtHub;
      replyLeased = leased;
      replyReturned = returned;
      replyBefore = leasedBefore;
      replyMost = mostAtHub;
      printf("hub: replies\n")
    }
  :: d_step {
      !hasLostStore ->
      hasLostStore = 1;
      epoch++;
      isAwaited = 1;
      aside = 0;
      holderAtHub = 0;
      dropAccount();
      printf("hub: loses its store, and the others report\n")
    }
  :: d_step {
      hubPeriod == 0 ->
      hubPeriod = 1;
      others = 0;
      aside = (FAULT == NO_CARRY -> 0 : mostAtHub);
      dropAccount();
      printf("hub: the period ends, and it sets %d aside\n", aside)
    }
  od
}

#endif
