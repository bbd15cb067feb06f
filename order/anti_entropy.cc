#include "order/anti_entropy.h"

#include <algorithm>
#include <array>

namespace starling::order {

namespace {

// An extra wait before fetching. After spread_time, the sequencer itself gossips events that it has
// not received by gossip. Members wait for that instead of fetching, because Serf peers cannot
// fetch and depend on that gossip.
constexpr Duration second_gossip_time = std::chrono::seconds(3);
// A response must not be longer than its request. The request is therefore padded to twice its size
// plus spare_bytes, so that the response can hold the named topics, as many other topics, and two
// more with names of maximum length.
constexpr std::size_t spare_bytes = 2 * (2 + topic_bytes_max + sizeof(Hlc));
constexpr std::size_t named_bytes_max = (direct_message_bytes_max - spare_bytes) / 2;
constexpr std::size_t awaited_max = 256;

}  // namespace

void AntiEntropy::send_request(const Positions& heads) {
  std::array<std::byte, direct_message_bytes_max> buffer;
  Writer out(MutableBytes(buffer).first(named_bytes_max));
  begin_heads(DirectMessageKind::heads_request, out);
  for (std::size_t named = 0; named < heads.size(); ++named, ++next_topic_) {
    const auto& [topic, last] = heads[next_topic_ % heads.size()];
    if (!put(TopicHead{.topic = topic, .last = last}, out)) break;
  }
  const std::size_t size = out.size();
  std::ranges::fill(MutableBytes(buffer).subspan(size), std::byte{});  // the padding
  post_->send_to_random_peer(Bytes(buffer).first(2 * size + spare_bytes));
  asked_ = true;
}

void AntiEntropy::take(Instant now, const Heads& answer, Duration spread_time, std::size_t members,
                       const Has& has) {
  if (!std::exchange(asked_, false)) return;
  // Drop heads that gossip has delivered, so that they do not block newer ones.
  std::erase_if(awaited_, [&](const auto& head) { return has(head.first, head.second.last); });
  for (const TopicHead& head : answer.heads) {
    if (awaited_.size() >= awaited_max) return;
    if (has(head.topic, head.last)) continue;
    // Add jitter, because all members may be missing the same event.
    const double seconds =
        static_cast<double>(members * (awaited_.size() + 1)) / rechecks_per_second;
    const Duration later(static_cast<std::int64_t>(rng_.uniform() * seconds * 1e9));
    const Instant due = now + spread_time + second_gossip_time + later;
    if (awaited_.try_emplace(std::string(head.topic), Awaited{head.last, due}).second) {
      next_head_ = std::min(next_head_, due);
    }
  }
}

AntiEntropy::Positions AntiEntropy::overdue(Instant now) {
  Positions all;
  next_head_ = Instant::max();
  for (const auto& [topic, head] : awaited_) {
    if (head.due <= now) {
      all.emplace_back(topic, head.last);
    } else {
      next_head_ = std::min(next_head_, head.due);
    }
  }
  for (const auto& [topic, last] : all) awaited_.erase(topic);
  return all;
}

AntiEntropy::Positions AntiEntropy::poll(Instant now, const std::function<Positions()>& heads) {
  if (now >= next_round_) send_request(heads());
  if (now >= next_round_ || next_round_ == Instant::max()) {
    next_round_ = now + interval / 2 + Duration(rng_.below(interval.count()));
  }
  return now >= next_head_ ? overdue(now) : Positions{};
}

}  // namespace starling::order
