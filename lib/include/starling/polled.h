/* The polled node: a sans-I/O member for packet loops, with no thread or socket. No call blocks.
 *
 *   loop: starling_poll(), send the filled buffers, drain starling_next_event(),
 *         then wait for a datagram or for starling_deadline()
 *
 * One thread may fill both roles:
 * - Shard thread: each shard is polled by one thread. The thread of shard 0 also handles streams.
 *   These calls never allocate. They need 128 KiB of stack.
 * - Control thread: one thread at a time reads events and makes requests. These calls use the heap.
 *
 * The functions of this header return STARLING_EUNSUPPORTED for a managed node. */
#ifndef STARLING_POLLED_H
#define STARLING_POLLED_H

#include <starling/base.h>

#ifdef __cplusplus
extern "C" {
#endif

/* A received datagram. The application sets all fields and owns the bytes. */
typedef struct {
  starling_address from; /* source address */
  const void* bytes;     /* UDP payload; read only during starling_poll() */
  size_t length;         /* payload size in bytes */
  uintptr_t user_data;   /* for the application; the library ignores it */
} starling_rx;

/* A transmit buffer. The application owns it, and starling_poll() fills it with one datagram. */
typedef struct {
  starling_address to; /* out: destination address */
  void* buffer;        /* in: `capacity` writable bytes */
  size_t capacity;     /* in: at least starling_tx_buffer_size() */
  size_t length;       /* out: bytes of UDP payload in `buffer` */
  uintptr_t user_data; /* for the application; the library ignores it */
} starling_tx;

/* The outcome of one starling_poll(). */
typedef struct {
  size_t rx_consumed;   /* leading entries of `rx` that were processed; pass the rest again */
  size_t tx_count;      /* leading entries of `tx` that were filled; send them */
  uint64_t deadline_ns; /* latest time for the next poll; UINT64_MAX: wait for input */
} starling_poll_result;

/* ---- Lifecycle ---------------------------------------------------------------------------- */

/* Returns the size in bytes of the memory block that starling_create() needs, or 0 if `config` is
   invalid. Most of the block is never written, so a fresh anonymous mmap uses far less physical
   memory. Any thread. */
STARLING_API size_t starling_footprint(const starling_config* config);

/* Creates a node and stores its handle in `*node`, or NULL on failure. `config` must have
   "node_name" and a numeric "advertise". Any thread.

   `memory` is a zeroed, 64-byte-aligned block of `bytes` bytes, at least starling_footprint(). The
   application owns the block, which must outlive the node. If `memory` is NULL and `bytes` is 0,
   the library maps the block. `now_ns` is the current time in nanoseconds on a monotonic clock with
   any origin. All later calls must use the same clock.

   Returns STARLING_OK; the first error of `config`; STARLING_EINVAL if settings are missing or
   contradict each other; STARLING_ENOMEM if the block is too small or misaligned;
   STARLING_ENOTZEROED; STARLING_ESYSTEM if the system provides no entropy. */
STARLING_API int starling_create(starling_config* config, void* memory, size_t bytes,
                                 uint64_t now_ns, starling_node** node);

/* Destroys `node`, which may be NULL. No other thread may be using the node. Peers are not
   notified; call starling_leave() first. Afterwards the application may free the memory block, or
   zero it and use it for another node. */
STARLING_API void starling_destroy(starling_node* node);

/* ---- Polling ------------------------------------------------------------------------------ */

/* Returns the minimum size in bytes of starling_tx.buffer, which is constant for a node. Any
 * thread. */
STARLING_API size_t starling_tx_buffer_size(const starling_node* node);

/* Drives shard number `shard` (0 with a single shard): runs queued commands, processes up to 64
   datagrams from `rx`, runs expired timers, and writes up to 64 outgoing datagrams to the buffers
   in `tx`. Work that does not fit is deferred to the next call, and `result->deadline_ns` is then
   `now_ns`. Call from the shard's thread.

   `now_ns` must never decrease. Any shard accepts any datagram. Pass all waiting datagrams, because
   the node takes an `rx_count` of 0 to mean that none is waiting; `rx` may then be NULL. `tx_count`
   must be at least 8; 64 is best. With several shards, the deadline is at most 1 ms away.

   Returns STARLING_OK; STARLING_EINVAL if `shard` is out of range, `tx_count` is below 8 or
   a pointer is NULL; STARLING_EBUFFER; STARLING_ECLOCK; STARLING_EBUSY if `shard` is 0 and stream
   operations are pending (drain starling_next_stream_op() and retry). On error nothing is consumed
   or filled. */
STARLING_API int starling_poll(starling_node* node, uint32_t shard, uint64_t now_ns,
                               const starling_rx* rx, size_t rx_count, starling_tx* tx,
                               size_t tx_count, starling_poll_result* result);

/* A time limit for starling_poll_budget(). */
typedef struct {
  size_t size;                      /* set to sizeof(starling_budget) */
  uint64_t (*clock)(void* context); /* returns the time in any unit, such as CPU cycles */
  void* context;                    /* passed to `clock` */
  uint64_t until;                   /* the value of `clock` at which the budget is spent */
} starling_budget;

/* Works like starling_poll(), but stops early when `budget` is spent. Calls `budget->clock` on the
   calling thread after each step: a command, a datagram, a timer or a few KiB of a stream. Even if
   the budget is spent, one pending step of each of these kinds runs, so that no kind starves.
   Remaining work is due immediately. A NULL `budget` or `budget->clock` means no limit.

   Returns the same codes as starling_poll(), and STARLING_EINVAL if `budget->size` is too small. */
STARLING_API int starling_poll_budget(starling_node* node, uint32_t shard, uint64_t now_ns,
                                      const starling_rx* rx, size_t rx_count, starling_tx* tx,
                                      size_t tx_count, const starling_budget* budget,
                                      starling_poll_result* result);

/* Returns the latest time for the next poll of shard 0. Requests and starling_next_event() can make
   it earlier than the last poll's `deadline_ns`, so call this function just before waiting. Any
   thread. Returns 0 unless `node` is a polled node.

   It also covers the next read of events, and stays due until that read. With a separate control
   thread, the thread of shard 0 therefore waits for its poll's `deadline_ns` instead. The control
   thread wakes it after its requests and reads, and reads events every few milliseconds. */
STARLING_API uint64_t starling_deadline(const starling_node* node);

/* ---- Streams ------------------------------------------------------------------------------ */

/* A stream is a TCP connection; this section does not apply with "disable_streams". The
   application owns the sockets. It listens on the advertised port, reports socket activity with
   starling_on_stream(), and performs the operations that starling_next_stream_op() returns. The
   node assigns ids below 2^31 to outgoing streams. The application assigns ids from 2^31 up to
   accepted streams. Call these functions from the thread of shard 0. */

/* The type of a stream event. Report nothing more for a stream after STARLING_STREAM_CLOSED,
   STARLING_STREAM_FAILED or a STARLING_STREAM_CLOSE operation. */
typedef enum {
  STARLING_STREAM_ACCEPTED = 0,  /* the application accepted a connection from `peer` */
  STARLING_STREAM_CONNECTED = 1, /* a STARLING_STREAM_CONNECT succeeded */
  STARLING_STREAM_READABLE = 2,  /* `length` bytes were received; the node consumes all of them */
  STARLING_STREAM_WRITTEN = 3,   /* all bytes of the last STARLING_STREAM_WRITE were written */
  STARLING_STREAM_CLOSED = 4,    /* the peer closed its side (end of stream) */
  STARLING_STREAM_FAILED = 5     /* a connect, read or write failed with `error_number` */
} starling_stream_change;

/* Socket activity that the application reports to the node. */
typedef struct {
  starling_stream_change change;
  uint32_t stream;       /* stream id */
  starling_address peer; /* ACCEPTED: the remote address */
  const void* bytes;     /* READABLE: the received data; read only during the call */
  size_t length;         /* READABLE: size of `bytes` */
  int error_number;      /* FAILED: an errno value */
} starling_stream_event;

/* The type of a stream operation. The node enforces its own timeouts by closing streams. */
typedef enum {
  STARLING_STREAM_CONNECT = 0, /* connect to `to`, then report CONNECTED or FAILED */
  STARLING_STREAM_WRITE = 1,   /* write `bytes`, then report WRITTEN; one at a time per stream */
  STARLING_STREAM_CLOSE = 2,   /* close immediately and discard unwritten data */
  STARLING_STREAM_FINISH = 3,  /* half-close after the last write; report CLOSED within 1 s */
  STARLING_STREAM_KEEP = 4     /* the stream will stay open and idle; TCP keepalive is optional */
} starling_stream_action;

/* A socket operation that the node requests from the application. */
typedef struct {
  starling_stream_action action;
  uint32_t stream;     /* stream id */
  starling_address to; /* CONNECT: the destination */
  const void* bytes;   /* WRITE: owned by the node; valid until written, failed or closed */
  size_t length;       /* WRITE: size of `bytes` */
} starling_stream_op;

/* Reports one stream event at time `now_ns`. Drain starling_next_stream_op() afterwards.
   Input above 1 KiB is only copied, and later polls decode it; pass at most 64 KiB per call. A
   large message takes several writes. After STARLING_STREAM_CLOSED, the node still decodes the
   input, but sends no further part of a response; see starling_stream_owes_response().

   Returns STARLING_OK; STARLING_EINVAL if the node has "disable_streams", `event` is NULL,
   `event->change` is unknown, or an accepted stream has an id below 2^31 or is reported as
   connected; STARLING_EBUSY if the event was not processed (drain starling_next_stream_op(), poll,
   and report the event again). */
STARLING_API int starling_on_stream(starling_node* node, uint64_t now_ns,
                                    const starling_stream_event* event);

/* Returns 1 while the node is decoding or answering the request on `stream`, and otherwise 0. To
   serve a peer that half-closes after its request, report STARLING_STREAM_CLOSED only once the
   result is 0. Serf, memberlist and starling members do not half-close. */
STARLING_API int starling_stream_owes_response(starling_node* node, uint32_t stream);

/* Removes the next pending stream operation and stores it in `*op`. Call until it returns 0 after
   every poll of shard 0 and after every starling_on_stream(). Perform the operations in order.

   Returns 1 if an operation was stored; 0 if none is pending; STARLING_EINVAL if `op` is NULL. */
STARLING_API int starling_next_stream_op(starling_node* node, starling_stream_op* op);

#ifdef __cplusplus
}
#endif

#endif
