/* The managed node: a member with its own sockets and threads. It responds to pings, key changes
 * and name votes while the application is busy. Its threads block all signals. */
#ifndef STARLING_MANAGED_H
#define STARLING_MANAGED_H

#include <starling/events.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Starts a node and stores its handle in `*node`, or NULL on failure. With "start_join", blocks
   until the join has ended; "retry_join" runs in the background.

   Returns STARLING_OK; the first error of `config`; STARLING_EINVAL if settings contradict each
   other; STARLING_ESYSTEM if the port is in use, "data_dir" is in use or has a damaged file, or no
   thread can be created; STARLING_EFAILED if no "start_join" address could be joined. */
STARLING_API int starling_start(starling_config* config, starling_node** node);

/* Returns a descriptor that is readable while events are pending, for poll() or epoll. The node
   owns it: do not read or close it. Returns STARLING_EUNSUPPORTED for a polled node. */
STARLING_API int starling_event_fd(starling_node* node);

/* Gives a managed node a second queue for its replies: the events with a `request_id`, and a copy
   of STARLING_READY. The application can then wait for a request while other events stay unread,
   so that they do not count as delivered. The state of starling_save_state() precedes them too.
   No reply is dropped.

   The reading thread may wait for its own broadcasts, up to a sixteenth of "event_queue_bytes"
   between two reads. To that end, the node's own unordered user events overtake the others once
   they fill a 32nd of it, and an active reader's limit is at least 16 MiB.

   Returns STARLING_OK or STARLING_EINVAL. */
STARLING_API int starling_config_separate_replies(starling_config* config);

/* Like starling_event_fd() and starling_next_event() with a timeout of 0, for that queue. A reply
   stays valid until the next starling_next_reply(). Another thread may read events meanwhile.
   Return STARLING_EUNSUPPORTED if the node has no such queue. */
STARLING_API int starling_reply_fd(starling_node* node);
STARLING_API int starling_next_reply(starling_node* node, starling_event* event);

/* Makes the present or next read of events with a timeout other than 0 return STARLING_EINTR. Any
   thread and any signal handler may call it. A handler should, because its signal alone ends only a
   wait that has begun. Does nothing unless `node` is a managed node. */
STARLING_API void starling_interrupt(starling_node* node);

/* Leaves the cluster and frees `node`, which may be NULL. Blocks for at most `leave_timeout_ms`
   while sent events and the leave spread, or without limit if that is negative. With 0, the node
   stops at once, and peers report it as failed. With "data_dir", it also saves the unread user
   events, and waits up to 5 s for the disk. The bridge of a cell spends up to half of the timeout
   on the open queries of other cells. No other thread may be using the node.

   An exit handler may call this function. If the application has used OpenSSL before its first
   starling_config_new(), it must instead stop the node before exit(), or have passed
   OPENSSL_INIT_NO_ATEXIT to OPENSSL_init_crypto().

   Returns STARLING_OK, STARLING_ETIMEOUT if peers may lack the leave, events or KV writes, or
   STARLING_ESYSTEM if the state was not saved; the node is freed in all cases. Returns
   STARLING_EUNSUPPORTED for a polled node. */
STARLING_API int starling_stop(starling_node* node, int leave_timeout_ms);

#ifdef __cplusplus
}
#endif

#endif
