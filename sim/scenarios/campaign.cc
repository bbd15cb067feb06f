#include "sim/scenarios/campaign.h"

#include <algorithm>

#include "sim/workloads/broadcast_workload.h"
#include "sim/workloads/kv_workload.h"
#include "sim/workloads/order_workload.h"
#include "sim/world/bounds.h"
#include "sim/world/convergence.h"

namespace starling::sim {

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

// The longest time between two dials of a missing seed; see node/member/join/join_loop.h.
constexpr Duration partition_check_interval = std::chrono::minutes(5);

Profile pick_profile(Random& random) {
  const std::uint64_t roll = random.below(10);
  return roll < 6 ? Profile::lan : roll < 9 ? Profile::local : Profile::wan;
}

LatencyModel pick_latency(Random& random) {
  switch (random.below(3)) {
    case 0:
      return {};
    case 1:
      return {.floor_min = milliseconds(1),
              .floor_max = milliseconds(20),
              .jitter_max = milliseconds(5)};
    default:
      return {.floor_min = milliseconds(10),
              .floor_max = milliseconds(60),
              .jitter_max = milliseconds(30)};
  }
}

void enable_everything(WorldOptions& world) {
  world.encrypted = world.compress = true;
  world.label = "cluster-a";
  if (world.hosted_members == 0) world.hosted_members = 2;
  if (!world.swim.detect_others) world.swim.detect_others.within = seconds(3);
  // Not both: Serf peers transfer their member list only over a stream.
  if (world.serf_share == 0) world.streamless = 0.5;
}

bool has_broadcast(std::uint64_t seed, const RunOptions& options) {
  return options.broadcast || options.everything || Random(seed).fork("with broadcast").chance(0.3);
}

void sample_broadcast_options(const RunOptions& options, WorldOptions& world) {
  Random random = Random(world.seed).fork("broadcast options");
  if (random.chance(0.4)) world.zones = random.between(2, 4);
  // The bursts of a run exceed these sizes, so that packets are evicted and rings fill up.
  if (random.chance(0.5)) world.log_store_bytes = std::size_t{256 << 10} << random.below(3);
  if (random.chance(0.5)) world.log_ring_bytes = 1u << 16;
  // One push/pull can produce a user event or a trace for each of Serf's 512 slots.
  world.event_ring_bytes = std::max<std::size_t>(world.event_ring_bytes, 1u << 18);
  if (options.broadcast && !options.shards && random.chance(0.4)) {
    world.shards = static_cast<std::uint32_t>(random.between(2, 8));
  }
}

std::string describe(const WorldOptions& options) {
  const SwimOptions& swim = options.swim;
  std::string text = std::to_string(options.nodes) + " nodes, ";
  text += swim.probe_interval == seconds(5)   ? "wan"
          : swim.stream_timeout == seconds(1) ? "local"
                                              : "lan";
  if (options.encrypted) text += ", encrypted";
  if (options.data_directories) text += ", data directories";
  if (options.compress) text += ", compressed";
  if (!options.label.empty()) text += ", labeled";
  if (options.hosted_members > 0) {
    text += ", " + std::to_string(options.hosted_members) + " hosted members";
  }
  if (options.shards > 1) text += ", " + std::to_string(options.shards) + " shards";
  if (options.zones > 0) text += ", " + std::to_string(options.zones) + " zones";
  if (options.largest_meta) text += ", largest metadata";
  if (options.serf_share > 0) text += ", some Serf peers";
  if (options.streamless > 0) text += ", some without streams";
  if (options.swim.detect_others) {
    text +=
        ", detection time " + std::to_string(options.swim.detect_others.within / seconds(1)) + " s";
  }
  return text;
}

// The phases of one run, in order. Each phase has an expectation and a time bound.
class Run {
 public:
  Run(std::uint64_t seed, const RunOptions& options, TraceSink sink)
      : random_(Random(seed).fork("campaign")),
        options_(options),
        world_(sample_world(seed, options), std::move(sink)),
        queries_(world_, Random(seed).fork("answers")) {
    result_.seed = seed;
    result_.cluster = describe(world_.options());
    if (world_.options().data_directories)
      options_.without.set(std::to_underlying(FaultKind::user_event));  // see sample_world()
    if (has_broadcast(seed, options)) add_broadcast();
    const bool with_kv = options.everything || Random(seed).fork("with kv").chance(0.3);
    const bool with_order = options.everything || Random(seed).fork("with order").chance(0.2);
    if ((with_order || options.order) && !faultless_) {
      // The operator campaign combines the KV store with wrong clocks.
      order_.emplace(world_, Random(seed).fork("ordered"),
                     OrderWorkload::Options{.wrong_clocks = !with_kv && random_.chance(0.8)});
      result_.cluster += ", ordered events (" + order_->describe() + ")";
    }
    if (with_kv) {
      kv_.emplace(world_, Random(seed).fork("map"));
      result_.cluster += ", KV store";
    }
  }

  RunResult go() {
    world_.trace().note(world_.now(), result_.cluster);
    boot();
    chaos();
    if (options_.short_run) return finish();
    check_user_events();
    check_query();
    check_leave();
    check_crash();
    check_commands_complete();
    return finish();
  }

 private:
  std::size_t nodes() const { return world_.options().nodes; }
  std::size_t members() const { return world_.options().nodes + world_.options().hosted_members; }
  const SwimOptions& swim() const { return world_.options().swim; }
  NodeId pick_node() { return node_id(random_.below(nodes())); }

  void add_broadcast() {
    Random random = Random(result_.seed).fork("broadcast");
    broadcast_.emplace(world_, random.fork("workload"));
    const std::size_t store_bytes = world_.options().log_store_bytes;
    result_.cluster += ", broadcast with a store of " + std::to_string(store_bytes >> 10) + " KiB";
    faultless_ = random.chance(0.2) && options_.broadcast;
    if (faultless_) {
      options_.without.set();
      broadcast_->rule_out_faults();
      result_.cluster += ", no faults";
    }
    // Until its peers know a new member, only the store keeps the member's events. The cluster must
    // also be able to settle without that node.
    const bool may_join_late = (!faultless_ || store_bytes == WorldOptions{}.log_store_bytes) &&
                               nodes() > world_.options().contacts && members() == nodes();
    if (random.chance(0.4) && may_join_late) {
      late_joiner_ = node_id(nodes() - 1);
    }
  }

  void fail(Rule rule, std::string text) { world_.violate(rule, NodeId{0}, std::move(text)); }

  // settled() visits every pair of nodes, so a larger cluster checks it less often.
  bool wait_until_settled(Duration bound) {
    const auto pairs = static_cast<std::int64_t>(members() * members());
    Instant next_check{};
    return wait(bound, [&] {
      if (world_.now() < next_check) return false;
      next_check = world_.now() + pairs * std::chrono::nanoseconds(100);
      return settled(world_);
    });
  }

  // Runs until `holds` is true, testing it whenever a view may have changed. Returns false if
  // `bound` elapses first.
  bool wait(Duration bound, const std::function<bool()>& holds) {
    std::uint64_t seen = ~std::uint64_t{0};
    return world_.run_until(world_.now() + bound, [&] {
      if (world_.views_changed() == seen) return false;
      seen = world_.views_changed();
      return holds();
    });
  }

  void boot() {
    for (const NodeId node : world_.all_nodes()) {
      const Duration later = random_.between(Duration::zero(), Duration(seconds(2)));
      if (node == late_joiner_) continue;
      world_.at_instant(world_.now() + later, [this, node] { world_.start(node); });
    }
    const bool settle_first = random_.chance(0.7) || faultless_;
    if (!settle_first) return;
    const Duration bound = seconds(2) + 2 * swim().stream_timeout + delivery(swim(), members());
    world_.run_until(world_.now() + seconds(2));
    if (!wait_until_settled(bound)) {
      fail(Rule::not_converged,
           "after boot: " + disagreement(world_).value_or("a member is still suspected"));
    }
  }

  void chaos() {
    const Duration length = options_.short_run
                                ? random_.between(Duration(seconds(2)), Duration(seconds(10)))
                                : random_.between(Duration(seconds(20)), Duration(seconds(120)));
    FaultPlan plan = sample_plan(Random(result_.seed).fork("plan"), nodes(), length,
                                 options_.without, options_.everything);
    for (const Fault& fault : plan.faults) result_.faults.push_back(to_text(fault));
    Chaos& chaos = chaos_.emplace(world_, queries_, std::move(plan));
    if (order_) order_->schedule_for(length);
    if (kv_) kv_->schedule_for(length);
    if (broadcast_) broadcast_->schedule_for(length);
    if (late_joiner_) {
      const Duration later =
          Random(result_.seed).fork("late joiner").between(Duration::zero(), length);
      world_.at_instant(world_.now() + later, [this] { world_.start(*late_joiner_); });
    }
    world_.run_until(world_.now() + length + milliseconds(1));
    chaos.end_faults();
    const Instant end_faults = world_.now();
    result_.convergence_bound = convergence(swim(), world_.options().serf, members());
    if (world_.report()[Count::moves] + world_.report()[Count::hosted_members_admitted] > 0) {
      result_.convergence_bound += moved(swim(), members());
    }
    // Address changes can split the cluster into groups that know only each other's old addresses.
    // Allow time for the partition check to reconnect them.
    if (world_.report()[Count::moves] > 0) {
      result_.convergence_bound += partition_check_interval;
    }
    if (!wait_until_settled(result_.convergence_bound)) {
      fail(Rule::not_converged,
           "after the faults: " + disagreement(world_).value_or("a member is still suspected"));
    }
    result_.converged_after = world_.now() - end_faults;
    if (broadcast_) broadcast_->expect_all(delivery(swim(), members()));
    if (!options_.short_run) wait_for_stale_state();
    expect_ready();
    if (kv_) kv_->expect_equal();
    if (!options_.short_run) check_chaos_events(chaos);
    if (order_) order_->expect_all();
  }

  void expect_ready() {
    const Duration bound = delivery(swim(), members());
    for (const NodeId node : world_.running_nodes()) {
      if (!world_.await(bound, seconds(1), [&] { return world_.host(node)->ready(); }))
        world_.violate(Rule::never_ready, node, world_.host(node)->node.status().not_ready);
    }
    if (!world_.await(bound, seconds(1), [this] { return !chaos_->rotates_keys(); }))
      fail(Rule::key_change_failed, "the rotation does not end");
  }

  // A push/pull that was in flight at convergence may carry older state. If gossip missed the join
  // intent of a member that left and rejoined, that state shows the member as leaving again.
  void wait_for_stale_state() {
    world_.run_until(world_.now() + 2 * swim().stream_timeout);
    if (!wait_until_settled(stale_leaving_max(world_.options().serf))) {
      fail(Rule::not_converged, "after late push/pulls: " +
                                    disagreement(world_).value_or("a member is still suspected"));
    }
  }

  // Checks events sent during fault injection. If the sending process still runs, the event must
  // have reached every process that has run since it was sent, or a gap must count it.
  void check_chaos_events(const Chaos& chaos) {
    if (chaos.sent_events().empty()) return;
    world_.run_until(world_.now() + delivery(swim(), members()));
    for (const SentEvent& event : chaos.sent_events()) {
      if (world_.generation(event.sender) != event.generations[index_of(event.sender)]) continue;
      for (const NodeId node : world_.all_nodes()) {
        if (world_.generation(node) != event.generations[index_of(node)]) continue;
        if (world_.checkers().serf().deliveries(node, event.name) == 1) continue;
        const ProcessId process{node, world_.generation(node)};
        if (broadcast_ && broadcast_->checker().may_lack(process, event.name)) continue;
        if (world_.checkers().serf().deliveries(node, event.name) == 0 &&
            world_.checkers().serf().take_gap(node, event.sender)) {
          continue;
        }
        fail(Rule::event_lost,
             name_of(node) + " never received " + event.name + " from " + name_of(event.sender));
      }
    }
  }

  void check_user_events() {
    for (int i = 0; i < 3; ++i) {
      const std::string name = "quiet-" + std::to_string(i);
      world_.send_user_event(pick_node(), name, std::string(100, 'p'),
                             pick_stop_rule(Random(result_.seed).fork(name)));
    }
    const auto all_have_them = [&] {
      for (const NodeId node : world_.all_nodes()) {
        for (int i = 0; i < 3; ++i) {
          const std::string name = "quiet-" + std::to_string(i);
          if (world_.checkers().serf().deliveries(node, name) != 1) return false;
        }
      }
      return true;
    };
    if (!world_.run_until(world_.now() + delivery(swim(), members()), all_have_them)) {
      fail(Rule::event_lost, "in the fault-free phase");
    }
  }

  // Queries spread only by gossip, without repair, so some nodes may miss one. But every node that
  // receives the query must get its reply through to the sender.
  void check_query() {
    const LatencyModel& latency = world_.options().latency;
    const Duration one_way = latency.floor_max + latency.jitter_max;
    const std::string name = "quiet-query";
    const NodeId sender = pick_node();
    const auto relays = static_cast<std::uint8_t>(random_.below(3));
    if (!queries_.send_query(sender, {.name = name,
                                      .payload = std::string(100, 'q'),
                                      .nodes = {},
                                      .tagged = {},
                                      .timeout = {},
                                      .want_acks = true,
                                      .relay_factor = relays})) {
      return fail(Rule::over_bound, "command ring full: query");
    }
    world_.report().add(Count::queries_started);
    QueryChecker& queries = world_.checkers().queries();
    if (!world_.run_until(world_.now() + delivery(swim(), members()),
                          [&] { return queries.is_over(name); })) {
      fail(Rule::query_end, "query in the fault-free phase never ended");
    }
    world_.report().add(Count::clean_query_targets, nodes());
    world_.report().add(Count::clean_query_receivers, queries.received_by(name));
    if (queries.received_by(name) < 2) fail(Rule::query_lost, "only the sender received the query");
    queries.expect_replies(world_.now(), name, one_way);
  }

  std::vector<NodeId> hosted_members_of(NodeId node) {
    std::vector<NodeId> hosted_members;
    for (std::size_t i = 0; i < world_.hosted_members().count(); ++i) {
      const NodeId hosted_member = world_.hosted_members().member(i);
      if (world_.host_of(hosted_member) == node) hosted_members.push_back(hosted_member);
    }
    return hosted_members;
  }

  void check_leave() {
    const NodeId node = pick_node();
    // Hosted members leave together with their node.
    const std::vector<NodeId> hosted_members = hosted_members_of(node);
    if (!world_.leave(node)) return fail(Rule::over_bound, "command ring full: leave");
    const Duration leave_time =
        2 * world_.options().serf.broadcast_timeout + world_.options().serf.leave_propagate_delay;
    const Duration bound = leave_time + delivery(swim(), members());
    // A node that missed the intent learns of the leave by push/pull. If its peers have already
    // reaped the member, the node keeps it as failed, as Serf does.
    const bool reaped_early = world_.options().serf.tombstone_timeout < bound;
    const auto seen = [&] {
      if (!std::ranges::all_of(hosted_members, [&](NodeId hosted_member) {
            return all_gone(world_, hosted_member);
          })) {
        return false;
      }
      return reaped_early ? all_gone(world_, node) : all_show(world_, node, MemberStatus::left);
    };
    // The process exits after its leave, as the agent does. If it kept acking probes, a node that
    // has missed the leave could add it again at peers that have reaped it, as in memberlist.
    static_cast<void>(wait(leave_time, seen));
    world_.stop(node, false);
    if (!wait(bound - leave_time, seen)) {
      fail(Rule::not_converged, name_of(node) + " left, but not all nodes report it");
    }
    left_ = node;
  }

  void check_crash() {
    NodeId node = pick_node();
    if (node == left_) node = node_id((index_of(node) + 1) % nodes());
    world_.report().add(Count::crashes);
    std::vector<NodeId> gone = hosted_members_of(node);
    gone.push_back(node);
    world_.stop(node, random_.chance(0.5));
    const auto all_report_failed = [&] {
      return std::ranges::all_of(
          gone, [&](NodeId each) { return all_show(world_, each, MemberStatus::failed); });
    };
    if (!wait(detection(swim(), members()), all_report_failed)) {
      fail(Rule::not_converged, name_of(node) + " crashed, but not all nodes report it");
    }
    if (const std::optional<std::string> text = disagreement(world_)) {
      fail(Rule::not_converged, "after a crash in the fault-free phase: " + *text);
    }
  }

  void check_commands_complete() {
    const std::uint64_t last = world_.last_request_id();
    world_.run_until(world_.now() + 2 * swim().stream_timeout + seconds(10));
    for (const NodeId node : world_.all_nodes()) {
      if (!world_.running(node)) continue;
      if (world_.checkers().queries().unfinished(world_.now(), node, seconds(10)) > 0) {
        fail(Rule::query_end, name_of(node) + " has an unfinished query");
      }
      const std::size_t missing = world_.checkers().api().incomplete(node, last);
      if (missing == 0) continue;
      fail(Rule::completion_missing, name_of(node) + ": " + std::to_string(missing));
    }
  }

  RunResult finish() { return result_of(world_, std::move(result_)); }

  Random random_;
  RunOptions options_;
  RunResult result_;
  World world_;
  QueryWorkload queries_;
  std::optional<OrderWorkload> order_;
  std::optional<KvWorkload> kv_;
  std::optional<BroadcastWorkload> broadcast_;
  std::optional<Chaos> chaos_;
  bool faultless_ = false;
  std::optional<NodeId> late_joiner_;
  NodeId left_{};
};

}  // namespace

RunResult result_of(World& world, RunResult result) {
  result.seed = world.options().seed;
  result.violations = world.violations().count();
  result.kept = world.violations().kept();
  result.report = world.report();
  result.hash = world.trace().hash();
  result.began = world.start_of_time();
  result.lasted = world.now() - result.began;
  return result;
}

WorldOptions sample_world(std::uint64_t seed, const RunOptions& options) {
  Random random = Random(seed).fork("world");
  WorldOptions world;
  world.seed = seed;
  world.nodes = random.between(3, 16);
  world.swim = SwimOptions::of(pick_profile(random));
  world.latency = pick_latency(random);
  world.encrypted = random.chance(0.4);
  world.compress = random.chance(0.7);
  world.label = random.chance(0.3) ? "cluster-a" : "";
  // A run's cost grows with the square of its size, so large clusters are rare, and the smaller of
  // them are the more frequent.
  Random large = Random(seed).fork("large cluster");
  if (large.chance(0.05) || options.large) {
    const std::uint64_t most = large.between(32, 64);
    world.nodes = large.between(17, most);
  }
  if (options.nodes) world.nodes = *options.nodes;
  world.shards = options.shards.value_or(1);
  world.hosted_members = random.chance(0.5) ? random.between(1, 3) : 0;
  world.event_ring_bytes = random.chance(0.5) ? 1u << 16 : 1u << 20;
  world.largest_meta = random.chance(0.2);
  Random kinds = Random(seed).fork("kinds");
  if (kinds.chance(0.4)) world.serf_share = kinds.unit();
  // Only among starling peers, which accept joins by datagram.
  if (world.serf_share == 0 && Random(seed).fork("streamless kinds").chance(0.2))
    world.streamless = 0.5;
  world.data_directories = Random(seed).fork("snapshots").chance(0.5);
  // Set a detection time in a third of the runs.
  Random times = Random(seed).fork("detect");
  if (times.chance(0.33)) {
    world.swim.detect_others.within = times.chance(0.5) ? milliseconds(1'000) : milliseconds(3'000);
  }
  // In half of the runs, a short tombstone timeout exercises Serf's reaper.
  if (random.chance(0.5)) world.serf.tombstone_timeout = seconds(30);
  if (has_broadcast(seed, options)) sample_broadcast_options(options, world);
  if (options.everything) enable_everything(world);
  return world;
}

RunResult run_seed(std::uint64_t seed, const RunOptions& options, TraceSink sink) {
  return Run(seed, options, std::move(sink)).go();
}

}  // namespace starling::sim
