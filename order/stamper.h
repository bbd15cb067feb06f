// Stamper: creates the stamps of events that this member publishes. Total order is the exception:
// there, the sequencer assigns the id and the predecessor.
//
// Each topic has one chain per order, starting with this process's first event. Single-threaded. At
// `chains_max`, the longest idle chain is evicted, and its topic's next event starts a new one.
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

  // Returns the next event's stamp, which refers to `topic` and the sender's name, or a user-facing
  // error. The event is ordered after those that `holdback` has delivered.
  std::expected<Stamp, std::string> stamp(Order order, std::string_view topic, Hlc clock,
                                          const HoldbackQueue& holdback);
  // Stamps a total order event that could not be sequenced and is sent in FIFO order instead. The
  // event keeps its timestamp, so that members deduplicate it if it is sequenced later.
  Stamp unordered(std::string_view topic, Hlc hlc);
  // Rolls back the stamp of an event that was not sent. Has no effect if another event has
  // followed; receivers then wait and report a gap.
  void take_back(Order order, std::string_view topic, Hlc hlc);
  // Returns the timestamp for an event to be submitted to a sequencer.
  Hlc next_hlc(std::string_view topic, Hlc clock, const HoldbackQueue& holdback);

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
