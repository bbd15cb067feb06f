/* starling: cluster membership and failure detection, built into your program. C11 and C++.
 *
 * A member of a cluster without a thread, clock or socket of its own. You hand it datagrams and the
 * time, it hands back datagrams and says when it wants to be called again. What it has learned you
 * read as events. Several may live in one process.
 *
 *   starling_options options;
 *   starling_options_init(&options, sizeof options);
 *   options.name = "lamp";                                  ... and the other fields that you need
 *   size_t bytes = starling_footprint(&options);            zeroed memory, at a multiple of 64
 *   starling_create(&options, memory, bytes, now, &member);
 *   loop: starling_poll(...), send what it has filled, starling_next_event(...) until it gives 0
 *
 * Functions that can fail return a negative number; starling_strerror() has a sentence for it.
 * Nothing here blocks, and after starling_create() nothing allocates. One thread at a time uses a
 * member; with several shards each is polled by a thread of its own, and streams belong to the
 * thread of shard 0. Options and events begin with their size: a program that was compiled against
 * an older header goes on working. Until version 1 this interface may still change.
 *
 * Licence: Apache-2.0.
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

typedef struct starling_node starling_node;

/* IPv4 as ::ffff:a.b.c.d. The port is in the machine's own byte order. */
typedef struct {
  uint8_t ip[16];
  uint16_t port;
  uint8_t reserved[6];
} starling_address;

enum {
  STARLING_OK = 0,
  STARLING_EINVAL = -1,    /* an option or argument cannot be; see starling_options_validate() */
  STARLING_ENOMEM = -2,    /* less memory than starling_footprint() says, or not aligned */
  STARLING_EBUSY = -3,     /* too much is under way: poll, then try again */
  STARLING_ETOOLARGE = -4, /* a name, tags or a payload are too long */
  STARLING_ENOENTROPY = -5 /* a key was given, and no random bytes */
};

enum {
  /* No TCP: joins go through other starlings, by datagrams alone. Without this flag what streams
     bring goes to starling_on_stream(), and starling_next_stream_op() says what they are to do. */
  STARLING_NO_STREAMS = 1
};

typedef struct {
  size_t size;                /* of this struct; starling_options_init() sets it */
  const char* name;           /* of this member, unique in the cluster, at most 255 bytes */
  starling_address advertise; /* where others reach it */
  uint32_t members_max;       /* room for so many members; default 1024 */
  uint32_t shards;             /* shards, each polled by a thread of its own; default 1 */
  uint64_t seed;              /* of its choices; different in each member */
  const uint8_t* entropy;     /* 32 random bytes, new for every start; needed with a key */
  const uint8_t* key;         /* of the cluster: 16, 24 or 32 bytes; NULL: not encrypted */
  size_t key_bytes;
  uint32_t flags; /* STARLING_... */
  /* How soon everybody is to know that this member has failed; 0: as Serf does. */
  uint32_t detect_ms;
} starling_options;

/* Datagrams. `cookie` is yours. */
typedef struct {
  starling_address from;
  const void* bytes;
  size_t length;
  uintptr_t user_data;
} starling_rx;
typedef struct {
  starling_address to; /* filled by starling_poll() */
  void* buffer;          /* yours: at least starling_tx_buffer_size() bytes */
  size_t length;       /* filled by starling_poll() */
  uintptr_t user_data;
} starling_tx;

typedef struct {
  size_t rx_consumed;    /* of the datagrams, from the first on; offer the rest again */
  size_t tx_count;   /* of the rooms, from the first on: send them */
  uint64_t deadline_ns; /* poll again no later than this; UINT64_MAX: when something arrives */
} starling_poll_result;

typedef enum {
  STARLING_MEMBER_JOIN = 1, /* also who has come back */
  STARLING_MEMBER_LEAVE = 2,
  STARLING_MEMBER_FAILED = 3,
  STARLING_MEMBER_UPDATE = 4, /* other tags, or another address */
  STARLING_MEMBER_REAP = 5,   /* forgotten: its number may soon be another member's */
  STARLING_USER_EVENT = 6, /* of at most 9216 bytes; no Serf sends longer ones, and none is told */
  STARLING_JOIN_COMPLETE = 7, /* starling_join() has reached somebody */
  STARLING_JOIN_FAILED = 8,
  STARLING_LEAVE_COMPLETE = 9,     /* starling_leave() is over: destroy it */
  STARLING_COUNTERS = 10 /* the answer to starling_request_counters() */
} starling_event_kind;

/* What is pointed to lives until the next call of starling_next_event(). */
typedef struct {
  size_t size; /* of this struct: you set it */
  starling_event_kind kind;
  /* Of a member: it keeps the number until it is reaped, below starling_member_index_limit(). */
  uint32_t member_index;
  const char* name; /* of a member or a user event; of a failed join what went wrong. Ends with 0 */
  starling_address address;
  const void* payload; /* of a user event; of a member its tags, see starling_tag() */
  size_t payload_bytes;
} starling_event;

/* ---- life --------------------------------------------------------------------------------- */

/* Fills in the defaults. `size` is sizeof(starling_options). */
STARLING_API void starling_options_init(starling_options* options, size_t size);
/* Bytes of zeroed memory that the member needs; pages that it never touches cost nothing. 0: the
   options cannot be. */
STARLING_API size_t starling_footprint(const starling_options* options);
/* `memory`, at a multiple of 64, must outlive the member. `now_ns` is your clock, which never goes
   back; where it begins does not matter. */
STARLING_API int starling_create(const starling_options* options, void* memory, size_t bytes,
                                 uint64_t now_ns, starling_node** member);
/* The memory is yours again; zero it before another member gets it. */
STARLING_API void starling_destroy(starling_node* member);

/* ---- turns -------------------------------------------------------------------------------- */

/* What a starling_tx must have room for. */
STARLING_API size_t starling_tx_buffer_size(const starling_node* member);
/* One turn of a shard: takes datagrams, does what is due, fills rooms. Offer 64 of each, 8 rooms at
   the least. What finds no room waits for the next turn. STARLING_EBUSY: nothing was done, because
   starling_next_stream_op() has more to say. */
STARLING_API int starling_poll(starling_node* member, uint32_t shard, uint64_t now_ns,
                               const starling_rx* rx, size_t rx_count, starling_tx* tx,
                               size_t tx_count, starling_poll_result* turn);
/* The same within a time, by a clock of yours in any unit: cycles, say. It is read after each step
   (a datagram, a timer, something that you asked for). From `until` on no further step begins, but
   for the first of each kind, so that nothing starves. What is left is due at once. */
typedef struct {
  size_t size; /* of this struct: you set it */
  uint64_t (*clock)(void* context);
  void* context;
  uint64_t until;
} starling_budget;
STARLING_API int starling_poll_budget(starling_node* member, uint32_t shard, uint64_t now_ns,
                                      const starling_rx* rx, size_t rx_count, starling_tx* tx,
                                      size_t tx_count, const starling_budget* budget,
                                      starling_poll_result* turn);
/* 1: there was one, 0: there is none now. Events of members are never lost; others may be when
   nobody reads. */
STARLING_API int starling_next_event(starling_node* member, starling_event* event);

/* ---- the cluster -------------------------------------------------------------------------- */

/* What these ask for begins with the next turn of shard 0: poll without waiting for `deadline_ns`. */

/* Through any member; without streams through any starling. STARLING_JOIN_COMPLETE or STARLING_JOIN_FAILED
   says how it went. User events from before the first join are not told. */
STARLING_API int starling_join(starling_node* member, const starling_address* seed_address);
/* Tells the others; go on polling until STARLING_LEAVE_COMPLETE. */
STARLING_API int starling_leave(starling_node* member);
/* `count` pairs of key and value, 2 * count texts. They replace all earlier ones but "detect". */
STARLING_API int starling_set_tags(starling_node* member, const char* const* texts, size_t count);
/* To all members, with at most 430 bytes of name and payload together. */
STARLING_API int starling_send_event(starling_node* member, const char* name, const void* payload,
                               size_t bytes);

typedef struct {
  const char* name; /* as `starling info` shows it; lives for ever */
  uint64_t value;
} starling_counter;
/* What all shards have counted comes as STARLING_COUNTERS, whose payload is an array of
   starling_counter. Look at "members_refused" (the table is full), "packets_decrypt_failed" (another key)
   and "user_events_lost". */
STARLING_API int starling_request_counters(starling_node* member);

/* ---- streams, unless STARLING_NO_STREAMS -------------------------------------------------- */

/* You own the sockets. Streams that the member dials have numbers of its own, below 2^31; those
   that you accept get yours, from 2^31 on. */
typedef enum {
  STARLING_STREAM_ACCEPTED = 0,
  STARLING_STREAM_CONNECTED = 1,
  STARLING_STREAM_READABLE = 2, /* `bytes` arrived */
  STARLING_STREAM_WRITTEN = 3,  /* the last write has left */
  STARLING_STREAM_CLOSED = 4,   /* the peer ended its side */
  STARLING_STREAM_FAILED = 5    /* `error_number` is an errno value */
} starling_stream_change;
typedef struct {
  starling_stream_change change;
  uint32_t stream;
  starling_address peer; /* of an accepted one */
  const void* bytes;
  size_t length;
  int error_number;
} starling_stream_event;

typedef enum {
  STARLING_STREAM_CONNECT = 0,
  STARLING_STREAM_WRITE = 1,  /* `bytes` stay until written, failed or closed */
  STARLING_STREAM_CLOSE = 2,  /* at once */
  STARLING_STREAM_FINISH = 3, /* our side, after the last write */
  STARLING_STREAM_KEEP = 4    /* it will be silent for long: keep-alive, if you like */
} starling_stream_action;
typedef struct {
  starling_stream_action action;
  uint32_t stream;
  starling_address to;
  const void* bytes;
  size_t length;
} starling_stream_op;

/* STARLING_EBUSY: carry out what starling_next_stream_op() says, poll, and hand it over again. */
STARLING_API int starling_on_stream(starling_node* member, uint64_t now_ns,
                                    const starling_stream_event* event);
/* 1: there was something to do, 0: nothing. To be asked after each turn and each stream event. */
STARLING_API int starling_next_stream_op(starling_node* member, starling_stream_op* op);

/* ---- what is known ------------------------------------------------------------------------ */

typedef enum {
  STARLING_STATE_NONE = 0, /* nobody has this number, or he was forgotten */
  STARLING_STATE_ALIVE = 1,
  STARLING_STATE_LEFT = 2,
  STARLING_STATE_FAILED = 3
} starling_state;
typedef struct {
  uint32_t member_index;
  starling_state state;
  starling_address address;
} starling_member_info;
/* Where a reader of changes is. All zero: at the beginning. */
typedef struct {
  uint64_t change;
  uint32_t next, all;
} starling_cursor;

/* These two may be called by any thread at any time, without locks. They know what
   starling_next_event() has told. 1: the member with this number, 0: nobody has it. */
STARLING_API int starling_get_member(const starling_node* member, uint32_t member_index, starling_member_info* row);
/* Rows that have changed since the last call with this cursor, as they are now: at most `rows_max`,
   to be called until it gives 0. Who has not asked for long gets all rows, STARLING_STATE_NONE for
   those that are free again. */
STARLING_API size_t starling_get_member_changes(const starling_node* member, starling_cursor* cursor,
                                     starling_member_info* rows, size_t rows_max);

/* The value of a tag of a member event into `room`, ending with 0. Its length, whether it fits or
   not; -1: there is no such tag. */
STARLING_API int starling_tag(const starling_event* event, const char* key, char* buffer,
                              size_t buffer_size);
/* One past the highest number that a member can have. Any thread may ask. */
STARLING_API uint32_t starling_member_index_limit(const starling_node* member);
/* An address from text, "10.0.0.7:7946" or "[::1]:7946". */
STARLING_API int starling_address_parse(const char* text, starling_address* address);

STARLING_API const char* starling_strerror(int error);
/* What is wrong with the options, for people, into `room`. Its length; 0: nothing. */
STARLING_API size_t starling_options_validate(const starling_options* options, char* buffer,
                                     size_t buffer_size);
STARLING_API const char* starling_version(void);

#ifdef __cplusplus
}
#endif

#endif
