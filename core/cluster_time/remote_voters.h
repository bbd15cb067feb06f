// RemoteVoters: the members of other cells that take part in this member's votes on the time.
//
// A member of the backbone has the list from its application. Any other member requests it from a
// bridge before each vote, and keeps the last one if no bridge responds. A bridge only names
// voters, so it has no more votes than any other host. Every function runs on shard 0.
#pragma once

#include "core/api/commands.h"
#include "core/events/sender_logs.h"
#include "core/state/time_messages.h"

namespace starling {

class RemoteVoters {
 public:
  // Both references must outlive this object. `cells` names the bridges (core/events/cells.h).
  RemoteVoters(ShardState& shard, const TreeTable& cells) : shard_(shard), cells_(cells) {}

  // Executes the command. Returns false if its list is invalid.
  bool set(const commands::SetTimeVoters& command);
  // Handles a request for the list, or a response, which is `proven` if its echo is current.
  void on_message(Instant now, const Endpoint& from, const TimeMessage& message, bool proven);
  // Call in each poll while the list is missing or a vote is due. Returns when to call it again, or
  // nullopt if the list is as current as it can be.
  std::optional<Instant> refresh(Instant now);
  // Returns true once after a new list that needs a vote.
  bool take_change() { return std::exchange(changed_, false); }

  bool in_fleet() const { return source_ != Source::none; }
  // Returns true in a fleet until the first list arrives.
  bool missing() const { return in_fleet() && size_ == 0; }
  bool empty() const { return size_ <= sizeof(TimeVoters::sampled); }
  // The result is valid until the next call of set() or on_message().
  TimeVoters list() const { return read_message<TimeVoters>(encoded()).value_or(TimeVoters{}); }

 private:
  enum class Source : std::uint8_t { none, application, bridges };

  Bytes encoded() const { return std::span(buffer_).first(size_); }
  bool store(Bytes list);

  ShardState& shard_;
  const TreeTable& cells_;
  Source source_ = Source::none;
  std::array<std::byte, TimeVoters::bytes_max> buffer_{};
  std::size_t size_ = 0;
  bool changed_ = false;
  std::size_t unanswered_ = 0, requests_ = 0;
  Instant request_at_{}, current_until_ = Instant::min();
};

}  // namespace starling
