/* Plain memberlist mode, selected by the option "protocol" = "memberlist"
 * (docs/guides/memberlist.md).
 *
 * These functions, starling_send(), STARLING_MESSAGE and STARLING_PEER_STATE correspond to
 * memberlist's delegate. The rules of requests.h apply. A request of the other protocol fails with
 * STARLING_EUNSUPPORTED. */
#ifndef STARLING_MEMBERLIST_H
#define STARLING_MEMBERLIST_H

#include <starling/base.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Returns 1 to admit a member, or 0 to reject it. Runs on a shard's thread, and must not block or
   call the node. `name` has `name_bytes` bytes and is not NUL-terminated. */
typedef int (*starling_admission)(void* context, const char* name, size_t name_bytes,
                                  const starling_address* address, const void* meta,
                                  size_t meta_bytes);

/* Sets the function that judges alive messages and joins. `context` must outlive the node. */
STARLING_API int starling_config_set_admission(starling_config* config, starling_admission admit,
                                               void* context);

/* Set the local member's initial metadata, and replace it later. Metadata above 512 bytes fails
   with STARLING_ETOOLARGE. */
STARLING_API int starling_config_set_meta(starling_config* config, const void* meta, size_t bytes);
STARLING_API starling_request starling_set_meta(starling_node* node, const void* meta,
                                                size_t bytes);

/* Queues a message for gossip. It supersedes a queued message with the same `key`, which may be
   NULL. Receivers do not forward it by themselves. Fails with STARLING_ETOOLARGE unless it fits in
   a datagram, and with STARLING_EBUSY while the queue is full. */
STARLING_API starling_request starling_queue_broadcast(starling_node* node, const char* key,
                                                       const void* payload, size_t bytes);

/* Replaces the application state that each push/pull sends. Fails with STARLING_ETOOLARGE above
   "message_size_limit". */
STARLING_API starling_request starling_set_local_state(starling_node* node, const void* state,
                                                       size_t bytes);

#ifdef __cplusplus
}
#endif

#endif
