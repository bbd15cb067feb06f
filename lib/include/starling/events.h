/* The events that a node reports to the application. */
#ifndef STARLING_EVENTS_H
#define STARLING_EVENTS_H

#include <starling/members.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Each comment names the fields of starling_event that the kind sets. Later versions may add kinds.
 */
typedef enum {
  /* Member events, also for the local member: `name`, `address`, `member_index`, `state`, the tags
     in `pairs`, and the raw metadata in `payload`. */
  STARLING_MEMBER_JOIN = 1,   /* joined, or rejoined after it had left or failed */
  STARLING_MEMBER_LEAVE = 2,  /* left gracefully */
  STARLING_MEMBER_FAILED = 3, /* was declared failed */
  STARLING_MEMBER_UPDATE = 4, /* changed its tags or address */
  STARLING_MEMBER_REAP = 5,   /* was removed from the table; its index may be reused */
  /* `sender` suspects the member `name`, which fails unless it refutes the suspicion. */
  STARLING_MEMBER_SUSPECT = 6,
  /* The full member table had no row for the member `name`. Raise "members_max". */
  STARLING_MEMBER_REFUSED = 7,
  /* The node at `address` claims the local member's `name`. The cluster votes on the name. */
  STARLING_NAME_CONFLICT = 8,
  /* The local member has lost the vote on its `name`. Requests now fail; stop the node. */
  STARLING_NAME_LOST = 9,

  /* The request `request_id` has ended with `result`. On failure, `name` is the error message. */
  STARLING_COMPLETE = 10,

  /* A user event: `name`, `payload`, `lamport_time`, `flags`, and `sender` unless it arrived by
     gossip. An ordered event also has `order`, `topic`, `id` and `timestamp_us`. With a policy, a
     signed event or query has the pair "signer". */
  STARLING_USER_EVENT = 11,
  /* `count` user events will never be reported; 0 if unknown. `sender` is empty if unknown.
     The sender "*" stands for an unknown number of events of any members. */
  STARLING_USER_EVENT_GAP = 12,
  /* A `payload` from starling_send() at `address`. `sender` is empty in memberlist mode, where
     broadcasts also arrive as this kind. */
  STARLING_MESSAGE = 13,

  /* A query whose filters match the local member: `query_id`, `name`, `payload`, `sender`,
     `lamport_time`. `count` is the time to respond, in milliseconds from its arrival. */
  STARLING_QUERY = 14,
  /* `count` members have acked the query `request_id`: either `sender` alone or, if that is empty,
     the members of the cell `name` beyond the limit on named acks. */
  STARLING_QUERY_ACK = 15,
  STARLING_QUERY_RESPONSE =
      16, /* `sender` has responded to the query `request_id` with `payload` */

  /* The keyring has changed. `pairs` has each key in base64 with the value "primary" or
     "installed". Store the keys, or call starling_save_state(), for the next start. */
  STARLING_KEYS_CHANGED = 17,

  STARLING_KV_SET = 18,     /* `sender` has set the key `name` to `payload` */
  STARLING_KV_DELETED = 19, /* the key `name` was deleted or has expired */

  /* Deliveries to the subscription `request_id`, each with the `cursor` that follows it. */
  STARLING_ORDERED_EVENT = 20,    /* has the fields of an ordered STARLING_USER_EVENT */
  STARLING_ORDERED_GAP = 21,      /* at most `count` events are gone; 0 if unknown */
  STARLING_ORDERED_PROGRESS = 22, /* only the cursor has changed */

  /* Memberlist mode: the push/pull state of the peer at `address`, in `payload`; `flags`. */
  STARLING_PEER_STATE = 23,

  /* A log line in `payload`. `name` is its level: "TRACE", "DEBUG", "INFO", "WARN" or "ERR". */
  STARLING_LOG = 24,
  /* The queue was full, and `count` events were dropped. List the members and the KV store again.
     `sender` is set only if all of them were this member's own. */
  STARLING_OVERFLOW = 25,
  /* starling_ready() has become true for the first time. Reported once, and never dropped. */
  STARLING_READY = 26,
  /* An incident has started or ended: `name` is its kind, `sender` its subject, and `payload` its
     JSON. "isolated" starts before the peers that the node cannot reach are reported as failed,
     except in memberlist mode, which has no quorum probes. */
  STARLING_INCIDENT_STARTED = 27,
  STARLING_INCIDENT_ENDED = 28
} starling_event_kind;

typedef enum {
  STARLING_ORDER_NONE = 0,
  STARLING_ORDER_FIFO = 1,
  STARLING_ORDER_CAUSAL = 2,
  STARLING_ORDER_TIME = 3,
  STARLING_ORDER_TOTAL = 4
} starling_order;

/* Bits of starling_event.flags. */
enum {
  STARLING_EVENT_COALESCE = 1, /* the sender allows skipping it for a later event of its name */
  /* An ordered event in order of arrival and not verified, because ordering is not enabled. */
  STARLING_EVENT_UNORDERED = 2,
  STARLING_EVENT_LATE = 4,       /* an event that should follow this one was delivered first */
  STARLING_EVENT_JOIN = 8,       /* a peer's state that was sent as part of a join */
  STARLING_EVENT_DUPLICATE = 16, /* a publication whose client id had been sequenced before */
  STARLING_EVENT_TENTATIVE = 32, /* an optimistic event that awaits its sequencer */
  STARLING_EVENT_VOID = 64       /* withdraws the tentative event with this `id` */
};

/* An event. The node owns its strings and arrays, which stay valid until the next call that reads
   events. Fields that do not apply are zero, or empty strings. */
typedef struct {
  size_t size; /* in: sizeof(starling_event) */
  starling_event_kind kind;
  int result; /* a return code */
  starling_request request_id;
  const char* name;
  const char* sender;  /* a member's name */
  const char* payload; /* arbitrary bytes at any alignment, followed by a NUL */
  size_t payload_bytes;
  const starling_pair* pairs;
  size_t pair_count;
  starling_address address;
  uint32_t member_index; /* below starling_member_index_limit(); constant until the reap */
  starling_state state;
  uint64_t count;
  uint64_t query_id; /* for starling_respond() */
  uint64_t lamport_time;
  uint32_t flags; /* STARLING_EVENT_* */
  starling_order order;
  const char* topic;
  const char* id;        /* in total order, the position EPOCH-COUNTER */
  const char* cursor;    /* for starling_commit() and starling_subscription.after */
  uint64_t timestamp_us; /* since 1970, by the clock of the sequencer or else of the sender */
  uint64_t tentative_id; /* for a confirmed optimistic event, its earlier `timestamp_us` */
} starling_event;

/* Removes the next event from the node's queue and stores it in `*event`. One thread at a time may
   read events. A managed node waits up to `timeout_ms`, or without limit if that is negative.

   A polled node needs a `timeout_ms` of 0. It responds to key changes and name votes in this call,
   so call it after each poll until it returns 0. One call does bounded work; if more remains,
   starling_deadline() is due at once.

   A starling peer's user events are reported once and in the order sent, or replaced by a gap. If
   the application falls behind, their senders slow down. A managed node ends this backpressure if
   the application reads nothing for a second. Its KV store and ordering never wait, so with either
   the senders keep at least half their rate, and an active reader's limit is at least 16 MiB.
   Once the queue is at its limit, "event_queue_bytes", STARLING_OVERFLOW counts further events.
   Completions, deliveries to subscriptions, STARLING_NAME_LOST and the newest keyring are never
   dropped. A half-full queue rejects messages, and the sender of a reliable one gets an error.

   Returns 1 if an event was stored; 0 if none is pending; STARLING_EINVAL if `event->size` is too
   small to include `kind`; STARLING_EINTR if a signal handler or starling_interrupt() ends the
   wait. A wait without limit returns STARLING_ESTOPPED once the node has left or lost its name,
   and no event or request is pending. */
STARLING_API int starling_next_event(starling_node* node, starling_event* event, int timeout_ms);

/* Like starling_next_event(), but stores up to `count` events in the array `events`, and returns
   their number. It waits only for the first. `events[0].size` gives the size of all elements. A
   result below `count` does not mean that the queue is empty.

   Unordered user events of up to 16 KiB need no allocation, except in OpenSSL if signed. With
   "data_dir", all returned events count as delivered. After starling_stop(), the next run continues
   with the first unread user event. */
STARLING_API int starling_next_events(starling_node* node, starling_event* events, size_t count,
                                      int timeout_ms);

#ifdef __cplusplus
}
#endif

#endif
