/* Types, return codes and utilities of the C API. Any thread may call these functions. */
#ifndef STARLING_BASE_H
#define STARLING_BASE_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#define STARLING_API __attribute__((visibility("default")))

/* The version of this header; starling_version() returns that of the library. */
#define STARLING_VERSION_MAJOR 2
#define STARLING_VERSION_MINOR 0
#define STARLING_VERSION_PATCH 0

/* Opaque handles to a member, and to the settings from which one is created. */
typedef struct starling_node starling_node;
typedef struct starling_config starling_config;

/* A positive request id, unique within a node, or a negative return code; see requests.h. */
typedef int64_t starling_request;

/* An IP address and port. */
typedef struct {
  uint8_t ip[16];      /* IPv6 address in network byte order; IPv4 as ::ffff:a.b.c.d */
  uint16_t port;       /* in host byte order */
  uint8_t reserved[6]; /* ignored on input, zero on output */
} starling_address;

/* A tag, a KV entry or an item of a result. A NUL follows the value, which may contain others. */
typedef struct {
  const char* key;
  const char* value;
  size_t value_bytes;
} starling_pair;

/* Return codes, and results of requests. */
enum {
  STARLING_OK = 0,
  STARLING_EINVAL = -1,    /* an argument or a setting is invalid */
  STARLING_ENOMEM = -2,    /* the memory block is too small, or the heap is full: stop the node */
  STARLING_EBUSY = -3,     /* the call had no effect: read events or poll, then retry */
  STARLING_ETOOLARGE = -4, /* a name, payload or set of tags exceeds its size limit */
  STARLING_EUNSUPPORTED = -5, /* this version, kind of node or protocol lacks the feature */
  STARLING_ESYSTEM = -6,      /* a system call failed, for example because the port is in use */
  STARLING_ENOTZEROED = -7,   /* the memory block is not zeroed */
  STARLING_ECLOCK = -8,       /* the time is earlier than in a previous call */
  STARLING_ECONCURRENT = -9,  /* another thread is in a call that only one thread may make */
  STARLING_EFORK = -10,       /* the node belongs to the parent of this process */
  STARLING_EBUFFER = -11,     /* a transmit buffer is smaller than starling_tx_buffer_size() */
  STARLING_ENOTFOUND = -12,   /* no such member, key or subscription */
  STARLING_ENOTREADY = -13,   /* the node has not yet loaded the cluster's members or KV entries */
  STARLING_ETIMEOUT = -14,    /* the deadline has passed; the request may still take effect */
  STARLING_EFAILED = -15,     /* the request failed for the reason in its message */
  STARLING_ESTOPPED = -16,    /* the node has left the cluster or has lost its name */
  STARLING_EINTR = -17        /* a signal handler or starling_interrupt() has ended the wait */
};

/* Returns a static string that describes the return code `error`. Never returns NULL. */
STARLING_API const char* starling_strerror(int error);

/* Returns what failed in the calling thread's last failed call, or "" if there was none. The string
   is valid until that thread's next failed call. */
STARLING_API const char* starling_last_error(void);

/* Returns the value of `key` among `count` pairs, or NULL if the key is absent. */
STARLING_API const char* starling_find(const starling_pair* pairs, size_t count, const char* key);

/* Frees a list from starling_members() or starling_kv_list(). `list` may be NULL. */
STARLING_API void starling_free(void* list);

/* Parses a numeric address with a port, such as "10.0.0.7:7946" or "[::1]:7946", into `*address`.
   Does not resolve host names. Returns STARLING_OK; STARLING_EINVAL if `text` is malformed or an
   argument is NULL. */
STARLING_API int starling_address_parse(const char* text, starling_address* address);

/* The size of a buffer that holds any formatted address. */
#define STARLING_ADDRESS_TEXT_BYTES 56

/* Writes `address` to `buffer` in the form that starling_address_parse() reads. Like snprintf(),
   truncates the text to `buffer_size` bytes and returns its full length. */
STARLING_API int starling_address_format(const starling_address* address, char* buffer,
                                         size_t buffer_size);

/* Sets a function that receives the text of a failed internal assertion, on the failing thread,
   before the process aborts. Applies to the whole process. NULL removes the hook. */
STARLING_API void starling_set_abort_hook(void (*hook)(const char* message));

/* Returns the library version, such as "2.0.0" or "2.1.0-dev", as a static string. */
STARLING_API const char* starling_version(void);

#ifdef __cplusplus
}
#endif

#endif
