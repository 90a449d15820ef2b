/*
 * A shard has one owner at a time: operator/membership/membership.ts, operator/store/etcd-lease.ts, design/lease-design.md.
 *
 * Checked for every order of events: two replicas never both use a claim, and none serves from its memory after
 * another has loaded the shard.
 *
 * Two replicas, one claim and the store (etcd). A claim is attached to the lease of its replica. The store deletes both
 * TTL ticks after it received the last keepalive, or later. The replica counts from when it sent that keepalive, and
 * stops by itself. A response of the store can arrive at any time, several times, or never.
 *
 * A replica keeps the shard's state in memory when its lease expires. With a later claim, it continues from that state
 * and in the same epoch, unless the store names another owner: operator/shards/shard-store.ts.
 *
 * Clocks drift: a time of TTL - 1 ticks at a replica may be ERROR ticks longer at the store.
 */

/* Faults: `-DFAULT=NAME` enables one, and spin must find what it breaks. */
#ifndef FAULT
#define FAULT 0
#endif
#define NO_MARGIN 1            /* a replica counts as long as the store does, with a clock that may be slower */
#define COUNTED_FROM_ANSWER 2  /* a replica counts from the answer to its keepalive */
#define OLDER_LEASE_COUNTS 3   /* a claim is used although its lease has expired */
#define GIVEN_IS_TAKEN 4       /* a late answer brings back a claim that was given up */
#define GIVEN_BEFORE_STOPPED 5 /* a replica stops after others can have the claim */
#define RESUMED_UNCHECKED 6    /* a replica continues from memory, although another has served meanwhile */
#define RESUMED_UNFENCED 7     /* a replica begins to serve on a claim that the store no longer has */

#define TTL 3
#define ERROR 1
#define AT_REPLICA (TTL - (FAULT == NO_MARGIN -> 0 : ERROR) + ERROR)
#define EPOCHS 3 /* claims, one after the other */
#define LEASES 2 /* of one replica */

/* ---- The store ---- */

byte epoch;  /* of the last claim */
byte holder; /* replica that has the claim; 0 for none */
byte record; /* epoch of the last owner that began to serve */
byte left[3]; /* ticks for which the lease of a replica lives */

/* ---- The replicas, 1 and 2 ---- */

byte lease[3];  /* number; 0 for none */
byte safe[3];   /* ticks for which no other replica can have the lease's claim */
byte own[3];    /* epoch of the claim; 0 for none */
byte given[3];  /* epochs up to this one were given up */
byte memory[3]; /* epoch of the shard's state in memory; 0 for none */
bool serves[3]; /* whether it has begun to serve on its claim */

byte newest; /* epoch of the last owner that loaded the shard; only the invariant reads it */

/* What was sent and may arrive at any time. */
byte keepalive[3];                /* ticks for which the replica may rely on it */
byte renewal[3];                  /* the same, answered */
byte claimed[3], claimedLease[3]; /* the epoch of a claim, and the lease that it is attached to */

inline enter(me) {
  d_step {
    !left[me] && !safe[me] && lease[me] < LEASES ->
    lease[me]++;
    left[me] = TTL;
    safe[me] = AT_REPLICA;
    own[me] = 0;
    serves[me] = false;
    keepalive[me] = 0;
    renewal[me] = 0;
    printf("replica %d: has lease %d\n", me, lease[me])
  }
}

inline renew(me) {
  d_step { left[me] -> keepalive[me] = AT_REPLICA; printf("replica %d: sends a keepalive\n", me) }
}

inline takeKeepalive(me) {
  d_step {
    keepalive[me] && left[me] ->
    left[me] = TTL;
    renewal[me] = keepalive[me];
    keepalive[me] = 0;
    printf("store: keeps the lease of replica %d\n", me)
  }
}

inline hearRenewal(me) {
  d_step {
    renewal[me] ->
    safe[me] = (renewal[me] > safe[me] -> renewal[me] : safe[me]);
    safe[me] = (FAULT == COUNTED_FROM_ANSWER -> AT_REPLICA : safe[me]);
    renewal[me] = 0
  }
}

inline claim(me) {
  d_step {
    !holder && left[me] && epoch < EPOCHS ->
    epoch++;
    holder = me;
    claimed[me] = epoch;
    claimedLease[me] = lease[me];
    printf("store: replica %d has the claim, epoch %d\n", me, epoch)
  }
}

inline hearClaim(me) {
  d_step {
    claimed[me] && !own[me] && (claimedLease[me] == lease[me] || FAULT == OLDER_LEASE_COUNTS) &&
      (claimed[me] > given[me] || FAULT == GIVEN_IS_TAKEN) ->
    own[me] = claimed[me];
    printf("replica %d: uses epoch %d\n", me, own[me])
  }
}

inline begin(me) {
  d_step {
    own[me] && !serves[me] && (holder == me && epoch == own[me] || FAULT == RESUMED_UNFENCED) ->
    memory[me] = (memory[me] && (record == memory[me] || FAULT == RESUMED_UNCHECKED) -> memory[me] : own[me]);
    record = memory[me];
    newest = (own[me] == memory[me] -> own[me] : newest);
    serves[me] = true;
    printf("replica %d: serves with the state of epoch %d\n", me, memory[me])
  }
}

inline give(me) {
  d_step {
    own[me] && holder == me && epoch == own[me] ->
    given[me] = own[me];
    own[me] = (FAULT == GIVEN_BEFORE_STOPPED -> own[me] : 0);
    serves[me] = false;
    memory[me] = 0;
    holder = 0;
    printf("replica %d: gives epoch %d up\n", me, given[me])
  }
}

inline act(me) {
  do
  :: enter(me)
  :: renew(me)
  :: takeKeepalive(me)
  :: hearRenewal(me)
  :: claim(me)
  :: hearClaim(me)
  :: begin(me)
  :: give(me)
  od
}

active proctype One() { act(1) }

active proctype Two() { act(2) }

/* ---- Time ---- */

#define PASS(ticks) ticks = (ticks -> ticks - 1 : 0)
#define USES(me) (own[me] && safe[me])
#define IS_STALE(me) (USES(me) && serves[me] && memory[me] != newest)

inline pass(me) {
  PASS(left[me]);
  PASS(safe[me]);
  PASS(keepalive[me]);
  PASS(renewal[me]);
  holder = (holder == me && !left[me] -> 0 : holder)
}

active proctype Time() {
  do
  :: d_step {
      pass(1);
      pass(2);
      printf("a tick\n")
    }
  :: d_step { USES(1) && USES(2) || IS_STALE(1) || IS_STALE(2) -> assert(false) }
  od
}
