/*
 * The books of a budget when its owner changes: core/lease/owner/reconciliation.ts, core/lease/sidecar/grant-tally.ts.
 *
 * Checked for every order of events: calls never use more than the budget. Once an owner has reconciled and all is
 * reported, it has charged exactly what calls used, what is leased and what it has written off. That becomes "at most"
 * if somebody spent units and never reported them. A graceful change of owner writes nothing off, whenever the sidecar
 * shuts down. After a crash, the units that the sidecar released at its shutdown are not written off either.
 *
 * The model has one sidecar with a share and one granted call, which reserves 2 units and uses 1. A neighbour takes free
 * units and leaves. A report arrives at once or never. Leases and grants may be in transit when the owner ends. The
 * replicas keep a sidecar's last report, so every later owner receives it, even if an earlier one has applied it.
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
#define LAST_REPORT_DROPPED 6 /* a last report that finds no owner is dropped */
#define RELEASED_TWICE 7      /* released units are returned although the saved record has no mark of their share */
#define CLOSED_UNSAVED 8      /* released units are given to others while the saved record still has the mark */
#define RELEASED_UNUSED 9     /* after a crash, released units stay unconfirmed */

#define LIMIT 5
#define OWNERS 3

byte spent;

/* ---- The store ---- */

short savedUsed, savedSettled, savedMark;
bit isFinal, savedHasMark = 1;

/* ---- The owner ---- */

bit hasOwner = 1, isReported = 1, isReconciled = 1, isExact, hasMark = 1;
byte owners = 1;
short charged, leased, open, unconfirmed, mark, writtenOff;

/* ---- The sidecar ---- */

mtype = { NONE, GRANTED, RUNNING, ENDED, OVER };
mtype call = NONE;
bit isInherited, isDead, hasLeft, inTransit;
short level, returned, released, total; /* `total`: what its calls were charged, as it reports that */

/* ---- What the assertions need to know ---- */

bit hasCrashed, hasUnreported;
short before;

inline save(ahead) {
  savedUsed = charged + ahead;
  savedSettled = charged - leased - open - unconfirmed;
  savedMark = mark;
  savedHasMark = hasMark
}

inline charge(units) {
  charged = charged + units;
  if
  :: charged > savedUsed || (savedHasMark && !hasMark && FAULT != CLOSED_UNSAVED) -> save(1)
  :: else
  fi
}

inline use() {
  spent++;
  printf("... uses a unit, %d in all\n", spent);
  assert(spent <= LIMIT)
}

/* The first report of a marked share accounts for `units`. An exact record has nothing else unconfirmed. */
inline confirm(units) {
  unconfirmed = unconfirmed - (units);
  if
  :: unconfirmed < 0 || isExact -> charged = charged - unconfirmed; unconfirmed = 0
  :: else
  fi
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
  :: d_step {
       !isDead && call != GRANTED && call != RUNNING ->
       printf("sidecar: shuts down, and releases %d units\n", level);
       isDead = 1; hasLeft = 1; released = level; level = 0
     }
  :: d_step {
       hasOwner && isReported && hasLeft && hasMark ->
       printf("owner %d: takes the last report in its session\n", owners);
       if
       :: call == ENDED -> call = OVER; charged--; open = 0
       :: else
       fi;
       charged = charged - returned - released - inTransit;
       leased = 0; hasMark = 0
     }
  :: d_step {
       hasOwner && !isReported && hasLeft && FAULT != LAST_REPORT_DROPPED ->
       printf("owner %d: takes a last report that was meant for an earlier owner\n", owners);
       call = OVER;
       before = unconfirmed;
       if
       :: hasMark && FAULT == RELEASED_UNUSED -> confirm(total - mark)
       :: (hasMark || FAULT == RELEASED_TWICE) && FAULT != RELEASED_UNUSED ->
          confirm(released + total - mark);
          charged = charged - released
       :: else
       fi;
       assert(!hasMark || unconfirmed == 0 || unconfirmed <= before - released - (total - mark));
       before = 0; isReported = 1; hasMark = 0;
       charge(0)
     }
  :: d_step {
       hasOwner && isReconciled && hasLeft && !hasMark ->
       assert(charged <= spent + writtenOff);
       assert(hasUnreported || charged == spent + writtenOff)
     }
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
       hasMark = savedHasMark;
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
       confirm(level + total - mark);
       isReported = 1; leased = level; mark = total; returned = 0;
       charge(0)
     }
  :: d_step {
       hasOwner && !isReconciled && (isReported || (isDead && (!hasLeft || FAULT == LAST_REPORT_DROPPED))) ->
       printf("owner %d: reconciles %d units\n", owners, unconfirmed);
       if
       :: isExact && FAULT == RETURNED_UNREPORTED -> charged = charged - unconfirmed
       :: else -> writtenOff = writtenOff + (FAULT == AHEAD_UNLISTED -> 0 : unconfirmed)
       fi;
       assert(hasCrashed || !hasLeft || writtenOff == 0);
       unconfirmed = 0; isReconciled = 1;
       save(0)
     }
  od
}
