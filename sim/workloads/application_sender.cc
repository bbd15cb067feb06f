#include "sim/workloads/application_sender.h"

#include <algorithm>

namespace starling::sim {

namespace {
constexpr Duration paused_application_interval = std::chrono::milliseconds(100);
}  // namespace

std::uint64_t clock_of(Instant now) {
  constexpr std::uint64_t start = 1'700'000'000'000'000;
  const auto since = now.time_since_epoch() / std::chrono::microseconds(1);
  return start + static_cast<std::uint64_t>(since);
}

ReplyTo reply_to_of(const events::DirectMessage& message) {
  return {.at = message.at, .cookie = message.cookie, .proven = message.proven};
}

ApplicationSender::ApplicationSender(World& world, NodeId node, std::function<void()> on_wake)
    : world_(world),
      node_(node),
      generation_(world.generation(node)),
      on_wake_(std::move(on_wake)) {}

void ApplicationSender::wake_at(Instant when) {
  when = std::max(when, world_.now());
  if (when >= *wake_time_) return;
  *wake_time_ = when;
  world_.at_instant(when, [this, when, weak = std::weak_ptr(wake_time_)] {
    if (const auto alarm = weak.lock(); alarm && *alarm == when) on_timer();
  });
}

void ApplicationSender::on_timer() {
  *wake_time_ = Instant::max();
  if (!running()) return;
  if (world_.paused(node_)) return wake_at(world_.now() + paused_application_interval);
  on_wake_();
}

std::optional<std::string> ApplicationSender::reassemble(const events::DirectMessage& message) {
  if (member::DirectReassembly::is_fragment(message.content)) return reassembly_.add(message);
  return std::string(as_text(message.content));
}

void ApplicationSender::send_message(const commands::DirectMessage& message) {
  if (running()) world_.command(node_, message);
}

void ApplicationSender::send(std::string_view member, Bytes message) {
  if (member.empty()) return;  // an empty name would select any peer
  send_message({.to = member, .at = {}, .content = message});
}

void ApplicationSender::send_to_random_peer(Bytes message) {
  send_message({.to = {}, .at = {}, .content = message});
}

void ApplicationSender::reply(const ReplyTo& requester, Bytes message) {
  send_message(
      {.to = {}, .at = requester.at, .echoed_cookie = requester.cookie, .content = message});
}

}  // namespace starling::sim
