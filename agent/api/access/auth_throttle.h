// Slows down brute-force guessing of the RPC token.
//
// After a wrong token, further attempts from the same source are delayed: 100 ms, doubling with
// each failure up to a few seconds. The delay precedes the comparison, so disconnecting early and
// reconnecting gains nothing. Pending attempts count as failures until they succeed, so parallel
// connections gain nothing either. A correct token from a throttled source is delayed as well, by
// at most longest_wait, unless AccessTokens::bypasses_throttle() applies. Other sources are
// unaffected.
//
// Sources are defined in core/base/source.h, but 127.0.0.0/8 is one source. Owned by RpcServer;
// control thread only. Tracks at most sources_max sources and evicts the least recently seen.
#pragma once

#include <algorithm>
#include <map>

#include "core/base/time.h"
#include "wire/base/types.h"

namespace starling::agent {

class AuthThrottle {
 public:
  static constexpr Duration first_wait = std::chrono::milliseconds(100);
  static constexpr Duration longest_wait = std::chrono::seconds(4);
  // A source's failure count drops by one each time this interval passes.
  static constexpr Duration forgotten_after = std::chrono::seconds(10);
  static constexpr std::size_t sources_max = 1024;

  // `wait_max` lowers the longest delay, for servers with a short handshake timeout.
  explicit AuthThrottle(Duration wait_max = longest_wait)
      : wait_max_(std::min(wait_max, longest_wait)) {}

  // Records an attempt and returns the delay before its token may be compared. The attempt counts
  // as a failure until right() is called.
  Duration record_attempt(const IpAddress& from, Instant now);
  // Records that the token was correct.
  void right(const IpAddress& from);

  std::size_t sources() const { return sources_.size(); }

 private:
  // The cap on a source's failure count. Seven failures reach longest_wait (100 ms doubled six
  // times). The eighth keeps the delay at its maximum when one failure expires.
  static constexpr unsigned failures_max = 8;

  struct Source {
    unsigned wrong = 0;
    Instant counted_at;  // when the failure count was last decayed
    Instant last_seen;
  };
  void evict(Instant now);

  Duration wait_max_;
  std::map<IpAddress, Source> sources_;
};

}  // namespace starling::agent
