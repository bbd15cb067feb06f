// Measures the savings from gossiping user events by id. First compares the CPU time to process a
// duplicate id and a duplicate event. With --members, also compares the traffic of a simulated
// cluster at 100 events/s under `auto` and under memberlist's retransmit limit.
//
//   event_bench [--rounds 15] [--members 1000] [--events 500]
//
// Both sides of a ratio come from the same run. Times are thread CPU time, as medians over the
// rounds.
#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "bench/bench_node.h"
#include "bench/samples.h"
#include "core/serf/event_buffer.h"
#include "sim/convergence.h"
#include "sim/probe.h"
#include "wire/base/check.h"
#include "wire/compound.h"
#include "wire/extension.h"
#include "wire/serf_messages.h"

namespace starling::bench {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

struct Options {
  int rounds = 15;
  std::size_t members = 0;  // size of the simulated cluster; 0 skips the simulation
  int events = 500;
};

double median_of(std::vector<double> values) {
  std::ranges::sort(values);
  return values[values.size() / 2];
}

// ---- duplicates -------------------------------------------------------------------------------

constexpr std::size_t packets_per_poll = 32;
constexpr std::size_t payload_bytes = 90;

UserEvent event_of(std::uint64_t time, std::string_view payload) {
  return {.time = LamportTime{time}, .name = "some-event", .payload = as_bytes(payload)};
}

ByteVector event_message(const UserEvent& event) {
  std::array<std::byte, 1'024> buffer;
  Writer out(buffer);
  out.u8(static_cast<std::uint8_t>(MessageType::user));
  encode(event, out);
  return {out.written().begin(), out.written().end()};
}

// The packets for one poll. Each packet holds `each` events, or their ids.
class Packets {
 public:
  Packets(std::size_t each, bool ids) {
    const std::string payload(payload_bytes, 'x');
    std::uint64_t time = 0;
    for (std::size_t i = 0; i < packets_per_poll; ++i) {
      std::array<std::byte, 2'048> buffer;
      Writer known(buffer);
      CompoundBuilder builder(buffer);
      if (ids) encode(SyncCookie{1}, EventIHave{EventIds({}, true)}, known);
      for (std::size_t j = 0; j < each; ++j) {
        const UserEvent event = event_of(++time, payload);
        if (ids) {
          const EventId id = EventBuffer::id_of(event.time, {event.name, event.payload});
          known.u32(static_cast<std::uint32_t>(to_number(short_id(id))));
        } else {
          CHECK(builder.add(event_message(event)));
        }
      }
      const Bytes packet = ids ? Bytes(known.written()) : builder.finish();
      packets_.emplace_back(packet.begin(), packet.end());
    }
    for (ByteVector& packet : packets_) {
      rx_.push_back({.from = {IpAddress::v4(10, 0, 0, 1), 7946}, .bytes = packet, .user_data = 0});
    }
  }
  std::span<const RxPacket> batch() const { return rx_; }

 private:
  std::vector<ByteVector> packets_;
  std::vector<RxPacket> rx_;
};

double thread_nanoseconds() {
  timespec time{};
  CHECK(clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time) == 0);
  return static_cast<double>(time.tv_sec) * 1e9 + static_cast<double>(time.tv_nsec);
}

// Returns the CPU nanoseconds per event in `packets`.
double nanoseconds_each(BenchNode& node, const Packets& packets, std::size_t each) {
  constexpr int polls = 2'000;
  const double begin = thread_nanoseconds();
  for (int i = 0; i < polls; ++i) node.poll(packets.batch());
  return (thread_nanoseconds() - begin) / polls / static_cast<double>(packets_per_poll * each);
}

void compare_known(int rounds) {
  std::printf("receiving a duplicate of a %zu-byte event; medians of %d rounds\n",
              payload_bytes + std::string_view("some-event").size(), rounds);
  for (const std::size_t each : {1, 10}) {
    const Packets events(each, false), ids(each, true);
    BenchNode node({});
    node.poll(events.batch());
    CHECK(node.stats().counters.user_events == packets_per_poll * each);
    std::vector<double> of_events, of_ids, ratios;
    for (int round = 0; round < rounds; ++round) {
      of_events.push_back(nanoseconds_each(node, events, each));
      of_ids.push_back(nanoseconds_each(node, ids, each));
      ratios.push_back(of_ids.back() / of_events.back());
    }
    const Counters counted = node.stats().counters;
    CHECK(counted.event_ids_duplicate > 0 && counted.user_events_requested == 0);
    CHECK(counted.user_events == packets_per_poll * each);
    std::printf("%3zu per packet   full event %5.0f ns   id %5.1f ns   ratio %.2f\n", each,
                median_of(of_events), median_of(of_ids), median_of(ratios));
  }
}

// ---- a busy cluster ---------------------------------------------------------------------------

class BusyCluster {
 public:
  // With `memberlist`, all nodes behave as Serf peers and use neither ids nor checksums.
  BusyCluster(std::size_t members, bool memberlist)
      : world_(options(members, memberlist)), busy_(memberlist ? seconds(80) : seconds(15)) {
    for (const sim::NodeId node : world_.all_nodes()) {
      world_.start(node);
      world_.run_until(world_.now() + milliseconds(2));
    }
    do {
      world_.run_until(world_.now() + milliseconds(500));
    } while (sim::disagreement(world_));
    world_.run_until(world_.now() + seconds(10));  // drains the join broadcasts
  }

  void run(int events, std::string_view name) {
    const Counters first = counters();
    world_.run_until(world_.now() + idle);
    const Counters quiet = counters();
    const std::size_t all = static_cast<std::size_t>(events) * world_.options().nodes;
    const Instant begin = world_.now();
    std::vector<double> took;  // delivery latency in seconds, per member and event
    world_.set_event_hook([&](Instant now, sim::NodeId, const Event& event) {
      const auto* const user = event.as<events::User>();
      if (user == nullptr) return;
      const int number = std::atoi(std::string(user->name.substr(name_start.size())).c_str());
      took.push_back(std::chrono::duration<double>(now - begin - number * apart).count());
    });
    sim::Random random(3);
    for (int i = 0; i < events; ++i) {
      const auto from = static_cast<std::uint16_t>(
          random.below(static_cast<std::uint32_t>(world_.options().nodes)));
      CHECK(world_.send_user_event(sim::NodeId{from}, std::string(name_start) + std::to_string(i),
                                   std::string(payload_bytes, 'x')));
      world_.run_until(world_.now() + apart);
    }
    world_.run_until(begin + busy_);
    world_.set_event_hook({});
    const Counters after = counters();
    // Returns a counter's increase per event and member, minus the idle baseline.
    const auto more = [&](std::uint64_t Counters::*counter) {
      const double share = std::chrono::duration<double>(busy_) / idle;
      const double usual = share * static_cast<double>(quiet.*counter - first.*counter);
      return (static_cast<double>(after.*counter - quiet.*counter) - usual) /
             static_cast<double>(all);
    };
    const double bytes = more(&Counters::bytes_out) + 28 * more(&Counters::packets_out);
    std::printf(
        "%-10s %6.0f bytes in %5.2f packets   %5.2f copies (%3.0f bytes)   %5.2f ids   %4.2f "
        "requests   %5.3f lists   50 %% reached in %.2f s, 99.9 %% in %.2f s\n",
        std::string(name).c_str(), bytes, more(&Counters::packets_out),
        more(&Counters::serf_messages_out), more(&Counters::serf_message_bytes_out),
        more(&Counters::event_ids_out), more(&Counters::user_events_requested),
        more(&Counters::event_lists_out), after_share(took, all, 0.5),
        after_share(took, all, 0.999));
    std::fflush(stdout);
    bytes_ = bytes;
  }
  double bytes() const { return bytes_; }

 private:
  static constexpr Duration idle = seconds(10), apart = milliseconds(10);
  static constexpr std::string_view name_start = "event-1";

  // Returns the time until `share` of all deliveries had happened, or -1 if they never did.
  static double after_share(std::vector<double>& took, std::size_t all, double share) {
    std::ranges::sort(took);
    const auto rank = static_cast<std::size_t>(share * static_cast<double>(all));
    return rank < took.size() ? took[rank] : -1;
  }

  static sim::WorldOptions options(std::size_t members, bool memberlist) {
    sim::WorldOptions options = sim::probed_world({.nodes = members}, 1);
    options.compress = false;  // the repetitive payload would compress unrealistically well
    options.short_polls = 0;
    options.serf_share = memberlist ? 1 : 0;
    return options;
  }

  Counters counters() {
    std::vector<Counters> per_node(world_.options().nodes);
    world_.set_event_hook([&](Instant, sim::NodeId node, const Event& event) {
      const auto* const answer = event.as<events::Stats>();
      if (answer != nullptr) per_node[sim::index_of(node)] = answer->stats.counters;
    });
    for (const sim::NodeId node : world_.all_nodes()) world_.command(node, commands::Stats{});
    world_.run_until(world_.now() + milliseconds(2));
    world_.set_event_hook({});
    Counters sum;
    for (const Counters& one : per_node) {
      CHECK(one.packets_out > 0);
      for (std::uint64_t Counters::*const counter :
           {&Counters::bytes_out, &Counters::packets_out, &Counters::serf_messages_out,
            &Counters::serf_message_bytes_out, &Counters::event_ids_out,
            &Counters::user_events_requested, &Counters::event_lists_out}) {
        sum.*counter += one.*counter;
      }
    }
    return sum;
  }

  sim::World world_;
  Duration busy_;  // time until gossip ends; memberlist's packets stay full for a minute
  double bytes_ = 0;
};

void compare_busy(const Options& options) {
  std::printf("\n%d events of %zu bytes at 100/s, %zu members; traffic per member and event\n",
              options.events, payload_bytes + std::string_view("event-1123").size(),
              options.members);
  std::array<double, 2> bytes{};
  for (const bool memberlist : {false, true}) {
    BusyCluster cluster(options.members, memberlist);
    cluster.run(options.events, memberlist ? "memberlist" : "auto");
    bytes[memberlist ? 1 : 0] = cluster.bytes();
  }
  std::printf("ratio      %.3f\n", bytes[0] / bytes[1]);
}

}  // namespace
}  // namespace starling::bench

int main(int count, char** values) {
  starling::bench::Options options;
  for (int i = 1; i + 1 < count; i += 2) {
    const std::string_view name = values[i];
    if (name == "--rounds") options.rounds = std::atoi(values[i + 1]);
    if (name == "--members") options.members = static_cast<std::size_t>(std::atol(values[i + 1]));
    if (name == "--events") options.events = std::atoi(values[i + 1]);
  }
  CHECK(options.events >= 1 && options.members <= 4'096);
  if (options.rounds > 0) starling::bench::compare_known(options.rounds);
  if (options.members > 1) starling::bench::compare_busy(options);
  return 0;
}
