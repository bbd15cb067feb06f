/* The KV store: an eventually consistent, last-writer-wins map (docs/guides/kv-store.md).
 *
 * These functions work on the local replica and take effect at once. They return
 * STARLING_EUNSUPPORTED unless the store is enabled. For a polled node, call from the control
 * thread. */
#ifndef STARLING_KV_H
#define STARLING_KV_H

#include <starling/base.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Gives the node a replica. A statically linked program that calls no function of this header
   omits the store's code. */
STARLING_API int starling_config_enable_kv(starling_config* config);

/* Sets `key`, which expires after `ttl_ms` unless that is 0. Returns STARLING_OK; STARLING_EINVAL
   if the key or the value is too long; STARLING_EBUSY while too many writes await their broadcast;
   STARLING_EFAILED if the store is full; STARLING_ENOTREADY until the replica has loaded. */
STARLING_API int starling_kv_set(starling_node* node, const char* key, const void* value,
                                 size_t bytes, uint64_t ttl_ms);

/* Deletes `key`. Returns the codes of starling_kv_set(). */
STARLING_API int starling_kv_delete(starling_node* node, const char* key);

/* Copies the value of `key` to `buffer`. Like snprintf(), appends a NUL, truncates to `buffer_size`
   bytes and returns the full length. Returns STARLING_ENOTFOUND or STARLING_ENOTREADY. */
STARLING_API int starling_kv_get(starling_node* node, const char* key, char* buffer,
                                 size_t buffer_size);

/* Stores the entries whose keys begin with `prefix` in `*entries`, sorted by key, and returns their
   number, or STARLING_ENOTREADY. Free the list with starling_free(). */
STARLING_API int starling_kv_list(starling_node* node, const char* prefix, starling_pair** entries);

#ifdef __cplusplus
}
#endif

#endif
