#include "sim/application_sender.h"

#include <algorithm>

namespace starling::sim {

namespace {
constexpr Duration paused_application_interval = std::chrono::milliseconds(100);
}  // namespace

Hlc clock_of(Instant now) {
  constexpr std::uint64_t start = 1'700'000'000'000'000;
  const auto since = now.time_since_epoch() / std::chrono::microseconds(1);
  return Hlc{start + static_cast<std::uint64_t>(since)};
}

order::ReplyTo asker_of(const events::DirectMessage& note) {
  return {.at = note.at, .cookie = note.cookie, .proven = note.proven};
}

ApplicationSender::ApplicationSender(World& world, NodeId node, std::function<void()> on_wake)
    : world_(world), node_(node), life_(world.life(node)), turn_(std::move(on_wake)) {}

void ApplicationSender::wake_at(Instant when) {
  when = std::max(when, world_.now());
  if (when >= *alarm_) return;
  *alarm_ = when;
  world_.at_instant(when, [this, when, weak = std::weak_ptr(alarm_)] {
    if (const auto alarm = weak.lock(); alarm && *alarm == when) on_timer();
  });
}

void ApplicationSender::on_timer() {
  *alarm_ = Instant::max();
  if (!running()) return;
  if (world_.paused(node_)) return wake_at(world_.now() + paused_application_interval);
  turn_();
}

void ApplicationSender::tell(const commands::DirectMessage& note) {
  if (running()) world_.command(node_, note);
}

void ApplicationSender::send(std::string_view member, Bytes note) {
  if (member.empty()) return;  // an empty name would select any peer
  tell({.to = member, .at = {}, .content = note});
}

void ApplicationSender::send_to_anybody(Bytes note) {
  tell({.to = {}, .at = {}, .content = note});
}

void ApplicationSender::answer(const order::ReplyTo& asker, Bytes note) {
  tell({.to = {}, .at = asker.at, .shown = asker.cookie, .content = note});
}

}  // namespace starling::sim
