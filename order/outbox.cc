#include "order/outbox.h"

#include <utility>

#include "wire/base/check.h"

namespace starling::order {

Outbox::Chain& Outbox::chain_for(Order order, std::string_view topic) {
  const std::pair key(order, std::string(topic));
  const auto found = chains_.find(key);
  if (found != chains_.end()) return found->second;
  if (chains_.size() >= chains_max) {
    chains_.erase(
        std::ranges::min_element(chains_, {}, [](const auto& entry) { return entry.second.last; }));
  }
  return chains_[key];
}

Mark Outbox::mark(std::string_view topic, Mark clock, const Inbox& inbox) {
  clock_.witness(inbox.greatest(topic), clock);
  return clock_.next(clock);
}

std::expected<Stamp, std::string> Outbox::stamp(Order order, std::string_view topic, Mark clock,
                                                const Inbox& inbox) {
  CHECK(order != Order::none && order != Order::total);
  if (topic.size() > topic_bytes_max) {
    return std::unexpected("a topic has at most " + std::to_string(topic_bytes_max) + " bytes");
  }
  Stamp stamp{.order = order, .topic = topic, .sender = sender_};
  stamp.mark = mark(topic, clock, inbox);
  Chain& chain = chain_for(order, topic);
  stamp.before = chain.last;
  stamp.first = chain.last == Mark{} ? stamp.mark : chain.first;
  if (order == Order::causal) {
    const ChainId own = chain_of(stamp);
    for (const Dependency& seen : inbox.frontier(topic, clock)) {
      // Only lesser marks can be named. A greater one is of a clock that is far ahead of ours.
      if (seen.chain == own || seen.mark >= stamp.mark) continue;
      if (stamp.named_count == dependencies_max) {
        return std::unexpected(
            "too many senders are busy in this topic for causal order; total order has no such "
            "limit");
      }
      stamp.named[stamp.named_count++] = seen;
    }
  }
  chain = {.first = stamp.first, .last = stamp.mark, .before = stamp.before};
  return stamp;
}

Stamp Outbox::unordered(std::string_view topic, Mark mark) {
  Chain& chain = chain_for(Order::total, topic);
  if (chain.last >= mark) chain = {};
  Stamp stamp{.order = Order::fifo, .topic = topic, .sender = sender_, .mark = mark};
  stamp.before = chain.last;
  stamp.first = chain.last == Mark{} ? mark : chain.first;
  chain = {.first = stamp.first, .last = mark, .before = stamp.before};
  return stamp;
}

void Outbox::take_back(Order order, std::string_view topic, Mark mark) {
  const auto found = chains_.find(std::pair(order, std::string(topic)));
  if (found == chains_.end() || found->second.last != mark) return;
  if (found->second.before == Mark{}) {
    chains_.erase(found);
  } else {
    found->second.last = std::exchange(found->second.before, Mark{});
  }
}

}  // namespace starling::order
