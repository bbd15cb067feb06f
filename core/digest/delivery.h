// Delivery: sends the local rows of a decoded difference and requests the peer's rows, in bursts.
//
// A burst is small enough to fit in a socket buffer. The exchange waits for the peer to acknowledge
// one burst before it sends the next. Owned by an Exchange.
#pragma once

#include <cstdint>
#include <span>

#include "core/digest/rateless.h"
#include "core/digest/record_sender.h"

namespace starling {

class Delivery {
 public:
  // Sorts `differences` in place. The span must remain valid until done().
  void begin(std::span<Difference> differences);
  bool done() const { return at_ == differences_.size(); }
  void send_burst(const SyncHeader& header, SyncOutbox& out);

 private:
  std::span<const Difference> differences_;
  std::size_t at_ = 0;
};

}  // namespace starling
