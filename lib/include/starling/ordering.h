/* Ordered events (docs/guides/ordered-events.md). Total order needs an agent as the sequencer.
 *
 * The rules of requests.h apply. Requests return STARLING_EUNSUPPORTED unless ordering is enabled.
 */
#ifndef STARLING_ORDERING_H
#define STARLING_ORDERING_H

#include <starling/events.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Makes the node report ordered events in their order, and lets it publish and subscribe. A
   statically linked program that calls no function of this header omits the ordering code. */
STARLING_API int starling_config_enable_ordering(starling_config* config);

typedef struct {
  size_t size;
  const char* topic;     /* NULL: the unnamed topic */
  const char* client_id; /* total order: an idempotency key, or NULL */
  int order;             /* a starling_order other than STARLING_ORDER_NONE */
  int starling_only;     /* accept an event that is too large for Serf members */
  uint32_t timeout_ms;   /* total order: the wait for a sequencer; 0 selects 5 s */
  int fallback;          /* total order: use FIFO order after the timeout, instead of failing */
  int optimistic;        /* total order: also deliver the event as tentative */
  int borrow_payload;    /* as in starling_broadcast_options */
} starling_publish_options;

/* Publishes an ordered event. The completion has its `id`, the `order` used, and `flags`. Returns
   STARLING_EBUSY while 4 MiB are pending. Fails with STARLING_ETIMEOUT if the event may still be
   delivered, and otherwise with STARLING_EINVAL or STARLING_EFAILED. */
STARLING_API starling_request starling_publish(starling_node* node, const char* name,
                                               const void* payload, size_t bytes,
                                               const starling_publish_options* options);

typedef struct {
  size_t size;
  const char* topic;    /* NULL: all topics */
  const char* after;    /* a cursor, an id or "oldest"; NULL starts with the next event */
  const char* consumer; /* a name whose committed cursor replaces `after`, or NULL */
  int total_only;       /* omit the events and gaps of other orders */
  int optimistic;       /* also deliver tentative and void events */
} starling_subscription;

/* Creates a consumer, which advances only as the application reads its STARLING_ORDERED_* events.
   The request completes after starling_unsubscribe(). Returns STARLING_EINVAL for a bad cursor.
   The start of a new named consumer is committed before its first STARLING_ORDERED_PROGRESS. */
STARLING_API starling_request starling_subscribe(starling_node* node,
                                                 const starling_subscription* subscription);

/* Ends the subscription with this request id. Returns STARLING_OK or STARLING_ENOTFOUND. */
STARLING_API int starling_unsubscribe(starling_node* node, starling_request subscription);

/* Stores `cursor` in the journal for the named `consumer`. Call it after processing the cursor's
   event. A NULL `cursor` deletes the name. Fails as starling_publish() does. */
STARLING_API starling_request starling_commit(starling_node* node, const char* consumer,
                                              const char* cursor);

#ifdef __cplusplus
}
#endif

#endif
