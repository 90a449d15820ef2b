/*
 * Sidecars reserve from a shared limit at the owner of its shard: core/lease/owner/reserve-handler.ts, reserve-client.ts,
 * design/lease-design.md. Names in this model call a reserve request an `ask`.
 *
 * Checked for every order of events:
 * - `meter` is the limit itself: a bucket that sees each call at the moment when its sidecar starts it. It is never
 *   overdrawn.
 * - An owner charges a reserve request once, and only while its call waits for an answer or is known to need none.
 *
 * One sidecar is modelled. All others are one greedy neighbour that immediately uses whatever the owner's bucket holds.
 * That is enough, because sidecars affect each other only through that bucket. An owner can die at any time, and
 * another takes over; claim.pml shows that two never grant at the same time. The sidecar can die too.
 *
 * The network loses, delays and reorders messages, and duplicates replies. A message stays in its slot until another
 * overwrites it, and can be read at any time or never. A report counts once, and only if it is newer than those that
 * counted before.
 *
 * Time passes in ticks. Clocks drift: VALIDITY ticks at the owner may be VALIDITY + ERROR at the sidecar. The number of a
 * report is replaced by what a sidecar derives from it: how long ago the report was sent.
 *
 * Left out: slots and budgets, calls that use less than they reserved, and several limits for one call.
 */

/* Faults: `-DFAULT=NAME` enables one, and spin must find what it breaks. */
#ifndef FAULT
#define FAULT 0
#endif
#define REPEATED_AS_NEW 1     /* a repeated grant is valid for longer */
#define VALID_FOREVER 2       /* a sidecar uses a grant however late it comes */
#define NO_ROOM 3             /* what is granted and not used yet takes no room in the bucket */
#define NO_MARGIN 4           /* the owner counts no longer than the sidecar, whose clock may be slower */
#define CHARGED_AGAIN 5       /* a repeated request is charged again */
#define REFUSAL_FORGOTTEN 6   /* a denied request is decided again when it is repeated */
#define GIVEN_BACK_TWICE 7    /* a repeated end is refunded again */
#define OLDER_COUNTS 8        /* a report counts although a newer one has: it reserves for a call that has ended */
#define EPOCH_IGNORED 9       /* a new owner accepts reports that were sent to its predecessor */
#define SESSION_IGNORED 10    /* an owner accepts old reports of a sidecar that it knows to be dead */
#define GRANTS_AT_ONCE 11     /* a new owner does not wait for its predecessor's grants to expire */
#define EARNS_AT_ONCE 12      /* a new owner's bucket refills while it waits */
#define STARTS_FULL 13        /* a new owner's bucket is full */

/* Bounds of the model. `make verify` also searches other ones. */
#ifndef ASKS
#define ASKS 1
#endif
#ifndef BURST
#define BURST 3 /* units that the bucket holds; it refills one a tick */
#endif
#ifndef COST
#define COST 3 /* units of a call */
#endif
#ifndef EPOCHS
#define EPOCHS 2 /* owners, one after the other */
#endif
#ifndef SESSIONS
#define SESSIONS 2 /* of one owner; the sidecar dies only if there is more than one */
#endif

#define VALIDITY 1
#define ERROR 1
#define AT_OWNER (VALIDITY + (FAULT == NO_MARGIN -> 0 : ERROR))

/* How long ago a report was sent. */
#define NEVER 0
#define TOO_LONG 1 /* answers to it have expired */
#define NOW (TOO_LONG + VALIDITY + ERROR)

/* A call at its sidecar: waiting, running, ended with its grant used or unused, or finished and acknowledged. */
mtype = { WAITS, RUNS, USED, UNUSED, OVER }
/* A reserve request at the owner: undecided, granted or denied; then OVER. */
mtype = { HELD, GRANTED, REFUSED }

/* Messages and fields are those of proto/flyball/v1/control_service.proto. A request's id is its index. */
typedef ShardReport {
  byte epoch;
  byte session;
  byte seq; /* how long ago it was sent */
  byte ended_below;
  bit asks[ASKS + 1];
  bit decided[ASKS + 1];
  mtype ends[ASKS + 1]
}
typedef AskAnswer {
  bit id; /* there is an answer */
  bit refused_class;
  byte as_of /* how long ago the report was sent that the owner had seen when it granted */
}
typedef ShardReply {
  byte epoch;
  byte session;
  bit in_reply_to; /* 0: the report was rejected */
  AskAnswer answers[ASKS + 1];
  bit ended[ASKS + 1]
}
ShardReport reports[2];
bit taken[2]; /* it has counted, or a newer one has */
bit latest;   /* which was sent last */
ShardReply reply;

/* The true state, which no party sees completely. */
byte meter = BURST;
bit charged[ASKS + 1]; /* by the present owner */
bit isDead;

byte ask; /* for loops; 0 between steps */

/* ---- The sidecar ---- */

byte epoch, session;
mtype call[ASKS + 1] = WAITS;

inline report(at) {
  d_step {
    latest = at;
    taken[at] = 0;
    reports[at].epoch = epoch;
    reports[at].session = session;
    reports[at].seq = NOW;
    reports[at].ended_below = ASKS + 1;
    for (ask : 1 .. ASKS) {
      reports[at].asks[ask] = (call[ask] == WAITS);
      reports[at].decided[ask] = (call[ask] == RUNS);
      reports[at].ends[ask] = (call[ask] == USED || call[ask] == UNUSED -> call[ask] : 0);
      reports[at].ended_below = (call[ask] != OVER && ask < reports[at].ended_below -> ask : reports[at].ended_below)
    }
    ask = 0;
    printf("sidecar: reports to owner %d in session %d; call 1 %e\n", epoch, session, call[1])
  }
}

#define IS_NEWER (reply.epoch > epoch || reply.epoch == epoch && reply.session > session)
#define IS_MINE (reply.epoch == epoch && reply.session == session && reply.in_reply_to)
#define IS_GRANTED(answer) (answer.id && !answer.refused_class)
#define IS_VALID(answer) (answer.as_of > TOO_LONG || FAULT == VALID_FOREVER)

inline hear() {
  d_step {
    if
    :: IS_NEWER ->
      epoch = reply.epoch;
      session = reply.session;
      printf("sidecar: adopts owner %d, session %d\n", epoch, session)
    :: IS_MINE ->
      for (ask : 1 .. ASKS) {
        if
        :: call[ask] == WAITS && IS_GRANTED(reply.answers[ask]) && IS_VALID(reply.answers[ask]) ->
          printf("sidecar: call %d goes out, the limit has %d units left for its %d\n", ask, meter, COST);
          assert(meter >= COST);
          meter = meter - COST;
          call[ask] = RUNS
        :: call[ask] == WAITS && IS_GRANTED(reply.answers[ask]) && !IS_VALID(reply.answers[ask]) ->
          /* The call may reserve again, as a new request. */
          call[ask] = UNUSED
        :: call[ask] == WAITS && reply.answers[ask].refused_class -> call[ask] = OVER
        :: (call[ask] == USED || call[ask] == UNUSED) && reply.ended[ask] -> call[ask] = OVER
        :: else
        fi
      }
    fi;
    ask = 0
  }
}

inline end(which) {
  d_step { call[which] == RUNS -> call[which] = USED; printf("sidecar: call %d ends\n", which) }
}

inline giveUp(which) {
  d_step { call[which] == WAITS -> call[which] = UNUSED; printf("sidecar: call %d waits no longer\n", which) }
}

active proctype Sidecar() {
  do
  :: report(0)
  :: report(1)
  :: hear()
  :: end(1)
  :: giveUp(1)
#if ASKS > 1
  :: end(2)
  :: giveUp(2)
#endif
  :: d_step { SESSIONS > 1 -> isDead = 1; printf("sidecar: dies\n") } -> break
  od
}

/* ---- The owner, and its successors ---- */

byte ownEpoch = 1, known, sessions, seen, waits;
byte level = BURST; /* the first owner begins with a full bucket */
mtype book[ASKS + 1];
byte asOf[ASKS + 1]; /* as in AskAnswer */
byte room[ASKS + 1]; /* ticks for which what was granted takes room in the bucket */

#define IS_BELIEVED(at) \
  (known && (reports[at].epoch == ownEpoch || FAULT == EPOCH_IGNORED) && \
    (reports[at].session == known || FAULT == SESSION_IGNORED))

inline forget() {
  known = 0;
  seen = NEVER;
  taken[0] = 0;
  taken[1] = 0;
  for (ask : 1 .. ASKS) {
    book[ask] = 0;
    asOf[ask] = NEVER;
    room[ask] = 0
  }
  ask = 0
}

inline take(at) {
  d_step {
    reports[at].seq != NEVER && !taken[at] && (IS_BELIEVED(at) || !known && sessions < SESSIONS) ->
    if
    :: !known -> sessions++; known = sessions
    :: else
    fi;
    if
    :: IS_BELIEVED(at) ->
      printf("owner %d: takes a report of session %d\n", ownEpoch, reports[at].session);
      seen = reports[at].seq;
      taken[at] = (FAULT != OLDER_COUNTS);
      taken[1 - at] = (taken[1 - at] || latest == at && FAULT != OLDER_COUNTS);
      for (ask : 1 .. ASKS) { takeAsk(reports[at]) }
    :: else
    fi;
    ask = 0
  }
}

inline takeAsk(from) {
  if
  :: from.ends[ask] && (book[ask] != OVER || FAULT == GIVEN_BACK_TWICE && charged[ask]) ->
    /* Once the grant takes no room, the engine refunds only what the bucket would still hold. Here that is 0. */
    level = (from.ends[ask] == UNUSED && (room[ask] || book[ask] == OVER) -> level + COST : level);
    level = (level > BURST -> BURST : level);
    room[ask] = 0;
    asOf[ask] = NEVER;
    book[ask] = OVER
  :: !from.ends[ask] && ask < from.ended_below -> book[ask] = OVER
  :: from.decided[ask] -> room[ask] = 0
  :: from.asks[ask] && (!book[ask] || book[ask] == OVER || book[ask] == GRANTED && FAULT == CHARGED_AGAIN ||
      book[ask] == REFUSED && FAULT == REFUSAL_FORGOTTEN) ->
    book[ask] = HELD
  :: from.asks[ask] && book[ask] == GRANTED && FAULT == REPEATED_AS_NEW -> asOf[ask] = seen
  :: else
  fi
}

inline grant(which) {
  d_step {
    book[which] == HELD && !waits && level >= COST ->
    printf("owner %d: grants request %d\n", ownEpoch, which);
    assert(!charged[which]);
    assert(call[which] == WAITS || call[which] == UNUSED);
    charged[which] = 1;
    level = level - COST;
    book[which] = GRANTED;
    asOf[which] = seen;
    room[which] = AT_OWNER
  }
}

inline refuse(which) {
  d_step { book[which] == HELD -> book[which] = REFUSED; printf("owner %d: denies request %d\n", ownEpoch, which) }
}

/* Sends or resends the result of each request, and which have ended; or only the epoch and session to adopt. */
inline answer(isBelieved) {
  d_step {
    known && (!isBelieved || seen != NEVER) ->
    reply.epoch = ownEpoch;
    reply.session = known;
    reply.in_reply_to = isBelieved;
    for (ask : 1 .. ASKS) {
      reply.answers[ask].id = (isBelieved && (book[ask] == GRANTED || book[ask] == REFUSED));
      reply.answers[ask].refused_class = (isBelieved && book[ask] == REFUSED);
      reply.answers[ask].as_of = (isBelieved && book[ask] == GRANTED -> asOf[ask] : NEVER);
      reply.ended[ask] = (isBelieved && book[ask] == OVER)
    }
    ask = 0;
    printf("owner %d: answers session %d; request 1 %e\n", ownEpoch, known, book[1])
  }
}

inline takeOver() {
  d_step {
    ownEpoch < EPOCHS ->
    forget();
    for (ask : 1 .. ASKS) { charged[ask] = 0 }
    ask = 0;
    ownEpoch++;
    sessions = 0;
    waits = (FAULT == GRANTS_AT_ONCE -> 0 : AT_OWNER);
    level = (FAULT == STARTS_FULL -> BURST : 0);
    printf("owner %d: takes over\n", ownEpoch)
  }
}

active proctype Owner() {
  do
  :: take(0)
  :: take(1)
  :: answer(0)
  :: answer(1)
  :: grant(1)
  :: refuse(1)
#if ASKS > 1
  :: grant(2)
  :: refuse(2)
#endif
  :: d_step { isDead && known -> forget(); printf("owner %d: forgets the dead sidecar\n", ownEpoch) }
  :: takeOver()
  od
}

active proctype Neighbour() {
  do
  :: d_step {
      level > 0 ->
      printf("neighbour: uses a unit, the limit has %d left\n", meter);
      assert(meter > 0);
      level--;
      meter--
    }
  od
}

/* ---- Time ---- */

#define AGE(sent) sent = (sent > TOO_LONG -> sent - 1 : sent)

byte free;

active proctype Time() {
  do
  :: d_step {
      printf("a tick\n");
      meter = (meter < BURST -> meter + 1 : BURST);
      AGE(reports[0].seq);
      AGE(reports[1].seq);
      AGE(seen);
      free = BURST;
      for (ask : 1 .. ASKS) {
        AGE(asOf[ask]);
        AGE(reply.answers[ask].as_of);
        room[ask] = (room[ask] -> room[ask] - 1 : 0);
        free = (room[ask] && FAULT != NO_ROOM -> free - COST : free)
      }
      level = (level < free && (!waits || FAULT == EARNS_AT_ONCE) -> level + 1 : level);
      waits = (waits -> waits - 1 : 0);
      free = 0;
      ask = 0
    }
  od
}
