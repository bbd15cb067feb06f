/* Requests to a node.
 *
 * A function that returns starling_request copies its arguments and does not block. If it returns
 * an id, exactly one STARLING_COMPLETE event carries that id and the result. If it returns an
 * error, it had no effect and no event follows. The errors named below can arrive in either way.
 *
 * Any request returns STARLING_EBUSY while 4096 completions are outstanding or unread, and
 * STARLING_ESTOPPED after STARLING_NAME_LOST. For a polled node, call from the control thread. */
#ifndef STARLING_REQUESTS_H
#define STARLING_REQUESTS_H

#include <starling/base.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Joins the cluster through `seed`, "HOST" or "HOST:PORT". A polled node needs a numeric address.
   With "disable_streams", the seed must be a starling peer. The completion has `seed` in `sender`,
   and the number of addresses reached in `count`. Fails with STARLING_ETIMEOUT or STARLING_EFAILED.
 */
STARLING_API starling_request starling_join(starling_node* node, const char* seed);

/* Leaves gracefully, which takes a few seconds. It succeeds when a staying peer has the sent
   events and the KV store, or when all peers leave too; otherwise the result is STARLING_ETIMEOUT.
   A node that has left cannot join again. */
STARLING_API starling_request starling_leave(starling_node* node);

/* Marks the failed member `name` as left. If `prune` is not 0, also removes it from all lists. */
STARLING_API starling_request starling_force_leave(starling_node* node, const char* name,
                                                   int prune);

/* Replaces the local member's tags. `keys_and_values` holds 2 * `count` strings: key, value, key,
   value and so on. The tag of the option "detect" stays unless this call sets it, as do those of a
   cell. Fails with STARLING_ETOOLARGE if the encoded tags exceed 512 bytes. */
STARLING_API starling_request starling_set_tags(starling_node* node,
                                                const char* const* keys_and_values, size_t count);

typedef struct {
  size_t size;
  const char* stop_rule; /* as for `starling event -gossip`; NULL: the reliable broadcast */
  int coalesce;          /* receivers may skip the event for a later one of its name */
  int starling_only;     /* accept an event that is too large for Serf members */
  /* Saves the copy of a large payload, which takes about 1 ms per MiB. The payload must then stay
     unchanged until the completion, or after STARLING_NAME_LOST until the node is freed. With
     "sign_key", a polled node copies and hashes a payload above 64 KiB in steps while events are
     read. Until then, further events return STARLING_EBUSY, and a leave waits. */
  int borrow_payload;
} starling_broadcast_options;

/* Broadcasts a user event to all members, including the local one. `options` may be NULL. An event
   may have 16 MiB, but only "user_event_size_limit" bytes with a stop rule or Serf members.

   Returns STARLING_EBUSY while peers are slower than the sender. Fails with STARLING_ETOOLARGE. On
   success, `count` Serf members will not receive the event, for the reason in `name`. */
STARLING_API starling_request starling_broadcast(starling_node* node, const char* name,
                                                 const void* payload, size_t bytes,
                                                 const starling_broadcast_options* options);

typedef struct {
  const char* name;
  const void* payload;
  size_t payload_bytes;
} starling_user_event;

/* Like starling_broadcast(), for the first of `*count` events and as many of the following ones as
   the node accepts now. Stores their number in `*count`, or 0 with an error. Pass the rest again.
   To bound its time, a call ends after 512 events or 256 KiB, or after 4 events with "sign_key".

   They share one completion. If some have failed, it has the first error, and the keys of `pairs`
   are their indexes. The others were sent. */
STARLING_API starling_request starling_broadcast_burst(starling_node* node,
                                                       const starling_user_event* events,
                                                       size_t* count,
                                                       const starling_broadcast_options* options);

/* Sends a message to the library member named `to`. If `reliable` is 0, it must fit in a datagram,
   and may be lost. Otherwise it travels by TCP, and may have "message_size_limit" bytes.
   To another cell, both kinds travel by UDP, and complete when the recipient has responded.

   Fails with STARLING_ENOTFOUND, STARLING_ETOOLARGE, STARLING_ETIMEOUT or STARLING_EFAILED, and
   with STARLING_EBUSY while too many messages are in transit. A member that is known only through a
   Serf peer gives STARLING_ENOTFOUND until its first probe. */
STARLING_API starling_request starling_send(starling_node* node, const char* to,
                                            const void* payload, size_t bytes, int reliable);

typedef struct {
  size_t size;
  /* `member_count` names, at least one. NULL, which an empty container may supply, selects all. */
  const char* const* members;
  size_t member_count;
  const char* const* tags; /* 2 * `tag_count` strings: key, regular expression, key and so on */
  size_t tag_count;
  uint32_t timeout_ms;   /* 0 selects Serf's default, which grows with the cluster */
  uint32_t relay_factor; /* members that relay a copy of each response; at most 255 */
  int want_acks;
  int reserved; /* 0 */
} starling_query_options;

/* Sends a query. `options` may be NULL. STARLING_QUERY_ACK and STARLING_QUERY_RESPONSE events
   follow. Completes at the timeout, or once all members have responded, with the responses in
   `count`. With `tags` and without `members`, the responders are unknown, so it waits for the
   timeout. Fails with STARLING_ETOOLARGE above "query_size_limit", and STARLING_EINVAL for a
   reserved name or an empty list of members. In a fleet, it ends with STARLING_EFAILED if the
   results of a cell are missing. */
STARLING_API starling_request starling_query(starling_node* node, const char* name,
                                             const void* payload, size_t bytes,
                                             const starling_query_options* options);

/* Responds to a STARLING_QUERY event. Fails with STARLING_ETOOLARGE above
   "query_response_size_limit", STARLING_ETIMEOUT after the deadline, and STARLING_EFAILED for a
   second response or a query without a return address. */
STARLING_API starling_request starling_respond(starling_node* node, uint64_t query_id,
                                               const void* payload, size_t bytes);

/* The `operation` of starling_keys(): one of the first four, optionally with STARLING_KEYS_LOCAL.
 */
enum {
  STARLING_KEYS_LIST = 0,
  STARLING_KEYS_INSTALL = 1, /* accept the key for decryption */
  STARLING_KEYS_USE = 2,     /* make an installed key the primary key, which encrypts */
  STARLING_KEYS_REMOVE = 3,  /* stop accepting a key other than the primary one */
  STARLING_KEYS_LOCAL = 16   /* only on the local member, instead of on all members */
};

/* Lists or changes encryption keys. `key` is in base64, or NULL for a list. The completion has the
   number of responding members in `count`. For a list, `pairs` has each key with the number of
   members that hold it. Fails with STARLING_EFAILED unless all members succeed. */
STARLING_API starling_request starling_keys(starling_node* node, int operation, const char* key);

/* Requests what the node knows about the member `name`. The completion's `pairs` have "status" as
   in Serf, "state" ("alive", "suspect", "dead" or "left"), "state_age_ms" and "incarnation". Where
   they apply, they also have "rtt_us", "accusers", "path", "detect_ms" and "voters_responded".
   A subscribed member of another cell has only "status". Fails with STARLING_ENOTFOUND. */
STARLING_API starling_request starling_explain(starling_node* node, const char* name);

/* Requests the incidents of the node and its cluster or fleet, and the latest failures. The
   completion's `payload` has the JSON of `starling status`, and `count` the open incidents. */
STARLING_API starling_request starling_incidents(starling_node* node);

/* Requests the counters of `starling info`. The completion's `pairs` have decimal values. */
STARLING_API starling_request starling_counters(starling_node* node);

/* Returns STARLING_OK if the node has joined its cluster and loaded its members and KV entries, by
   the rule of the agent's GET /readyz. Otherwise returns STARLING_ENOTREADY or STARLING_ESTOPPED,
   and starling_last_error() has the reason. Does not block; see also STARLING_READY. */
STARLING_API int starling_ready(starling_node* node);

/* Requests the state for starling_config_restore(): clocks, incarnation, some peers, the keys, and
 * the place in each sender's log. It arrives as the completion's `payload`, and has about 80 bytes
 * for each recent run of a sender. Store it as a secret. The next run receives the user events that
 * follow the completion, or a gap. While an event waits for its order or its verification, that
 * place is up to 0.5 s before its arrival, unless the node has left. */
STARLING_API starling_request starling_save_state(starling_node* node);

#ifdef __cplusplus
}
#endif

#endif
