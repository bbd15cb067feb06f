#include "order/stamper.h"

#include <utility>

#include "wire/base/check.h"

namespace starling::order {

Stamper::Chain& Stamper::chain_for(Order order, std::string_view topic) {
  const std::pair key(order, std::string(topic));
  const auto found = chains_.find(key);
  if (found != chains_.end()) return found->second;
  if (chains_.size() >= chains_max) {
    chains_.erase(
        std::ranges::min_element(chains_, {}, [](const auto& entry) { return entry.second.last; }));
  }
  return chains_[key];
}

Hlc Stamper::next_hlc(std::string_view topic, Hlc clock, const HoldbackQueue& holdback) {
  clock_.witness(holdback.greatest(topic), clock);
  return clock_.next(clock);
}

std::expected<Stamp, std::string> Stamper::stamp(Order order, std::string_view topic, Hlc clock,
                                                 const HoldbackQueue& holdback) {
  CHECK(order != Order::none && order != Order::total);
  if (topic.size() > topic_bytes_max) {
    return std::unexpected("topic must be at most " + std::to_string(topic_bytes_max) + " bytes");
  }
  Stamp stamp{.order = order, .topic = topic, .sender = sender_};
  stamp.hlc = next_hlc(topic, clock, holdback);
  Chain& chain = chain_for(order, topic);
  stamp.before = chain.last;
  stamp.first = chain.last == Hlc{} ? stamp.hlc : chain.first;
  if (order == Order::causal) {
    const ChainId own = chain_of(stamp);
    for (const Dependency& seen : holdback.frontier(topic, clock)) {
      // A dependency must have a lower timestamp than the event. A higher one comes from a clock
      // that is far ahead.
      if (seen.chain == own || seen.hlc >= stamp.hlc) continue;
      if (stamp.named_count == dependencies_max) {
        return std::unexpected(
            "too many concurrent senders in this topic for causal order; total order has no such "
            "limit");
      }
      stamp.named[stamp.named_count++] = seen;
    }
  }
  chain = {.first = stamp.first, .last = stamp.hlc, .before = stamp.before};
  return stamp;
}

Stamp Stamper::unordered(std::string_view topic, Hlc hlc) {
  Chain& chain = chain_for(Order::total, topic);
  if (chain.last >= hlc) chain = {};
  Stamp stamp{.order = Order::fifo, .topic = topic, .sender = sender_, .hlc = hlc};
  stamp.before = chain.last;
  stamp.first = chain.last == Hlc{} ? hlc : chain.first;
  chain = {.first = stamp.first, .last = hlc, .before = stamp.before};
  return stamp;
}

void Stamper::take_back(Order order, std::string_view topic, Hlc hlc) {
  const auto found = chains_.find(std::pair(order, std::string(topic)));
  if (found == chains_.end() || found->second.last != hlc) return;
  if (found->second.before == Hlc{}) {
    chains_.erase(found);
  } else {
    found->second.last = std::exchange(found->second.before, Hlc{});
  }
}

}  // namespace starling::order
