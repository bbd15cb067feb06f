// SyncLink runs an exchange between two MemberBags over a simulated network with seeded faults.
//
// Time is virtual: a datagram takes one millisecond, or longer if it is reordered. Every message is
// encoded, decoded and counted.
#pragma once

#include <functional>
#include <map>
#include <vector>

#include "core/base/rng.h"
#include "core/digest/exchange.h"
#include "core/digest/responder.h"
#include "tests/support/member_bag.h"

namespace starling::test {

struct LinkFaults {
  double loss = 0;
  double duplication = 0;
  double reordering = 0;  // probability of an extra delay of up to 5 ms
};

class SyncLink {
 public:
  SyncLink(MemberBag& initiator, MemberBag& responder, const ExchangeOptions& options,
           const LinkFaults& faults = {}, std::uint64_t seed = 1);

  // Runs one exchange to completion.
  const ExchangeOutcome& run();

  // Sees each message for the responder first, to simulate a malicious peer. If it returns true,
  // the real responder does not get the message.
  using Interceptor = std::function<bool(const SyncMessage& message)>;
  void intercept(Interceptor interceptor) { interceptor_ = std::move(interceptor); }
  // Sends a message as if it came from the responder.
  void send_to_initiator(Bytes message);

  Exchange& exchange() { return exchange_; }
  // Traffic in both directions. Includes lost messages but not duplicates created by the network.
  std::uint64_t bytes() const { return bytes_; }
  std::uint64_t messages() const { return messages_; }
  // Returns the virtual duration of the last run.
  Duration took() const { return took_; }
  Instant now() const { return now_; }

 private:
  struct Datagram {
    bool to_responder = false;
    std::vector<std::byte> bytes;
  };
  void transmit(bool to_responder, Bytes message);
  void deliver(const Datagram& datagram);

  MemberBag& initiator_;
  MemberBag& responder_;
  ExchangeOptions options_;
  LinkFaults faults_;
  Rng rng_;
  ArenaBlock block_;
  Exchange exchange_;
  Interceptor interceptor_;
  std::multimap<Instant, Datagram> in_flight_;
  Instant now_{};
  Duration took_{};
  std::uint64_t bytes_ = 0;
  std::uint64_t messages_ = 0;
  std::uint32_t next_id_ = 1;
};

}  // namespace starling::test
