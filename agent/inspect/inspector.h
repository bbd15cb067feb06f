// Inspector: reads the views of a cluster and pings its live members, once or periodically.
//
// Each round resolves the given addresses, reads their views, and then reads those of further
// members. The pings start after a round. In a large cluster they may last for several rounds,
// which they do not delay. Event loop thread only.
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "agent/base/dns/resolver.h"
#include "agent/inspect/client.h"
#include "agent/inspect/report.h"

namespace starling::agent::inspect {

class Inspector {
 public:
  static constexpr std::uint16_t default_port = 7946;

  struct Options {
    std::vector<std::string> addresses;  // as for resolve_join_target(); at least one
    std::size_t views = 3;               // further members are chosen up to this number of views
    bool ping = true;
    std::optional<Duration> interval = {};  // the pause between rounds; nullopt: a single round
  };
  // Receives the report, and the number of addresses that remain to be pinged.
  using OnReport = std::function<void(const Report&, std::size_t pings_pending)>;

  // Starts the first round. Calls `on_report` after each round and when the pings are complete.
  // `loop` must outlive the inspector.
  Inspector(EventLoop& loop, Options options, const Client::Options& client, OnReport on_report);
  ~Inspector() { loop_.cancel(timer_); }

  // Replaces the keys for later messages.
  void rekey(const Keyring& keyring) { client_.rekey(keyring); }

 private:
  void start_round();
  void read_view(const Endpoint& peer);
  void read_further_views();
  void complete_step();
  void start_pings();

  EventLoop& loop_;
  const Options options_;
  const OnReport on_report_;
  Client client_;
  Resolver resolver_;
  Report report_;
  std::vector<View> views_;        // of the current round
  std::set<Endpoint> requested_;   // in the current round
  std::set<Endpoint> unreadable_;  // the last request failed, so other members are preferred
  bool further_requested_ = false;
  std::size_t steps_pending_ = 0;  // lookups and views
  std::size_t pings_pending_ = 0;
  EventLoop::TimerId timer_ = 0;
};

}  // namespace starling::agent::inspect
