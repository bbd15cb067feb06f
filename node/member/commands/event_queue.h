// EventQueue: passes clients' user events to the engine's ring and returns the results in order.
//
// The ring is the only buffer. While it is full, senders keep their events and take turns in order
// of arrival. The engine completes user events in order, so the queue stores one entry per run of
// events from one sender. Owned by CommandQueue; control thread only.
//
// Bounds: a payload above ring_payload_bytes_max, or an eighth of the ring, stays in this object
// until its event completes. No further such payload is accepted while they total held_bytes_max.
#pragma once

#include <algorithm>
#include <array>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "core/api/commands.h"
#include "core/api/events.h"
#include "node/member/commands/event_sender.h"

namespace starling::member {

class EventQueue {
 public:
  static constexpr std::size_t ring_payload_bytes_max = 64U << 10;
  static constexpr std::size_t held_bytes_max = 16U << 20;
  static constexpr std::size_t large_requests_max = 4;

  // `commands` must outlive the queue. The engine must stop before the queue is destroyed.
  // `ring_bytes` is CapacityOptions::command_ring_bytes.
  EventQueue(CommandWriter& commands, std::size_t ring_bytes)
      : commands_(commands), copied_bytes_max_(std::min(ring_payload_bytes_max, ring_bytes / 8)) {}

  // Copies the event. Returns false if it has to wait; see EventAdmission::Status::full.
  bool submit(const commands::UserEvent& event, const std::shared_ptr<EventSender>& sender);
  // Queues a serialized UserEvent command whose result the caller handles. It precedes the events
  // of waiting senders.
  void submit_record(std::vector<std::byte> record);
  // Returns a permit to buffer one large request, valid until it is destroyed. If
  // large_requests_max permits exist, returns nullptr and calls EventSender::on_space() later.
  std::shared_ptr<void> permit_large_request(const std::shared_ptr<EventSender>& sender);

  // Reports `done` to its sender. Returns false if it is not the result of submit().
  bool complete(const events::Done& done);
  // Returns true if every event of submit() has its result.
  bool drained() const { return runs_.empty(); }
  // Lets waiting senders continue. Call it after each batch of engine events.
  void resume();
  // Returns true if the ring has received events since the last call. The shard must then be woken.
  bool take_written() { return std::exchange(written_, false); }

  // `observer` receives the warning of each event that some members will not receive.
  void on_warning(std::function<void(std::string_view)> observer) {
    on_warning_ = std::move(observer);
  }

 private:
  // Distinguishes this queue's request ids from those of CommandQueue.
  static constexpr std::uint64_t first_id = std::uint64_t{1} << 63;
  struct Run {
    std::shared_ptr<EventSender> sender;
    std::size_t events = 0;
  };
  struct HeldPayload {
    std::uint64_t request_id = 0;
    std::vector<std::byte> bytes;
  };
  bool write(const commands::UserEvent& event);
  void write_records();
  void report(const events::Done& done, EventSender& sender);
  std::string_view warning_for(const events::Done& done);

  CommandWriter& commands_;
  const std::size_t copied_bytes_max_;
  std::uint64_t next_id_ = first_id, next_done_id_ = first_id;
  std::vector<Run> runs_;  // a deque would allocate as it advances
  std::size_t runs_done_ = 0;
  std::deque<HeldPayload> held_;
  std::size_t held_bytes_ = 0;
  std::deque<std::vector<std::byte>> records_;
  std::deque<std::shared_ptr<EventSender>> waiting_;
  std::vector<std::shared_ptr<EventSender>> waiting_for_permit_;
  const EventSender* resumed_ = nullptr;  // the sender whose turn it is
  bool refused_in_turn_ = false, wrote_in_turn_ = false;
  std::array<std::weak_ptr<void>, large_requests_max> permits_;
  bool written_ = false;
  std::string warning_;
  std::function<void(std::string_view)> on_warning_;
};

}  // namespace starling::member
