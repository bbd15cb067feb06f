#include "sim/scenarios/matrix/scenarios.h"

#include <algorithm>
#include <cmath>

#include "sim/scenarios/matrix/cluster.h"

namespace starling::sim::matrix {

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using Scenarios = std::vector<Scenario>;

constexpr Ranks first_node{0, 1};
constexpr std::size_t gateway_members = 100;

// "heal-33-20"
std::string scenario_name(std::string name, std::initializer_list<int> numbers) {
  for (const int number : numbers) name += "-" + std::to_string(number);
  return name;
}

LinkAction drop_if(bool condition) {
  return condition ? LinkAction::drop : LinkAction::pass;
}

// Returns a share of the nodes, but neither none nor all. 33 and 67 stand for exact thirds.
std::size_t share_of(const Cluster& cluster, int percent) {
  const std::size_t size = cluster.size();
  const std::size_t nodes = percent == 33   ? size / 3
                            : percent == 67 ? size - size / 3
                                            : size * static_cast<std::size_t>(percent) / 100;
  return std::clamp<std::size_t>(nodes, 1, size - 1);
}

// Counts false failures for `length`, then measures the detection of one silent node.
void run_then_power_off(Cluster& cluster, Duration length) {
  cluster.run(length);
  cluster.power_off(first_node);
}

Duration loss_length(const Cluster& cluster) {
  const double length_s =
      3600 * cluster.options().member_hours / static_cast<double>(cluster.size());
  return seconds(std::max<long>(30, std::lround(std::ceil(length_s))));
}

// Outages with a mean length of 100 ms. Their lengths and gaps are exponentially distributed.
class Outages {
 public:
  bool active(Cluster& cluster, Duration mean_gap) {
    const auto sample = [&](Duration mean) {
      return std::chrono::duration_cast<Duration>(mean *
                                                  -std::log(1 - cluster.randomness().unit()));
    };
    const Duration step = cluster.options().within / 16;
    // The process is memoryless, so a link that was idle for long needs only its recent history.
    end_ = std::max(end_, cluster.now() - 5 * mean_gap);
    while (end_ <= cluster.now()) {
      begin_ = end_ + sample(mean_gap);
      // An observer pings once per step, so it can miss a shorter gap.
      if (begin_ - end_ > step) series_begin_ = begin_;
      end_ = begin_ + sample(milliseconds(100));
    }
    if (cluster.now() < begin_) return false;
    if (end_ - series_begin_ >= 7 * step) long_end_ = end_;
    return true;
  }
  // Whether an outage above the detector's tolerance lasts, or its verdict may still be spreading.
  bool was_long(Instant now) const { return now < long_end_ + seconds(3); }

 private:
  Instant begin_{};
  Instant end_{};
  Instant series_begin_{};
  Instant long_end_ = Instant::min();
};

void add_stops(Scenarios& all) {
  all.push_back({"idle", 2, [](Cluster& cluster) { cluster.run(seconds(60)); }});
  all.push_back({"silent", 2, [](Cluster& cluster) { cluster.power_off(first_node); }});
  all.push_back({"kill-one", 2, [](Cluster& cluster) { cluster.kill(first_node); }});
  all.push_back({"kill-67", 2, [](Cluster& cluster) { cluster.kill({0, share_of(cluster, 67)}); }});
  for (const int percent : {10, 33, 45, 50, 67}) {
    const auto play = [=](Cluster& cluster) { cluster.power_off({0, share_of(cluster, percent)}); };
    all.push_back({scenario_name("vanish", {percent}), 2, play});
  }
  for (const auto& [percent, wait_s] : {std::pair{33, 5}, {67, 5}, {67, 65}}) {
    const auto play = [percent = percent, wait = seconds(wait_s)](Cluster& cluster) {
      cluster.power_off({0, share_of(cluster, percent)});
      cluster.run(wait);
      cluster.power_off({cluster.size() - 1, cluster.size()});
    };
    all.push_back({scenario_name("next", {percent, wait_s}), 9, play});
  }
}

void add_losses(Scenarios& all) {
  for (const int percent : {0, 10, 20, 30, 50}) {
    const auto play = [=](Cluster& cluster) {
      cluster.filter([&](Rank, Rank, LinkProtocol) {
        return drop_if(cluster.randomness().chance(percent / 100.0));
      });
      run_then_power_off(cluster, loss_length(cluster));
    };
    all.push_back({scenario_name("loss", {percent}), 2, play});
  }
  const auto burst_link = [](Cluster& cluster) {
    std::vector<Outages> links(cluster.size() * cluster.size());
    cluster.filter([&](Rank from, Rank to, LinkProtocol) {
      Outages& link = links[std::min(from, to) * cluster.size() + std::max(from, to)];
      return drop_if(link.active(cluster, milliseconds(900)));
    });
    run_then_power_off(cluster, loss_length(cluster));
  };
  all.push_back({"burst-link", 2, burst_link});
  const auto burst_host = [](Cluster& cluster) {
    std::vector<Outages> hosts(cluster.size());
    cluster.filter([&](Rank from, Rank to, LinkProtocol) {
      return drop_if(hosts[from].active(cluster, milliseconds(1900)) ||
                     hosts[to].active(cluster, milliseconds(1900)));
    });
    cluster.set_paths([&](Rank, Rank member) { return !hosts[member].was_long(cluster.now()); });
    run_then_power_off(cluster, loss_length(cluster));
  };
  all.push_back({"burst-host", 2, burst_host});
  const auto lossy_member = [](Cluster& cluster) {
    cluster.filter([&](Rank, Rank to, LinkProtocol) {
      return drop_if(to == 0 && cluster.randomness().chance(0.8));
    });
    cluster.set_paths([](Rank reporter, Rank) { return reporter != 0; });
    run_then_power_off(cluster, seconds(60));
  };
  all.push_back({"lossy-member", 3, lossy_member});
}

void add_latency_steps(Scenarios& all) {
  const auto step = [](bool everywhere, int round_trip_ms) {
    return [=](Cluster& cluster) {
      cluster.delay([&](Rank from, Rank to) {
        return milliseconds(everywhere || from == 0 || to == 0 ? round_trip_ms / 2 : 0);
      });
      run_then_power_off(cluster, seconds(90));
    };
  };
  for (const int ms : {600, 2000, 4000}) {
    all.push_back({scenario_name("slow-one", {ms}), 2, step(false, ms)});
  }
  for (const int ms : {600, 2000}) {
    all.push_back({scenario_name("slow-all", {ms}), 2, step(true, ms)});
  }
}

void add_broken_links(Scenarios& all) {
  // Three zones, of which the first two cannot reach each other. The last is the bridge.
  for (const auto& [first, bridge] : {std::pair{33, 33}, {25, 20}, {10, 10}, {30, 0}}) {
    const auto play = [first = first, bridge = bridge](Cluster& cluster) {
      const Ranks second{share_of(cluster, first), cluster.size() - share_of(cluster, bridge)};
      const auto broken = [&](Rank one, Rank other) {
        return std::min(one, other) < second.first && second.contains(std::max(one, other));
      };
      cluster.filter([&](Rank from, Rank to, LinkProtocol) { return drop_if(broken(from, to)); });
      cluster.set_paths([&](Rank reporter, Rank member) { return !broken(reporter, member); });
      run_then_power_off(cluster, seconds(60));
    };
    all.push_back({scenario_name("zones", {first, bridge}), 3, play});
  }
  for (const bool inbound : {true, false}) {
    const auto play = [=](Cluster& cluster) {
      const Ranks cut{0, share_of(cluster, 33)};
      cluster.filter([&](Rank from, Rank to, LinkProtocol) {
        return drop_if(cut.contains(from) != inbound && cut.contains(to) == inbound);
      });
      cluster.set_paths([&](Rank reporter, Rank member) {
        return !cut.contains(reporter) && !cut.contains(member);
      });
      const Instant end = cluster.now() + seconds(90);
      cluster.await_failure(cut, seconds(90));
      cluster.run(end - cluster.now());
    };
    all.push_back({inbound ? "oneway-in" : "oneway-out", 3, play});
  }
  for (const LinkAction action : {LinkAction::drop, LinkAction::reject}) {
    const auto play = [=](Cluster& cluster) {
      const Rank peer = cluster.observed_by(0);
      cluster.filter([&](Rank from, Rank to, LinkProtocol) {
        return std::min(from, to) == 0 && std::max(from, to) == peer ? action : LinkAction::pass;
      });
      run_then_power_off(cluster, seconds(70));  // longer than the TCP keepalive interval
    };
    all.push_back({action == LinkAction::drop ? "broken-pair" : "reject-pair", 3, play});
  }
  const auto udp_blocked = [](Cluster& cluster) {
    cluster.filter([](Rank, Rank to, LinkProtocol protocol) {
      return drop_if(to == 0 && protocol == LinkProtocol::udp);
    });
    run_then_power_off(cluster, seconds(60));
  };
  all.push_back({"udp-blocked", 2, udp_blocked});
  // Two faults at once leave a single, lossy path.
  const auto lossy_tcp = [](Cluster& cluster) {
    cluster.filter([&](Rank, Rank to, LinkProtocol protocol) {
      return drop_if(cluster.randomness().chance(0.1) ||
                     (to == 0 && protocol == LinkProtocol::udp));
    });
    run_then_power_off(cluster, seconds(60));
  };
  all.push_back({"lossy-tcp-only", 3, lossy_tcp});
  const auto lossy_bridge = [](Cluster& cluster) {
    const Ranks second{share_of(cluster, 33), cluster.size() - 1};
    const auto broken = [&](Rank one, Rank other) {
      return std::min(one, other) < second.first && second.contains(std::max(one, other));
    };
    cluster.filter([&](Rank from, Rank to, LinkProtocol) {
      return drop_if(cluster.randomness().chance(0.2) || broken(from, to));
    });
    cluster.set_paths([&](Rank reporter, Rank member) { return !broken(reporter, member); });
    run_then_power_off(cluster, seconds(60));
  };
  all.push_back({"lossy-bridge", 3, lossy_bridge});
}

void add_partitions(Scenarios& all) {
  const auto partition = [](LinkAction action, int percent, int length_s) {
    return [=](Cluster& cluster) {
      const Ranks side{0, share_of(cluster, percent)};
      const auto together = [&](Rank one, Rank other) {
        return side.contains(one) == side.contains(other);
      };
      cluster.filter([&](Rank from, Rank to, LinkProtocol) {
        return together(from, to) ? LinkAction::pass : action;
      });
      cluster.set_paths(together);
      cluster.run(seconds(length_s));
      cluster.heal();
      cluster.run(seconds(45));
    };
  };
  for (const int length_s : {1, 2, 3, 10, 20, 45, 120}) {
    all.push_back(
        {scenario_name("heal", {33, length_s}), 3, partition(LinkAction::drop, 33, length_s)});
  }
  all.push_back({"heal-50-20", 3, partition(LinkAction::drop, 50, 20)});
  all.push_back({"reject-33-20", 3, partition(LinkAction::reject, 33, 20)});
}

void add_gateways(Scenarios& all) {
  const auto add = [&](std::string name, std::function<void(Cluster&)> play) {
    all.push_back({std::move(name), 2, std::move(play), gateway_members});
  };
  add("gateway-vanish", [](Cluster& cluster) { cluster.power_off(first_node); });
  add("gateway-kill", [](Cluster& cluster) { cluster.kill(first_node); });
  add("gateway-pause-400", [](Cluster& cluster) {
    cluster.pause(0, milliseconds(400));
    cluster.run(seconds(30));
  });
}

}  // namespace

std::vector<Scenario> all_scenarios() {
  Scenarios all;
  add_stops(all);
  add_losses(all);
  add_latency_steps(all);
  add_broken_links(all);
  add_partitions(all);
  add_gateways(all);
  return all;
}

}  // namespace starling::sim::matrix
