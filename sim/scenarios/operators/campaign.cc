#include "sim/scenarios/operators/campaign.h"

#include "sim/scenarios/operators/event_clients.h"
#include "sim/scenarios/operators/member_clients.h"
#include "sim/scenarios/operators/operator.h"
#include "sim/scenarios/operators/query_clients.h"
#include "sim/workloads/kv_workload.h"
#include "sim/workloads/order_workload.h"

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr int operator_steps = 3;
constexpr Duration ordered_load_time = 40s;
// Repairs wait a minute for packets that may exist beyond a partition.
constexpr Duration repair_time_max = 3min;

class OperatorRun {
 public:
  OperatorRun(std::uint64_t seed, Features features, TraceSink sink)
      : random_(Random(seed).fork("operators")),
        world_(Site::world_options(seed, features), std::move(sink)),
        site_(world_, features, random_.fork("site")) {
    if (site_.has(Feature::kv)) add_kv();
    if (!site_.has(Feature::order)) return;
    order_.emplace(world_, random_.fork("order"),
                   OrderWorkload::Options{
                       .candidates = site_.seeds,
                       .wrong_clocks = site_.has(Feature::wrong_clock),
                       .steps_clocks = false,
                       .signing_key = site_.has(Feature::policy) ? Site::signing_key() : ""});
  }

  RunResult run() {
    operator_.boot();
    const Instant load_end = world_.now() + ordered_load_time;
    start_clients();
    for (int step = 0; step < operator_steps; ++step) operator_.take_step();
    if (!operator_.failed())
      world_.run_until(std::max(load_end, world_.now() + random_.across(1ms, 30s)));
    clients_run_ = false;
    operator_.finish();
    operator_.expect(repair_time_max, [this] { return members_.outdated_tags(); });
    operator_.expect(repair_time_max, [this] { return events_.missing(); });
    operator_.expect(repair_time_max, [this] { return queries_.unfinished(); });
    if (kv_ && !operator_.failed()) kv_->expect_equal();
    if (order_ && !operator_.failed()) order_->expect_all();
    return result_of(world_, {.cluster = member::format_text("{} machines, {} zones, {} seeds, {}",
                                                             site_.machines, site_.zones,
                                                             site_.seeds, site_.features.text()),
                              .faults = operator_.history()});
  }

 private:
  void add_kv() {
    kv_.emplace(world_, random_.fork("kv"));
    // A seed that no peer can reach starts a cluster of its own.
    readiness_ = site_.readiness.add([this](NodeId node) {
      const Instant started = site_.run(node).started;
      if (site_.calm(started, {Feature::udp_blocked})) kv_->expect_loaded(node, started);
    });
    if (!site_.has(Feature::policy)) return;
    kv_->sign = [this](NodeId node, const kv::LwwMap::Write& write) {
      using enum member::CommandKind;
      return site_.signer(node).sign_kv(
          {write.deletes ? kv_delete : kv_set, write.key, {}, write.value},
          static_cast<std::uint64_t>(write.ttl / 1us));
    };
  }

  using Request = std::function<void(NodeId, Random&)>;
  // Clients keep using a node that has been ready, also while it leaves.
  void repeat(Random random, Duration interval_max, const Request& request) {
    const Duration delay = random.across(interval_max / 100, interval_max);
    world_.at_instant(world_.now() + delay, [=, this]() mutable {
      if (!clients_run_) return;
      if (const auto node = world_.pick_responsive(random); node && site_.serves(*node))
        request(*node, random);
      repeat(random, interval_max, request);
    });
  }

  void send_stream(ProcessId sender, int left) {
    if (left == 0 || !clients_run_ || !world_.responsive(sender.node) ||
        world_.process(sender.node) != sender)
      return;
    events_.send(sender.node, 1'000);
    world_.at_instant(world_.now() + 3333us, [=, this] { send_stream(sender, left - 1); });
  }

  void start_clients() {
    const auto add = [this](Feature client, Duration interval_max, const Request& request) {
      if (site_.has(client)) repeat(random_.fork(Features{client}.text()), interval_max, request);
    };
    // With rare events, most of them are the last of their sender for a long time.
    add(Feature::events, random_.across(1s, 30s),
        [this](NodeId node, Random& random) { events_.send(node, random.below(800)); });
    add(Feature::large_events, 60s,
        [this](NodeId node, Random& random) { events_.send(node, random.below(200'000)); });
    add(Feature::event_stream, 3min,
        [this](NodeId node, Random&) { send_stream(world_.process(node), 1'200); });
    add(Feature::policy, 2min, [this](NodeId node, Random&) { events_.send_unsigned(node); });
    add(Feature::queries, 20s, [this](NodeId node, Random&) { queries_.send(node); });
    add(Feature::kv, random_.across(1s, 20s), [this](NodeId node, Random&) { kv_->write(node); });
    add(Feature::tags, 30s, [this](NodeId node, Random&) { members_.change_tag(node); });
    departures_ = site_.departures.add([this, random = random_.fork("last")](NodeId node) mutable {
      if (!site_.serves(node) || !world_.responsive(node)) return;
      if (random.chance(0.5) && kv_) kv_->write(node);
      if (random.chance(0.5) && site_.has(Feature::events)) events_.send(node, 600);
    });
    if (order_) order_->schedule_for(ordered_load_time);
  }

  Random random_;
  World world_;
  Site site_;
  MemberClients members_{site_};
  EventClients events_{site_};
  QueryClients queries_{site_, random_.fork("filters")};
  std::optional<KvWorkload> kv_;
  std::optional<OrderWorkload> order_;
  Operator operator_{site_, random_.fork("steps")};
  member::CallbackHandle readiness_, departures_;
  bool clients_run_ = true;
};

}  // namespace

RunResult run_operators(std::uint64_t seed, Features features, TraceSink sink) {
  return OperatorRun(seed, features, std::move(sink)).run();
}

Features reduce_features(std::uint64_t seed, Features features, Rule rule) {
  for (const Feature feature : features.list()) {
    const RunResult result = run_operators(seed, features - Features{feature});
    if (!result.ok() && result.kept.front().rule == rule) features = features - Features{feature};
  }
  return features;
}

}  // namespace starling::sim
