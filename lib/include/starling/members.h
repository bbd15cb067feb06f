/* The member list of a node, which includes the local member. In a fleet, it has the node's cell
 * and the members that match "subscribe". */
#ifndef STARLING_MEMBERS_H
#define STARLING_MEMBERS_H

#include <starling/base.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef enum {
  STARLING_STATE_NONE = 0,  /* the index is unused, or its member was reaped */
  STARLING_STATE_ALIVE = 1, /* includes members that are suspected or are leaving */
  STARLING_STATE_LEFT = 2,
  STARLING_STATE_FAILED = 3
} starling_state;

/* An element of the list that starling_members() returns. */
typedef struct {
  const char* name;
  starling_address address;
  starling_state state;
  uint32_t member_index;
  const starling_pair* tags; /* in memberlist mode, one pair "meta" with the raw metadata */
  size_t tag_count;
} starling_member;

/* Stores a snapshot of all members in `*members`, sorted by name, and returns their number. Free it
   with starling_free(). For a polled node, call from the control thread. */
STARLING_API int starling_members(starling_node* node, starling_member** members);

/* Return the local member's name, which the node owns, and its advertised address. Any thread. The
   name is "" if `node` is NULL. */
STARLING_API const char* starling_local_name(const starling_node* node);
STARLING_API int starling_local_address(const starling_node* node, starling_address* address);

/* ---- Lock-free table ---------------------------------------------------------------------- */

/* Any thread may read this table at any time, without locks or allocation. It is at least as recent
   as the member events that starling_next_event() has returned. */

/* A consistent copy of one table entry. */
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
   "members_max" with one shard, and is larger with several. "subscribe" adds "directory_rows_max".
 */
STARLING_API uint32_t starling_member_index_limit(const starling_node* node);

#ifdef __cplusplus
}
#endif

#endif
