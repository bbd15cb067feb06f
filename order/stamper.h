// Outbox: stamps the ordered events that are published here.
//
// For all orders but the total one, whose stamps come from the sequencer. Each topic has a chain of
// its own for each order, which begins with the first event of this process. Owned by an engine's
// owner; one thread. Bounds: `chains_max`; the chain that was quiet for longest ends, and the next
// event of its topic begins another.
#pragma once

#include <expected>
#include <map>
#include <string>

#include "order/holdback_queue.h"

namespace starling::order {

class Stamper {
 public:
  static constexpr std::size_t chains_max = 4'096;

  // `salt`: see HybridClock.
  Stamper(std::string sender, std::uint16_t salt) : sender_(std::move(sender)), clock_(salt) {}

  // The stamp of the next event. Its texts are `topic` and the sender's name. The error is a
  // sentence for the user. `inbox`: what was delivered here, which comes before it.
  std::expected<Stamp, std::string> stamp(Order order, std::string_view topic, Hlc clock,
                                          const HoldbackQueue& holdback);
  // An event with such a mark that no sequencer has ordered goes out in order of its sender after
  // all. It is known by this mark, should it be ordered in the end.
  Stamp unordered(std::string_view topic, Hlc mark);
  // The event with this mark was not sent after all. In vain when another has followed it: then
  // others wait for it until they announce a gap.
  void take_back(Order order, std::string_view topic, Hlc mark);
  // A mark for an event that a sequencer is to order.
  Hlc mark(std::string_view topic, Hlc clock, const HoldbackQueue& holdback);

 private:
  struct Chain {
    Hlc first{}, last{}, before{};
  };
  Chain& chain_for(Order order, std::string_view topic);

  std::string sender_;
  HybridClock clock_;
  std::map<std::pair<Order, std::string>, Chain> chains_;
};

}  // namespace starling::order
