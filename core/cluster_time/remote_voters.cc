#include "core/cluster_time/remote_voters.h"

#include "core/state/send.h"

namespace starling {

namespace {

constexpr Duration voter_list_retry_interval = std::chrono::milliseconds(250);
// A list, or the failure to get one, is current for this long.
constexpr Duration voter_list_lifetime = std::chrono::seconds(1);
constexpr std::array<std::byte, TimeVoters::bytes_max> voters_request_padding{};

}  // namespace

bool RemoteVoters::store(Bytes list) {
  if (!read_message<TimeVoters>(list)) return false;
  changed_ |= size_ == 0 || (source_ == Source::application && !equal(list, encoded()));
  std::ranges::copy(list, buffer_.begin());
  size_ = list.size();
  return true;
}

bool RemoteVoters::set(const commands::SetTimeVoters& command) {
  source_ = command.list.empty() ? Source::bridges : Source::application;
  return command.list.empty() || store(command.list);
}

void RemoteVoters::on_message(Instant now, const Endpoint& from, const TimeMessage& message,
                              bool proven) {
  if (message.nonce.tag != 0) {
    if (source_ == Source::application && size_ <= message.voters.size() && may_respond(shard_))
      send_time(shard_, now, {from, message.fleet}, {.echo = message.nonce, .voters = encoded()});
  } else if (proven && message.echo.ballot == voters_ballot && source_ == Source::bridges &&
             store(message.voters)) {
    unanswered_ = 0;
    current_until_ = now + voter_list_lifetime;
  }
}

std::optional<Instant> RemoteVoters::refresh(Instant now) {
  if (source_ != Source::bridges) return std::nullopt;
  const auto bridges = cells_.get(0, BranchId{own_bridges_level * tree_radix}).candidates();
  if (bridges.empty()) return std::nullopt;
  if (now >= request_at_ && unanswered_ >= bridges.size()) {
    unanswered_ = 0;
    current_until_ = now + voter_list_lifetime;
  }
  if (now < current_until_) return missing() ? std::optional(current_until_) : std::nullopt;
  if (now < request_at_) return request_at_;
  if (shard_.out.packets_left() == 0) return now;
  // The bridges take turns, so that one with a bad list spoils only some votes.
  const std::size_t turn = to_number(hash_name(shard_.options.name)) + requests_++;
  ++unanswered_;
  send_time(shard_, now, {bridges[turn % bridges.size()].at},
            {.nonce = time_nonce(shard_, now, voters_ballot), .voters = voters_request_padding});
  return request_at_ = now + voter_list_retry_interval;
}

}  // namespace starling
