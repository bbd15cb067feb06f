/* The settings of a node. Use a starling_config from one thread at a time. A node copies it. */
#ifndef STARLING_CONFIG_H
#define STARLING_CONFIG_H

#include <starling/base.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Returns default settings, which the caller frees, or NULL if the heap is full. */
STARLING_API starling_config* starling_config_new(void);

/* Frees `config`, which may be NULL. */
STARLING_API void starling_config_free(starling_config* config);

/* Sets the option `key`. Keys and values are those of the agent's configuration file, such as
   "node_name", "bind", "advertise", "encrypt_key", "label", "profile" and "detect". Each call for a
   list appends one element: "start_join", "retry_join", and "tags" with the value "KEY=VALUE".
   docs/reference/library.md lists all keys.

   Returns STARLING_OK; STARLING_EUNSUPPORTED for an unknown key; STARLING_EINVAL for an invalid
   value. After an error, creating a node from `config` fails with the same error, so checking that
   call is enough. */
STARLING_API int starling_config_set(starling_config* config, const char* key, const char* value);

/* Allows the option "cell", which makes the node a member of a fleet (docs/guides/cells.md). A
   statically linked program that does not call this function omits the code. A managed node in a
   cell may become a bridge, and therefore always has a KV replica. A polled node never does: while
   its cell has no bridge, it is not ready, and its events fail with STARLING_ENOTREADY. */
STARLING_API int starling_config_enable_cells(starling_config* config);

/* Applies the result of starling_save_state() from an earlier run. The node starts above its
   earlier incarnation and clocks, and rejoins its earlier peers. Saved keys replace configured
   ones. Returns STARLING_EINVAL if the state is damaged, with the effect described above. */
STARLING_API int starling_config_restore(starling_config* config, const void* state, size_t bytes);

/* Returns 1 if the regular expression `pattern` matches a part of `value`, and otherwise 0. Both
   come from the network. Runs on the control thread or in a call that reads events, and must not
   call the node. */
typedef int (*starling_tag_matcher)(void* context, const char* pattern, const char* value);

/* Sets the function that evaluates the tag filters of incoming queries, in place of RE2 or,
   in the static library, of a subset of it. `context` must outlive the node. */
STARLING_API int starling_config_set_tag_matcher(starling_config* config,
                                                 starling_tag_matcher matcher, void* context);

/* Supplies the 32 secret random bytes of the next node, which otherwise calls getentropy(). All
   random choices derive from them, so a polled node becomes deterministic. They apply to one node
   only, because a second use would repeat nonces and expose encrypted traffic. For the same reason,
   do not clone a VM that runs such a node. */
STARLING_API int starling_config_set_entropy(starling_config* config, const uint8_t* entropy);

/* Replaces the system's wall clock, which dates incarnations, KV writes, ordered events and
   encrypted messages. `clock` returns microseconds since 1970, and runs within calls of the node or
   on any of its threads, possibly concurrently. `context` must outlive the node. */
STARLING_API int starling_config_set_wall_clock(starling_config* config,
                                                uint64_t (*clock)(void* context), void* context);

#ifdef __cplusplus
}
#endif

#endif
