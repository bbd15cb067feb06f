// EventReader: the application's end of the event rings and of the log rings.
#pragma once

#include <atomic>
#include <vector>

#include "core/api/events.h"
#include "core/api/log_reader.h"

namespace starling {

// Used by one thread at a time.
class EventReader {
 public:
  explicit EventReader(RingReader ring) { rings_.push_back(std::move(ring)); }
  // Takes one event ring per shard, and the reader of their log rings.
  EventReader(std::vector<RingReader> rings, LogReader logs)
      : rings_(std::move(rings)), logs_(std::move(logs)) {}

  // Calls on_event(const Event&) for up to `events_max` pending events, removes them, and returns
  // their number. Never blocks. The event and its views are valid only during the callback. Events
  // about one member arrive in order, and so do the user events of one sender log. All others
  // interleave arbitrarily. May allocate; see LogReader.
  template <class OnEvent>
  std::size_t drain(std::size_t events_max, OnEvent&& on_event) {
    std::size_t drained = 0;
    // Each kind of ring gets its share, so that neither can starve the other.
    drained += drain_rings(events_max - events_max / 2, on_event);
    for (; drained < events_max && !paused_ && !closed_; ++drained) {
      const Event* const event = logs_.next();
      if (event == nullptr) break;
      on_event(*event);
    }
    return drained + drain_rings(events_max - drained, on_event);
  }

  // While `paused` is true, drain() returns no User or Gap event from a sender log. This is the
  // application's backpressure: senders slow down, and a pause that outlasts the retained logs ends
  // in a Gap. May be called from on_event. Nothing wakes the application when the pause ends.
  void pause_logs(bool paused) { paused_ = paused; }
  // Pauses the logs for good, so that the places are final.
  void close_logs() { closed_ = true; }

  // Makes the reader record its place in each log. Call before the first drain().
  void track_places() { logs_.track_places(); }
  // Returns the places that have changed since the last call. Each follows the last event or gap
  // that drain() has passed on. Call it regularly, because the changes take memory. May be called
  // from on_event.
  std::vector<LogPlace> take_places() { return logs_.take_places(); }
  // For each log that the next take_places() includes, returns a place before the events and gaps
  // since the last one.
  std::vector<LogPlace> first_places() const { return logs_.first_places(); }

  // Makes drain() stop reading the logs once it has reassembled `bytes` more, until the next call.
  void limit_reassembly(std::size_t bytes) { logs_.limit_reassembly(bytes); }
  // Returns true if that limit is reached.
  bool reassembly_waits() const { return logs_.reassembly_waits(); }
  // Call from on_event to keep the payload of a large User event without a copy. Returns a buffer
  // that ends with `payload`, aligned like heap memory, and a NUL. It holds the event's other views
  // too. Returns an empty one if the caller has to copy the payload.
  std::vector<std::byte> take_buffer(Bytes payload) { return logs_.take_buffer(payload); }

 private:
  // Points the event's payload to its PayloadLoan, if it has one. Returns PayloadLoan::active.
  static std::uint32_t* resolve_loan(Event& event) {
    const auto resolve = [](auto& kind) {
      if (kind.loan.active != nullptr) kind.payload = kind.loan.bytes;
      return std::exchange(kind.loan, {}).active;
    };
    if (auto* const message = std::get_if<events::Message>(&event.what)) return resolve(*message);
    if (auto* const state = std::get_if<events::PeerState>(&event.what)) return resolve(*state);
    return nullptr;
  }

  template <class OnEvent>
  std::size_t drain_rings(std::size_t events_max, OnEvent& on_event) {
    std::size_t drained = 0;
    for (std::size_t i = 0; i < rings_.size() && drained < events_max; ++i) {
      RingReader& ring = rings_[(first_ + i) % rings_.size()];
      for (; drained < events_max && !ring.empty();) {
        ring.drain(events_max - drained, [&](Bytes record) {
          Event event = decode_event(record);
          const auto* const user = event.as<events::User>();
          if (user != nullptr && !logs_.admit_gossiped(*user)) return;
          ++drained;
          std::uint32_t* const loan = resolve_loan(event);
          on_event(std::as_const(event));
          // Pairs with the acquire load in PayloadPool::reserve().
          if (loan != nullptr) std::atomic_ref(*loan).store(0, std::memory_order_release);
        });
      }
    }
    if (drained > 0) first_ = (first_ + 1) % rings_.size();  // a busy shard starves no other
    return drained;
  }

  std::vector<RingReader> rings_;
  std::size_t first_ = 0;
  LogReader logs_;
  bool paused_ = false, closed_ = false;
};

}  // namespace starling
