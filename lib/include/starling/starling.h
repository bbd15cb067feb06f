/* starling: a complete cluster member as a library, for C11 and C++. Include only this header.
 *
 * A starling_node is one member. There are two kinds, which take the same configuration and
 * requests and report the same events:
 *
 * - A managed node (managed.h) has its own threads and sockets. Any thread may call its functions.
 * - A polled node (polled.h) has neither. The application passes in datagrams and the time.
 *
 *   starling_config* config = starling_config_new();
 *   starling_config_set(config, "start_join", "10.0.0.7");
 *   starling_node* node;
 *   if (starling_start(config, &node) < 0) puts(starling_last_error());
 *
 * Errors. A function that can fail returns a negative STARLING_E* code, and starling_last_error()
 * describes the failure. Any function with a return code can return STARLING_EINVAL for a NULL
 * argument, STARLING_ENOMEM, STARLING_EFORK and STARLING_ECONCURRENT.
 *
 * Arguments. Unless stated otherwise, strings are NUL-terminated, and the library uses pointers
 * only during the call. A payload may be NULL if its size is 0. In a name or key from a peer, the
 * library replaces each NUL with the byte 0x1a.
 *
 * Compatibility. A struct that may grow begins with its size. Zero the struct and set `size`. An
 * older library returns STARLING_EUNSUPPORTED if a field that it does not know is set. A
 * program runs with every later library of the same major version.
 *
 * License: Apache-2.0.
 */
#ifndef STARLING_STARLING_H
#define STARLING_STARLING_H

#include <starling/base.h>
#include <starling/config.h>
#include <starling/events.h>
#include <starling/kv.h>
#include <starling/managed.h>
#include <starling/memberlist.h>
#include <starling/members.h>
#include <starling/ordering.h>
#include <starling/polled.h>
#include <starling/requests.h>

#endif
