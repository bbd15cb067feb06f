// OpenRequests: assigns request ids, and reports exactly one completion for each.
//
// Guarded by the node's lock.
#pragma once

#include <memory_resource>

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
  void cancel(starling_request id) { close(id); }
  // Returns the number of requests without a completion.
  std::size_t size() const { return open_.size(); }

  // Report the completion, unless the request has ended.
  void succeed(starling_request id);
  void succeed(starling_request id, EventView event);
  void complete(starling_request id, OwnedEvent event);
  void complete(starling_request id, const events::Done& done);
  void complete(starling_request id, const Error& error, OwnedEvent event = {});

  // Fails all open and later requests with STARLING_ESTOPPED.
  void stop();

 private:
  bool close(starling_request id);

  PendingEvents& events_;
  std::pmr::unsynchronized_pool_resource blocks_;
  std::pmr::deque<starling_request> open_{&blocks_};  // ascending
  starling_request last_id_ = 0;
  bool stopped_ = false;
};

}  // namespace starling::capi
