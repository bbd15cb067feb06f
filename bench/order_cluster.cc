// Measures the latency from publication to delivery on all other members, with and without
// ordering. The members run in a simulated network, so other load on the machine does not affect
// the results.
#include <array>
#include <cstdio>
#include <cstring>
#include <memory>
#include <utility>

#include "bench/order_bench.h"
#include "order/holdback_queue.h"
#include "order/stamper.h"
#include "sim/probe.h"

namespace starling::bench {
namespace {

using namespace std::chrono_literals;
using order::HoldbackQueue;

constexpr std::size_t cluster_members = 8;
constexpr std::uint64_t cluster_events = 5'000;  // one per millisecond
constexpr std::size_t cluster_event_bytes = 100;

struct Delays {
  std::vector<double> ms;  // latency from publication to delivery on a member other than the sender
  std::uint64_t gaps = 0;
};

// The subscriber on one member. Each payload begins with the event's number.
class MemberSubscriber final : public HoldbackQueue::Reader {
 public:
  MemberSubscriber(std::size_t number, const std::vector<Instant>& published, Delays& delays)
      : holdback({}, *this),
        stamper("n" + std::to_string(number), 7),
        number_(number),
        published_(published),
        delays_(delays) {}

  void deliver(Instant now, Bytes payload) {
    std::uint64_t event = 0;
    std::memcpy(&event, payload.data(), sizeof event);
    CHECK(!std::exchange(delivered_.at(event), true));
    if (event % cluster_members == number_) return;
    const Duration took = now - published_[event];
    delays_.ms.push_back(std::chrono::duration<double, std::milli>(took).count());
  }
  void on_event(const order::OrderedEvent& event) override { deliver(clock, event.payload); }
  void on_gap(const order::Gap&) override { ++delays_.gaps; }

  Instant clock{};  // set before each call into the hold-back queue
  HoldbackQueue holdback;
  order::Stamper stamper;

 private:
  std::size_t number_;
  std::array<bool, cluster_events> delivered_{};
  const std::vector<Instant>& published_;
  Delays& delays_;
};

Delays run_cluster(bool ordered, double loss, std::uint64_t seed) {
  sim::World world(sim::probed_world({.nodes = cluster_members}, seed));
  sim::Random random = sim::Random(seed).fork("order");
  sim::settle(world, random);
  world.network().conditions().loss = loss;

  const auto clock = [&](Instant now) {
    return Hlc{1'700'000'000'000'000 + static_cast<std::uint64_t>(now.time_since_epoch() / 1us)};
  };
  std::vector<Instant> published;
  Delays delays;
  std::vector<std::unique_ptr<MemberSubscriber>> members;
  for (std::size_t i = 0; i < cluster_members; ++i) {
    members.push_back(std::make_unique<MemberSubscriber>(i, published, delays));
    // Join far enough in the past that the queue expects every event.
    members.back()->holdback.joined(Hlc{to_number(clock(world.now())) - 3 * order::hlc_lead_max});
  }
  world.set_event_hook([&](Instant now, sim::NodeId node, const Event& event) {
    const auto* const user = event.as<events::User>();
    if (user == nullptr) return;
    MemberSubscriber& member = *members[index_of(node)];
    if (!ordered) return member.deliver(now, user->payload);
    const auto stamp = decode_stamp(user->stamp);
    CHECK(stamp);
    member.clock = now;
    member.holdback.take(now, clock(now),
                         {.raw_stamp = user->stamp,
                          .stamp = *stamp,
                          .time = user->time,
                          .name = user->name,
                          .payload = user->payload,
                          .already_delivered = user->repeated});
  });
  const auto pass = [&](Duration time) {
    world.run_until(world.now() + time);
    for (const auto& member : members) {
      member->clock = world.now();
      member->holdback.poll(world.now(), clock(world.now()));
    }
  };

  for (std::uint64_t i = 0; i < cluster_events; ++i) {
    pass(1ms);
    published.push_back(world.now());
    std::array<std::byte, cluster_event_bytes> payload{};
    std::memcpy(payload.data(), &i, sizeof i);
    MemberSubscriber& sender = *members[i % cluster_members];
    std::array<std::byte, stamp_bytes_max> buffer;
    Writer out(buffer);
    if (ordered) {
      const auto stamp =
          sender.stamper.stamp(Order::fifo, "bench", clock(world.now()), sender.holdback);
      CHECK(stamp.has_value());
      encode_stamp(*stamp, out);
    }
    const commands::UserEvent command{.name = "event", .payload = payload, .stamp = out.written()};
    CHECK(world.command(sim::NodeId{static_cast<std::uint16_t>(i % cluster_members)}, command));
  }
  for (int i = 0; i < 400; ++i) pass(100ms);  // longer than the gap timeout
  return delays;
}

}  // namespace

void bench_ordered_cluster(const OrderBenchOptions& options) {
  std::printf("\neight members, 1000 events/s, delivery latency in ms, medians of %d seeds\n",
              options.rounds);
  std::printf("  %-14s %20s %20s %7s\n", "packet loss", "unordered, p50 / p99", "fifo, p50 / p99",
              "ratio");
  for (const double loss : {0.0, 0.01, 0.1}) {
    RoundResults results;
    double missing = 0;
    for (int round = 0; round < options.rounds; ++round) {
      for (const bool ordered : {false, true}) {
        const Delays delays = run_cluster(ordered, loss, static_cast<std::uint64_t>(round + 1));
        const std::string name = ordered ? "fifo" : "plain";
        results.add(name, quantile(delays.ms, 0.5));
        results.add(name + ", p99", quantile(delays.ms, 0.99));
        const auto due = static_cast<double>(cluster_events * (cluster_members - 1));
        missing += due - static_cast<double>(delays.ms.size());
      }
    }
    std::printf("  %12.0f %% %11.2f / %6.2f %11.2f / %6.2f %7.2f\n", 100 * loss,
                results.median("plain"), results.median("plain, p99"), results.median("fifo"),
                results.median("fifo, p99"), results.ratio("fifo", "plain"));
    if (missing > 0) std::printf("  %.0f events were not delivered\n", missing);
  }
}

}  // namespace starling::bench
