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
constexpr Duration ordered_load_time = 20s;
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
    site_.journal_faults_until = [this] { return order_->journal_faults_until(); };
  }

  RunResult run() {
    operator_.boot();
    start_clients();
    for (int step = 1; step <= operator_steps && !operator_.failed(); ++step) {
      clients_run_ = true;
      operator_.take_step([this] {
        if (order_) order_->schedule_for(ordered_load_time, 1.0 / operator_steps);
      });
      // A later restart would erase the evidence.
      if (step == operator_steps || random_.chance(0.4)) audit();
    }
    if (order_ && !operator_.failed()) order_->expect_all();
    operator_.repeat_failure();
    return result_of(world_, {.cluster = member::format_text("{} machines, {} zones, {} seeds, {}",
                                                             site_.machines, site_.zones,
                                                             site_.seeds, site_.features.text()),
                              .faults = operator_.history()});
  }

 private:
  // Pauses the clients, so that no further request can repair an earlier one.
  void audit() {
    operator_.wait(random_.across(1ms, 20s));
    clients_run_ = false;
    operator_.await_settled();
    operator_.expect(repair_time_max, [this] { return members_.outdated_tags(); });
    operator_.expect(repair_time_max, [this] { return events_.missing(); });
    operator_.expect(repair_time_max, [this] { return queries_.unfinished(); });
    if (kv_ && !operator_.failed()) kv_->expect_equal();
  }

  void write(NodeId node) {
    site_.after_spread([this, node, refusal = kv_->write(node), at = world_.now()] {
      if (!refusal.empty()) world_.violate(Rule::request_refused, node, refusal.text);
      kv_->expect_spread(at);
    });
  }

  void add_kv() {
    kv_.emplace(world_, random_.fork("kv"));
    // A seed that no peer can reach starts a cluster of its own.
    readiness_ = site_.readiness.add([this](NodeId node) {
      const Instant started = site_.run(node).started;
      if (site_.calm(started, {Feature::udp_blocked})) kv_->expect_loaded(node, started);
      kv_->expect_expired(node, [this](Instant written) {
        return site_.calm(written) ? Site::spread_time_max : KvWorkload::expiry_delay_max;
      });
    });
    if (!site_.has(Feature::policy)) return;
    kv_->sign = [this](NodeId node, const kv::LwwMap::Write& write) {
      using enum member::CommandKind;
      (void)world_.host(node)->store->prepare_read();
      return site_.signer(node).sign_kv(
          {write.deletes ? kv_delete : kv_set, write.key, {}, write.value},
          {.ttl_us = static_cast<std::uint64_t>(write.ttl / 1us),
           .replaced_us = to_number(world_.host(node)->store->replica().map().version(write.key))});
    };
  }

  using Request = std::function<void(NodeId, Random&)>;
  // Clients keep using a node that has been ready, also while it leaves.
  void repeat(Random random, Duration interval_max, const Request& request) {
    const Duration delay = random.across(interval_max / 100, interval_max);
    world_.at_instant(world_.now() + delay, [=, this]() mutable {
      if (const auto node = world_.pick_responsive(random);
          node && clients_run_ && site_.serves(*node))
        request(*node, random);
      repeat(random, interval_max, request);
    });
  }

  void send_events(ProcessId sender, std::uint64_t count, std::size_t bytes, Duration interval) {
    if (count == 0 || !clients_run_ || !world_.responsive(sender.node) ||
        world_.process(sender.node) != sender)
      return;
    events_.send(sender.node, bytes);
    world_.at_instant(world_.now() + interval,
                      [=, this] { send_events(sender, count - 1, bytes, interval); });
  }

  void start_clients() {
    const auto add = [this](Feature client, Duration interval_max, const Request& request) {
      if (site_.has(client)) repeat(random_.fork(Features{client}.text()), interval_max, request);
    };
    // With rare events, most of them are the last of their sender for a long time.
    add(Feature::events, random_.across(1s, 30s), [this](NodeId node, Random& random) {
      const std::uint64_t count = random.chance(0.2) ? 4 : 1, bytes = random.below(800);
      send_events(world_.process(node), count, bytes, random.across(1ms, 50ms));
    });
    add(Feature::large_events, 60s,
        [this](NodeId node, Random& random) { events_.send(node, random.below(200'000)); });
    add(Feature::event_stream, 3min,
        [this](NodeId node, Random&) { send_events(world_.process(node), 1'200, 1'000, 3333us); });
    // The tables then reach back from half a minute to several minutes.
    add(Feature::many_senders, random_.fork("jobs").across(1s, 10s),
        [this](NodeId node, Random& random) { events_.send_as_job(node, random.chance(0.7)); });
    add(Feature::policy, 2min, [this](NodeId node, Random&) { events_.send_unsigned(node); });
    add(Feature::queries, 20s, [this](NodeId node, Random&) { queries_.send(node); });
    add(Feature::queries, 30s, [this](NodeId node, Random&) { queries_.list_keys(node); });
    add(Feature::kv, random_.across(1s, 20s), [this](NodeId node, Random&) { write(node); });
    add(Feature::tags, 30s, [this](NodeId node, Random& random) {
      for (auto changes = random.between(1, 2); changes > 0; --changes)
        members_.change_tag(node, random.chance(0.7));
    });
    // The first and the last request of a process meet the most special cases.
    const auto use = [this, random = random_.fork("last")](NodeId node) mutable {
      if (!clients_run_ || !site_.serves(node) || !world_.responsive(node)) return;
      if (random.chance(0.5) && kv_) kv_->write(node);
      if (random.chance(0.5) && site_.has(Feature::events)) events_.send(node, 600);
    };
    arrivals_ = site_.readiness.add(use);
    departures_ = site_.departures.add(use);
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
  member::CallbackHandle readiness_, arrivals_, departures_;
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
