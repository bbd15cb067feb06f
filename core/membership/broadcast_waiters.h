// A small fixed table of commands that wait for a broadcast to finish.
//
// Dissemination returns a ticket when its message has reached the transmit limit, or was replaced
// or dropped. A ticket's low 8 bits are the table index plus one.
#pragma once

#include <array>
#include <cstdint>
#include <optional>

#include "core/state/broadcast.h"
#include "core/state/hosted.h"

namespace starling {

class Waiters {
 public:
  static constexpr std::uint32_t waiters_max = broadcast_waiters_max;
  enum class Kind : std::uint8_t { leave_intent, leave_dead, force_leave, set_meta };

  struct Waiter {
    Kind kind{};
    std::uint64_t request_id = 0;
    HostedId hosted{};  // the member that is leaving
    std::uint32_t index = 0;
  };

  // Adds a waiter and returns its ticket, or 0 if the table is full.
  Ticket add(Kind kind, std::uint64_t request_id, HostedId hosted = {}) {
    for (std::uint32_t i = 0; i < waiters_max; ++i) {
      if (tickets_[i] != 0) continue;
      generation_ = (generation_ + 1) & 0xff'ffff;
      tickets_[i] = (generation_ << 8) | (i + 1);
      waiters_[i] = {kind, request_id, hosted, i};
      return tickets_[i];
    }
    return 0;
  }
  static std::uint32_t index_of(Ticket ticket) { return (ticket & 0xff) - 1; }

  // Removes and returns the waiter of a ticket. Returns nullopt if the wait has already ended.
  std::optional<Waiter> take(Ticket ticket) {
    const std::uint32_t i = index_of(ticket);
    if (i >= waiters_max || tickets_[i] != ticket) return std::nullopt;
    return take_at(i);
  }
  // Removes and returns the waiter at index `i`. Called when its timer fires.
  std::optional<Waiter> take_at(std::uint32_t i) {
    if (tickets_[i] == 0) return std::nullopt;
    tickets_[i] = 0;
    return waiters_[i];
  }

 private:
  std::array<Ticket, waiters_max> tickets_{};
  std::array<Waiter, waiters_max> waiters_{};
  std::uint32_t generation_ = 0;
};

}  // namespace starling
