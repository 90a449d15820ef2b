/*
 * The books of a budget when its owner changes: core/lease/owner/reconciliation.ts, core/lease/sidecar/grant-tally.ts.
 *
 * Checked for every order of events: calls never use more than the budget. Once an owner has reconciled and all is
 * reported, it has charged exactly what calls used, what is leased and what it has written off. That becomes "at most"
 * if somebody spent units and never reported them. A graceful change of owner writes nothing off.
 *
 * The model has one sidecar with a share and one granted call, which reserves 2 units and uses 1. A neighbour takes free
 * units and leaves. A report arrives at once or never. Leases and grants may be in transit when the owner ends.
 *
 * Left out: periods, restores, restarts of the sidecar, and the order of messages, which ask.pml and share.pml cover.
 */

/* Faults: `-DFAULT=NAME` enables one, and spin must find what it breaks. */
#ifndef FAULT
#define FAULT 0
#endif
#define FINAL_REUSED 1        /* an owner leaves its predecessor's record marked as final */
#define SETTLED_WITHOUT_END 2 /* a report counts a granted call as settled, but does not end it */
#define RUNNING_UNREPORTED 3  /* a sidecar does not report the reservation of a running call to a new owner */
#define RETURNED_UNREPORTED 4 /* the units of a sidecar that never reports are returned */
#define AHEAD_UNLISTED 5      /* what was saved ahead is not written off */

#define LIMIT 5
#define OWNERS 3

byte spent;

/* ---- The store ---- */

short savedUsed, savedSettled, savedMark;
bit isFinal;

/* ---- The owner ---- */

bit hasOwner = 1, isReported = 1, isReconciled = 1, isExact;
byte owners = 1;
short charged, leased, open, unconfirmed, mark, writtenOff;

/* ---- The sidecar ---- */

mtype = { NONE, GRANTED, RUNNING, ENDED, OVER };
mtype call = NONE;
bit isInherited, isDead, inTransit;
short level, returned, total; /* `total`: what its calls were charged, as it reports that */

/* ---- What the assertions need to know ---- */

bit hasCrashed, hasUnreported;

inline save(ahead) {
  savedUsed = charged + ahead;
  savedSettled = charged - leased - open - unconfirmed;
  savedMark = mark
}

inline charge(units) {
  charged = charged + units;
  if
  :: charged > savedUsed -> save(1)
  :: else
  fi
}

inline use() {
  spent++;
  printf("... uses a unit, %d in all\n", spent);
  assert(spent <= LIMIT)
}

inline endOwner() {
  hasOwner = 0;
  inTransit = 0;
  call = (call == GRANTED -> OVER : call)
}

active proctype world() {
end:
  do
  :: d_step {
       hasOwner && isReported && !isDead && !inTransit && charged < LIMIT && leased < 2 ->
       printf("owner %d: leases a unit\n", owners);
       leased++;
       inTransit = 1;
       charge(1)
     }
  :: d_step { inTransit && !isDead -> printf("sidecar: receives the lease\n"); inTransit = 0; level++ }
  :: d_step { level > 0 && !isDead -> printf("sidecar: allows a call\n"); level--; total++; use() }
  :: d_step { level > 0 && !isDead && returned == 0 -> printf("sidecar: returns a unit\n"); level--; returned++ }
  :: d_step {
       hasOwner && isReported && !isDead && call == NONE && charged + 2 <= LIMIT ->
       printf("owner %d: grants the call\n", owners);
       call = GRANTED;
       open = 2;
       charge(2)
     }
  :: d_step { call == GRANTED && !isDead -> printf("sidecar: sends the granted call\n"); call = RUNNING; use() }
  :: d_step {
       call == RUNNING && !isDead ->
       printf("sidecar: the granted call ends\n");
       /* The unused unit of an earlier owner's grant goes back through the share. */
       call = (isInherited -> OVER : ENDED);
       returned = returned + isInherited;
       total = total + (isInherited -> -1 : 1)
     }
  :: d_step {
       hasOwner && isReported && !isDead ->
       printf("owner %d: takes a report\n", owners);
       if
       :: call == ENDED && FAULT != SETTLED_WITHOUT_END -> call = OVER; charged--; open = 0
       :: else
       fi;
       charged = charged - returned;
       returned = 0;
       leased = level + inTransit;
       mark = total;
       if
       :: isReconciled && call != ENDED ->
          assert(charged <= spent - (call == RUNNING) + 2 * (call == RUNNING || call == GRANTED) + leased + writtenOff);
          assert(hasUnreported || call == RUNNING || call == GRANTED || charged == spent + leased + writtenOff);
          assert(hasCrashed || writtenOff == 0)
       :: else
       fi
     }
  :: d_step {
       hasOwner && charged < LIMIT ->
       printf("neighbour: takes a free unit, and leaves\n");
       hasUnreported = hasUnreported || charged < savedUsed;
       charge(1);
       use()
     }
  :: d_step { !isDead && !hasOwner -> printf("sidecar: dies\n"); isDead = 1 }
  :: d_step { hasOwner && owners < OWNERS -> printf("owner %d: dies\n", owners); hasCrashed = 1; endOwner() }
  :: d_step {
       hasOwner && owners < OWNERS ->
       printf("owner %d: shuts down\n", owners);
       save(0);
       isFinal = isReconciled || isExact;
       endOwner()
     }
  :: d_step {
       !hasOwner ->
       owners++;
       printf("owner %d: starts\n", owners);
       hasOwner = 1; isReported = 0; isReconciled = 0; leased = 0; open = 0;
       charged = savedUsed;
       unconfirmed = savedUsed - savedSettled;
       mark = savedMark;
       isExact = isFinal;
       isFinal = isFinal && FAULT == FINAL_REUSED
     }
  :: d_step {
       hasOwner && !isReported && !isDead ->
       printf("owner %d: takes the first report\n", owners);
       if
       :: call == RUNNING && !isInherited && FAULT != RUNNING_UNREPORTED -> isInherited = 1; total = total + 2
       :: call == ENDED || (call == RUNNING && FAULT == RUNNING_UNREPORTED) -> call = OVER
       :: else
       fi;
       unconfirmed = unconfirmed - (level + total - mark);
       if
       :: unconfirmed < 0 -> charged = charged - unconfirmed; unconfirmed = 0
       :: else
       fi;
       isReported = 1; leased = level; mark = total; returned = 0;
       charge(0)
     }
  :: d_step {
       hasOwner && !isReconciled && (isReported || isDead) ->
       printf("owner %d: reconciles %d units\n", owners, unconfirmed);
       if
       :: isExact && (isReported || FAULT == RETURNED_UNREPORTED) -> charged = charged - unconfirmed
       :: else -> writtenOff = writtenOff + (FAULT == AHEAD_UNLISTED -> 0 : unconfirmed)
       fi;
       unconfirmed = 0; isReconciled = 1;
       save(0)
     }
  od
}
