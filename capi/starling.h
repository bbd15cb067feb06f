/* starling: cluster membership and failure detection as a library, for C11 and C++.
 *
 * A starling_node is a sans-I/O cluster member: it has no thread, clock or socket. The application
 * passes in received datagrams and the current time. The node returns datagrams to send, the
 * deadline for the next call, and events. A process may run several nodes.
 *
 *   starling_options options;
 *   starling_options_init(&options, sizeof options);
 *   options.name = "lamp";                         also set `advertise` and `seed`
 *   size_t bytes = starling_footprint(&options);   allocate this much, zeroed and 64-byte aligned
 *   starling_create(&options, memory, bytes, now_ns, &node);
 *   loop: call starling_poll(), send the filled buffers, drain starling_next_event()
 *
 * Errors. A function that can fail returns a negative STARLING_E* code; see starling_strerror().
 *
 * Memory. No function blocks. After starling_create(), only starling_next_event() allocates, and
 * only for user events that span datagrams. Unless stated otherwise, pointer arguments must not be
 * NULL and are used only during the call.
 *
 * Threads. One thread may fill all of these roles:
 * - Shard thread: each shard is polled by one thread. The thread of shard 0 also handles streams.
 * - Control thread: one thread calls starling_next_event() and the functions under "Commands".
 * - Any thread may call the functions under "Member table" and "Utilities".
 *
 * Compatibility. Structs that may grow begin with their size, so a program compiled against an
 * older header keeps working. The interface may still change before version 1.
 *
 * License: Apache-2.0.
 */
#ifndef STARLING_H
#define STARLING_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#if defined(__GNUC__)
#define STARLING_API __attribute__((visibility("default")))
#else
#define STARLING_API
#endif

/* Opaque handle to a node, from starling_create() until starling_destroy(). */
typedef struct starling_node starling_node;

/* An IP address and port. */
typedef struct {
  uint8_t ip[16];      /* IPv6 address in network byte order; IPv4 as ::ffff:a.b.c.d */
  uint16_t port;       /* in host byte order */
  uint8_t reserved[6]; /* ignored on input, zero on output */
} starling_address;

/* Return codes. */
enum {
  STARLING_OK = 0,
  STARLING_EINVAL = -1,    /* invalid argument or option; see starling_options_validate() */
  STARLING_ENOMEM = -2,    /* the memory block is too small or misaligned, or the heap is full */
  STARLING_EBUSY = -3,     /* the call had no effect: poll and retry */
  STARLING_ETOOLARGE = -4, /* a name, payload or set of tags exceeds its size limit */
  STARLING_ENOENTROPY = -5 /* options.key is set but options.entropy is NULL */
};

/* Bits of starling_options.flags. */
enum {
  /* Use UDP only. The node must then join through a starling peer. Without this flag the
     application must provide TCP through the functions under "Streams". */
  STARLING_NO_STREAMS = 1
};

/* Settings of a node. Initialize them with starling_options_init(). */
typedef struct {
  size_t size;                /* size of this struct; set by starling_options_init() */
  const char* name;           /* member name, 1 to 255 bytes, unique in the cluster; required */
  starling_address advertise; /* address and port at which peers reach this node; required */
  uint32_t members_max;       /* capacity of the member table, 1 to 2^24; default 1024 */
  uint32_t shards;            /* number of shards, 1 to 32; default 1 */
  uint64_t seed;              /* seeds all non-secret random choices; should differ per node */
  const uint8_t* entropy;     /* 32 random bytes, fresh for every start; required with a key */
  const uint8_t* key;         /* the cluster's AES key, or NULL for no encryption */
  size_t key_bytes;           /* 16, 24 or 32; 0 if `key` is NULL */
  uint32_t flags;             /* 0 or STARLING_NO_STREAMS */
  /* Target time for the cluster to detect this member's failure, at most 60000; values below 20
     act as 20. Published as the tag "detect". The default, 0, gives Serf's detection speed. */
  uint32_t detect_ms;
} starling_options;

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
  void* buffer;        /* in: at least starling_tx_buffer_size() writable bytes */
  size_t length;       /* out: bytes of UDP payload in `buffer` */
  uintptr_t user_data; /* for the application; the library ignores it */
} starling_tx;

/* The outcome of one starling_poll(). */
typedef struct {
  size_t rx_consumed;   /* leading entries of `rx` that were processed; pass the rest again */
  size_t tx_count;      /* leading entries of `tx` that were filled; send them */
  uint64_t deadline_ns; /* latest time for the next poll; UINT64_MAX: wait for input */
} starling_poll_result;

/* Kinds 1 to 5 are member events. They are also reported for the local member. Later versions may
   add kinds. */
typedef enum {
  STARLING_MEMBER_JOIN = 1,    /* a member joined, or rejoined after it had left or failed */
  STARLING_MEMBER_LEAVE = 2,   /* a member left gracefully */
  STARLING_MEMBER_FAILED = 3,  /* a member was declared failed */
  STARLING_MEMBER_UPDATE = 4,  /* a member's tags or address changed */
  STARLING_MEMBER_REAP = 5,    /* a member was removed from the table; its index may be reused */
  STARLING_USER_EVENT = 6,     /* the payload may have up to 16 MiB */
  STARLING_JOIN_COMPLETE = 7,  /* a starling_join() succeeded */
  STARLING_JOIN_FAILED = 8,    /* a starling_join() failed; `name` is the error message */
  STARLING_LEAVE_COMPLETE = 9, /* starling_leave() has finished; the node may be destroyed */
  STARLING_COUNTERS = 10,      /* the response to starling_request_counters() */
  /* `count` user events will never be reported. `name` is their sender, or empty if unknown. */
  STARLING_USER_EVENT_GAP = 11,
  /* `count` Serf members will not receive an event from starling_send_event(). `name` is the
     reason. All starling peers still receive the event. */
  STARLING_USER_EVENT_NOT_FOR_SERF = 12
} starling_event_kind;

/* An event. `name` and `payload` point into the node and stay valid until the next call of
   starling_next_event(). Fields that do not apply to `kind` are zero. */
typedef struct {
  size_t size; /* in: set to sizeof(starling_event) before starling_next_event() */
  starling_event_kind kind;
  /* Member events: the member's index, below starling_member_index_limit(). It does not change
     until the member is reaped. */
  uint32_t member_index;
  const char* name;         /* member name, user event name or result message; NUL-terminated */
  starling_address address; /* member events: the member's address */
  /* User events: the payload. Member events: the encoded tags, see starling_tag().
     STARLING_COUNTERS: an array of starling_counter. */
  const void* payload;
  size_t payload_bytes;
  uint64_t count; /* STARLING_USER_EVENT_GAP and STARLING_USER_EVENT_NOT_FOR_SERF; at least 1 */
} starling_event;

/* ---- Lifecycle ---------------------------------------------------------------------------- */

/* Sets `options` to the defaults. Pass sizeof(starling_options) as `size`. Any thread. */
STARLING_API void starling_options_init(starling_options* options, size_t size);

/* Returns the size in bytes of the memory block that starling_create() needs, or 0 if `options`
   are invalid. Most of the block stays untouched until members join, so a fresh anonymous mmap
   uses far less physical memory. Any thread. */
STARLING_API size_t starling_footprint(const starling_options* options);

/* Creates a node and stores its handle in `*node`, or NULL on failure. Copies `options` and the
   data that they point to. Any thread.

   `memory` is a zeroed, 64-byte-aligned block of `bytes` bytes, at least starling_footprint(). The
   application owns the block, which must outlive the node. The library does not check that the
   block is zeroed. `now_ns` is the current time in nanoseconds on a monotonic clock with any
   origin. All later calls must use the same clock.

   Returns STARLING_OK; STARLING_EINVAL if `node` is NULL or `options` are invalid;
   STARLING_ENOENTROPY if a key is given without entropy; STARLING_ENOMEM if `memory` is NULL, too
   small or misaligned, or if a heap allocation fails. */
STARLING_API int starling_create(const starling_options* options, void* memory, size_t bytes,
                                 uint64_t now_ns, starling_node** node);

/* Destroys `node`, which may be NULL. No other thread may be using the node. Peers are not
   notified; call starling_leave() first. Afterwards the application may free the memory block, or
   zero it and use it for another node. */
STARLING_API void starling_destroy(starling_node* node);

/* ---- Polling ------------------------------------------------------------------------------ */

/* Returns the minimum size in bytes of starling_tx.buffer, which is constant for a node. The
   library cannot detect a smaller buffer. Any thread. */
STARLING_API size_t starling_tx_buffer_size(const starling_node* node);

/* Drives shard number `shard` (0 with a single shard): runs queued commands, processes up to 64
   datagrams from `rx`, runs expired timers, and writes up to 64 outgoing datagrams to the buffers
   in `tx`. Work that does not fit is deferred to the next call, and `result->deadline_ns` is then
   `now_ns`. Call from the shard's thread.

   `now_ns` must never decrease. Any shard accepts any datagram. Pass all waiting datagrams, because
   the node takes an `rx_count` of 0 to mean that none is waiting; `rx` may then be NULL. `tx_count`
   must be at least 8; 64 is best. With several shards, the deadline is at most 1 ms away.

   Returns STARLING_OK; STARLING_EINVAL if `shard` is out of range, `tx_count` is below 8 or
   `result` is NULL; STARLING_EBUSY if `shard` is 0 and stream operations are pending (drain
   starling_next_stream_op() and retry). On error nothing is consumed or filled. */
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
   calling thread after each step: a command, a datagram or a timer. Even if the budget is spent,
   one pending step of each of these kinds runs, so that no kind starves. Remaining work is due
   immediately. A NULL `budget` or `budget->clock` means no limit.

   Returns the same codes as starling_poll(), and STARLING_EINVAL if `budget->size` is too small. */
STARLING_API int starling_poll_budget(starling_node* node, uint32_t shard, uint64_t now_ns,
                                      const starling_rx* rx, size_t rx_count, starling_tx* tx,
                                      size_t tx_count, const starling_budget* budget,
                                      starling_poll_result* result);

/* Removes the next event from the node's queue and stores it in `*event`. Writes at most
   `event->size` bytes. Call from the control thread after polling, until it returns 0.

   The user events of a starling peer are reported once and in the order sent. If the application
   falls behind, their senders slow down. STARLING_USER_EVENT_GAP replaces the events that are no
   longer available, and any gossiped event above Serf's maximum of 9216 bytes. The test load of
   `starling bench` is not reported, but a gap may include it.

   Member events and command results are never dropped, but several pending events about one member
   are merged into one with the newest state.

   The call allocates a buffer for each sender whose event spans several datagrams. These buffers
   hold at most 256 MiB of events together.

   Returns 1 if an event was stored; 0 if none is pending; STARLING_EINVAL if `event` is NULL or
   `event->size` is too small to include `kind`; STARLING_ENOMEM if the heap is full, after which
   the application must destroy the node. */
STARLING_API int starling_next_event(starling_node* node, starling_event* event);

/* ---- Commands ----------------------------------------------------------------------------- */

/* Each function in this section copies its arguments and queues a command for the next poll of
   shard 0. Call it from the control thread, then poll shard 0 without waiting for `deadline_ns`.
   Each returns STARLING_OK if the command was queued, STARLING_EBUSY if the queue is full, or one
   of the errors listed for the function. */

/* Joins the cluster through the member at `seed_address`. With STARLING_NO_STREAMS, that member
   must be a starling peer. Each call produces one STARLING_JOIN_COMPLETE or STARLING_JOIN_FAILED
   event. User events sent before the first successful join are not reported.

   Returns STARLING_EINVAL if `seed_address` is NULL or its port is 0. */
STARLING_API int starling_join(starling_node* node, const starling_address* seed_address);

/* Starts a graceful leave, which takes a few seconds. Keep polling until the
   STARLING_LEAVE_COMPLETE event. A call during a leave has no effect. A node that has left cannot
   join again. */
STARLING_API int starling_leave(starling_node* node);

/* Replaces the local member's tags and gossips the change. `keys_and_values` holds 2 * `count`
   NUL-terminated strings: key, value, key, value and so on. It may be NULL if `count` is 0. If a
   key is repeated, the last value wins. The tag "detect" from options.detect_ms is kept unless this
   call sets it.

   Returns STARLING_EINVAL if `count` exceeds 63 or a string is NULL; STARLING_ETOOLARGE if the
   encoded tags exceed 512 bytes. */
STARLING_API int starling_set_tags(starling_node* node, const char* const* keys_and_values,
                                   size_t count);

/* Broadcasts a user event to all members, including the local one. `name` is NUL-terminated.
   `payload` has `bytes` bytes and may be NULL if `bytes` is 0. A name and payload of up to 430
   bytes together always fit.

   Each starling peer receives the event or a gap. While peers are slow, events wait in the queue,
   and the call returns STARLING_EBUSY once it is full. Delivery to Serf members is best effort and
   rate-limited; an event above that rate produces STARLING_USER_EVENT_NOT_FOR_SERF.

   Returns STARLING_EINVAL if `name` is NULL, or if `payload` is NULL and `bytes` is not 0;
   STARLING_ETOOLARGE if the encoded event could exceed Serf's default limit of 512 bytes. */
STARLING_API int starling_send_event(starling_node* node, const char* name, const void* payload,
                                     size_t bytes);

/* One element of the payload of a STARLING_COUNTERS event. */
typedef struct {
  const char* name; /* as shown by `starling info`; a static string */
  uint64_t value;   /* total over all shards since starling_create() */
} starling_counter;

/* Requests the node's counters, which arrive as one STARLING_COUNTERS event. These counters reveal
   problems that produce no event: "members_refused" (the member table is full) and
   "packets_decrypt_failed" (a sender uses another key). */
STARLING_API int starling_request_counters(starling_node* node);

/* ---- Streams ------------------------------------------------------------------------------ */

/* A stream is a TCP connection; this section does not apply with STARLING_NO_STREAMS. The
   application owns the sockets. It listens on the advertised port, reports socket activity with
   starling_on_stream(), and performs the operations that starling_next_stream_op() returns. The
   node assigns ids below 2^31 to outgoing streams. The application assigns ids from 2^31 up to
   accepted streams. Call both functions from the thread of shard 0. */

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

   Returns STARLING_OK; STARLING_EINVAL if the node has STARLING_NO_STREAMS, `event` is NULL,
   `event->change` is unknown, or an accepted stream has an id below 2^31; STARLING_EBUSY if the
   event was not processed (drain starling_next_stream_op(), poll, and report the event again). */
STARLING_API int starling_on_stream(starling_node* node, uint64_t now_ns,
                                    const starling_stream_event* event);

/* Removes the next pending stream operation and stores it in `*op`. Call until it returns 0 after
   every poll of shard 0 and after every starling_on_stream(). Perform the operations in order.

   Returns 1 if an operation was stored; 0 if none is pending; STARLING_EINVAL if `op` is NULL. */
STARLING_API int starling_next_stream_op(starling_node* node, starling_stream_op* op);

/* ---- Member table ------------------------------------------------------------------------- */

/* The table reflects the member events that starling_next_event() has returned so far. Any thread
   may read it at any time, without locks. */

/* A member's state after its latest member event. */
typedef enum {
  STARLING_STATE_NONE = 0, /* the index is unused, or its member was reaped */
  STARLING_STATE_ALIVE = 1,
  STARLING_STATE_LEFT = 2,
  STARLING_STATE_FAILED = 3
} starling_state;

/* A consistent copy of one table entry. Names and tags are available only from events. */
typedef struct {
  uint32_t member_index;
  starling_state state;
  starling_address address;
} starling_member_info;

/* A reader's position for starling_get_member_changes(). Zero it before the first call and treat
   the fields as opaque. Each reader needs its own cursor. */
typedef struct {
  uint64_t change;
  uint32_t next, all;
} starling_cursor;

/* Copies the entry at `member_index` to `*info`. Returns 1 if a member has this index; 0 if the
   index is unused or out of range, or if `info` is NULL. */
STARLING_API int starling_get_member(const starling_node* node, uint32_t member_index,
                                     starling_member_info* info);

/* Copies up to `infos_max` entries that changed since the last call with `cursor` to `infos`, in
   their current state, and advances the cursor. An entry may appear more than once. A reaped member
   appears with STARLING_STATE_NONE. A reader that lags far behind receives every entry that
   was ever used.

   Returns the number of entries copied; call until it returns 0. Also returns 0 if `cursor` or
   `infos` is NULL. */
STARLING_API size_t starling_get_member_changes(const starling_node* node, starling_cursor* cursor,
                                                starling_member_info* infos, size_t infos_max);

/* Returns the exclusive upper bound on member indexes, which is constant for a node. It equals
   options.members_max with one shard, and is larger with several. */
STARLING_API uint32_t starling_member_index_limit(const starling_node* node);

/* ---- Utilities ---------------------------------------------------------------------------- */

/* Copies the value of the tag `key` from a member event to `buffer`, NUL-terminated and truncated
   to fit `buffer_size` bytes. `buffer` may be NULL if `buffer_size` is 0. The event's payload must
   still be valid.

   Returns the full length of the value without the NUL, as snprintf() does; -1 if the tag is
   absent, `event` is not a member event, or `event` or `key` is NULL. */
STARLING_API int starling_tag(const starling_event* event, const char* key, char* buffer,
                              size_t buffer_size);

/* Parses a numeric address with a port, such as "10.0.0.7:7946" or "[::1]:7946", into `*address`.
   Does not resolve host names. Returns STARLING_OK; STARLING_EINVAL if `text` is malformed or an
   argument is NULL. */
STARLING_API int starling_address_parse(const char* text, starling_address* address);

/* Returns a static string that describes the return code `error`. Never returns NULL. */
STARLING_API const char* starling_strerror(int error);

/* Writes a description of the first invalid option to `buffer`, NUL-terminated and truncated to fit
   `buffer_size` bytes. `buffer` may be NULL if `buffer_size` is 0. Returns the full length of the
   description without the NUL, or 0 if `options` are valid. */
STARLING_API size_t starling_options_validate(const starling_options* options, char* buffer,
                                              size_t buffer_size);

/* Returns the library version, such as "0.1.0", as a static string. */
STARLING_API const char* starling_version(void);

#ifdef __cplusplus
}
#endif

#endif
