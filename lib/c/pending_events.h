// PendingEvents: the events that wait for starling_next_event(). Guarded by the node's lock.
#pragma once

#include <deque>
#include <functional>

#include "lib/c/base.h"
#include "node/state/checkpoints.h"

namespace starling::capi {

// A starling_event that owns its data.
struct OwnedEvent {
  starling_event fields{};  // the scalar fields
  std::string name, sender, payload, topic, id, cursor;
  Pairs pairs;
  std::function<void()> on_read;  // may be empty, and may add events

  // Adds the pair "signer", unless `signer` is empty.
  void set_signer(std::string_view signer);
  std::size_t bytes() const;
};

class PendingEvents {
 public:
  explicit PendingEvents(std::size_t bytes_max) : bytes_max_(bytes_max) {}

  // Queues the event. If bytes() is at an enforced limit, counts the event in a
  // STARLING_OVERFLOW event instead. The kinds that lib/include/starling/events.h guarantees are
  // never dropped; their sources bound them.
  void push(OwnedEvent event);
  // Removes the oldest event, which must exist. Its data is valid until the next call.
  starling_event pop();

  // Enforces the limit until the next pop(). Otherwise the node's backpressure bounds the queue,
  // and a whole batch of events may exceed the limit.
  void enforce_limit() { enforced_ = true; }

  bool empty() const { return events_.empty(); }
  // Returns the size of the queued events that count towards the limit.
  std::size_t bytes() const { return bytes_; }
  std::uint64_t dropped() const { return dropped_; }
  // Counts the user events and their gaps that were queued, and those that were removed.
  node::Checkpoints::Progress progress() const { return progress_; }

 private:
  const std::size_t bytes_max_;
  std::deque<OwnedEvent> events_;
  std::size_t bytes_ = 0;
  bool enforced_ = false;
  std::uint64_t dropped_ = 0;
  node::Checkpoints::Progress progress_;
  OwnedEvent* overflow_ = nullptr;  // queued, and followed only by events that are never dropped
  OwnedEvent* keyring_ = nullptr;   // the newest queued STARLING_KEYS_CHANGED
  OwnedEvent current_;
  std::vector<starling_pair> current_pairs_;
};

}  // namespace starling::capi
