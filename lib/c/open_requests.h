// OpenRequests: assigns request ids, and reports exactly one completion for each.
//
// Guarded by the node's lock.
#pragma once

#include <set>

#include "core/api/events.h"
#include "lib/c/pending_events.h"

namespace starling::capi {

class OpenRequests {
 public:
  // Bounds the requests that are open or whose completion is unread.
  static constexpr std::size_t requests_max = 4'096;

  // `events` must outlive this object.
  explicit OpenRequests(PendingEvents& events) : events_(events) {}

  // Returns a new id, STARLING_EBUSY or STARLING_ESTOPPED.
  starling_request open();
  // Withdraws a request whose id the application has not received.
  void cancel(starling_request id) { open_.erase(id); }

  // Report the completion, unless the request has ended.
  void complete(starling_request id, OwnedEvent event);
  void complete(starling_request id, const events::Done& done);
  void complete(starling_request id, const Error& error, OwnedEvent event = {});

  // Fails all open and later requests with STARLING_ESTOPPED.
  void stop();

 private:
  PendingEvents& events_;
  std::set<starling_request> open_;
  starling_request last_id_ = 0;
  std::size_t unread_ = 0;
  bool stopped_ = false;
};

}  // namespace starling::capi
