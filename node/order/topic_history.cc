#include "node/order/topic_history.h"

namespace starling::order {

void TopicHistory::add(TopicHash topic, std::uint64_t event) {
  if (ranges_.size() == topics_max && !ranges_.contains(topic)) {
    ranges_.clear();
    begin_ = event;
  }
  std::vector<Range>& ranges = ranges_[topic];
  if (ranges.empty() || ranges.back().end != event) ranges.push_back({event, event});
  end_ = ++ranges.back().end;
  if (ranges.size() <= ranges_max) return;

  const auto distance = [](auto at) { return at->first - std::prev(at)->end; };
  auto closest = ranges.begin() + 1;
  for (auto at = closest; at != ranges.end(); ++at) {
    if (distance(at) < distance(closest)) closest = at;
  }
  std::prev(closest)->end = closest->end;
  ranges.erase(closest);
}

LostTopics TopicHistory::topics_in(Range events) const {
  if (events.first < begin_) return std::nullopt;
  std::vector<TopicHash> topics;
  for (const auto& [topic, ranges] : ranges_) {
    const auto next = std::ranges::upper_bound(ranges, events.first, {}, &Range::end);
    if (next != ranges.end() && next->first < events.end) topics.push_back(topic);
  }
  return topics;
}

}  // namespace starling::order
