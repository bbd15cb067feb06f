#include "order/anti_entropy.h"

#include <algorithm>
#include <array>

namespace starling::order {

namespace {

// After the time of gossip the sequencer gossips what it has not seen. That has to come first:
// members that run Serf get nothing in another way.
constexpr Duration second_gossip_time = std::chrono::seconds(3);
// An answer may be as long as its question. That has room for the topics that it names, as many
// others, and two of the longest name.
constexpr std::size_t spare_bytes = 2 * (2 + topic_bytes_max + sizeof(Mark));
constexpr std::size_t named_bytes_max = (note_bytes_max - spare_bytes) / 2;

}  // namespace

void AntiEntropy::ask(const std::vector<std::pair<std::string, Mark>>& heads) {
  std::array<std::byte, note_bytes_max> room;
  Writer out(MutableBytes(room).first(named_bytes_max));
  begin_heads(NoteKind::heads_wanted, out);
  for (std::size_t named = 0; named < heads.size(); ++named, ++next_topic_) {
    const auto& [topic, last] = heads[next_topic_ % heads.size()];
    if (!put(TopicHead{.topic = topic, .last = last}, out)) break;
  }
  const std::size_t size = out.size();
  std::ranges::fill(MutableBytes(room).subspan(size), std::byte{});  // what did not fit
  post_->send_to_anybody(Bytes(room).first(2 * size + spare_bytes));
}

std::vector<TopicHead> AntiEntropy::overdue(const Heads& answer, Mark clock, Duration spread_time) {
  const auto age =
      static_cast<std::uint64_t>((spread_time + second_gossip_time) / std::chrono::microseconds(1));
  const Mark spread{to_number(clock) - std::min(to_number(clock), age)};
  std::vector<TopicHead> all;
  for (const TopicHead& head : answer.heads) {
    if (head.last <= spread) all.push_back(head);
  }
  return all;
}

}  // namespace starling::order
