#include "sim/scenarios/matrix/cluster.h"

#include <algorithm>
#include <charconv>
#include <iomanip>
#include <limits>
#include <sstream>

namespace starling::sim::matrix {

namespace {

using std::chrono::microseconds;
using std::chrono::seconds;

constexpr Duration warm_up_max = std::chrono::minutes(10);
// Longer than the longest suspicion in a cluster of size_max nodes, with its dissemination.
constexpr Duration failure_wait_max = seconds(300);

double in_seconds(Duration time) {
  return std::chrono::duration<double>(time).count();
}

WorldOptions matrix_world(const Options& options, const Setup& setup, std::size_t hosted_members) {
  WorldOptions world;
  world.seed = setup.seed;
  world.nodes = setup.size;
  world.shards = setup.shards;
  world.hosted_members = hosted_members;
  world.serf_share = options.serf_share;
  if (setup.mode == Mode::detect) world.detect_tag = std::to_string(options.within.count()) + "ns";
  world.swim.confirm_suspicions = setup.mode != Mode::swim;
  world.latency.sampler = [](NodeId, NodeId, Random& random) {
    return random.between(Duration(microseconds(200)), Duration(microseconds(500)));
  };
  world.checked = world.compress = false;
  world.short_polls = 0;
  world.contacts = 1;
  world.stats_interval = Duration::zero();
  world.event_ring_bytes = (256u << 10) / std::min(setup.shards, 4u);
  world.adjust_engine = [world, trace = options.trace](NodeId node, EngineOptions& engine) {
    engine.traces = trace ? ~(trace_bit(TraceKind::probe) | trace_bit(TraceKind::probe_acked)) : 0;
    // These two limits affect detection, so they have their production values.
    engine.capacity.streams_max = CapacityOptions{}.streams_max;
    engine.capacity.relays_max = CapacityOptions{}.relays_max;
    engine.capacity.shard_queue_bytes = 64u << 10;
    if (is_serf_peer(world, node)) engine.swim.confirm_suspicions = false;
  };
  return world;
}

}  // namespace

Cluster::Cluster(const Options& options, const Setup& setup, std::size_t hosted_members)
    : options_(options),
      random_(Random(setup.seed).fork("matrix")),
      world_(matrix_world(options, setup, hosted_members)),
      traffic_(setup.size),
      nodes_(world_.all_nodes()),
      ranks_(setup.size + hosted_members),
      views_(setup.size * ranks_.size()) {
  random_.shuffle(std::span(nodes_));
  for (Rank rank = 0; rank < size(); ++rank) ranks_[index_of(nodes_[rank])] = rank;
  SimHostedMembers& hosted = world_.hosted_members();
  for (std::size_t i = 0; i < hosted_members; ++i) hosted.move(hosted.member(i), nodes_[0]);
  world_.set_event_hook([this](Instant, NodeId reporter, const Event& event) {
    if (const auto* member = event.as<events::Member>()) on_member(reporter, *member);
    if (const auto* trace = event.as<events::Trace>()) print_trace(reporter, *trace);
  });
}

bool Cluster::warm_up() {
  world_.start(NodeId{0});  // the contact
  for (const NodeId node : nodes_) {
    const Duration later = random_.between(Duration::zero(), Duration(seconds(1)));
    world_.at_instant(now() + later, [this, node] { world_.start(node); });
  }
  const auto converged = [this] { return alive_views_ == views_.size(); };
  if (!world_.run_until(now() + warm_up_max, converged)) return false;
  // The random part varies the phase of the timers at the start of the scenario.
  run(random_.between(Duration(seconds(10)), Duration(seconds(11))));
  for (View& view : views_) view.false_failures = 0;
  began_ = now();
  // The traffic goals are per member, so they do not apply to the node that hosts many.
  const auto count = [this](NodeId node, Direction direction, Bytes bytes) {
    if (ranks_.size() == size() || node != nodes_[0]) traffic_.add(now(), node, direction, bytes);
  };
  world_.set_packet_hook(
      [count](NodeId from, const Endpoint&, Bytes bytes) { count(from, Direction::sent, bytes); });
  world_.set_delivery_hook(
      [count](NodeId to, Bytes bytes) { count(to, Direction::received, bytes); });
  return converged();
}

Rank Cluster::observed_by(Rank rank) {
  const std::optional<NodeId> peer = world_.streams().kept_peer(nodes_[rank]);
  return peer ? ranks_[index_of(*peer)] : (rank + 1) % size();
}

void Cluster::filter(std::function<LinkAction(Rank, Rank, LinkProtocol)> action) {
  LinkRule rule;
  rule.action = [this, action](NodeId from, NodeId to, LinkProtocol protocol) {
    return action(ranks_[index_of(from)], ranks_[index_of(to)], protocol);
  };
  world_.links().add_rule(0, std::move(rule));
}

void Cluster::delay(std::function<Duration(Rank, Rank)> one_way) {
  LinkRule rule;
  rule.delay = [this, one_way](NodeId from, NodeId to) {
    return one_way(ranks_[index_of(from)], ranks_[index_of(to)]);
  };
  world_.links().add_rule(0, std::move(rule));
}

void Cluster::set_paths(std::function<bool(Rank, Rank)> has_path) {
  has_path_ = std::move(has_path);
}

void Cluster::pause(Rank rank, Duration length) {
  world_.pause(nodes_[rank]);
  run(length);
  world_.resume(nodes_[rank]);
}

void Cluster::stop(Ranks victims, bool power_loss) {
  for (Rank rank = victims.first; rank < victims.end; ++rank) world_.stop(nodes_[rank], power_loss);
  victims_ += victims.end - victims.first;
  await_failure(victims, failure_wait_max);
}

bool Cluster::is_awaited(std::size_t reporter, std::size_t member) const {
  return awaited_.contains(ranks_[member]) && !awaited_.contains(ranks_[reporter]) &&
         runs(reporter);
}

void Cluster::await_failure(Ranks victims, Duration limit) {
  awaited_ = victims;
  awaited_views_ = 0;
  for (std::size_t i = 0; i < views_.size(); ++i) {
    awaited_views_ += views_[i].alive && is_awaited(i / ranks_.size(), i % ranks_.size());
  }
  const Instant from = now();
  const bool known = world_.run_until(from + limit, [this] { return awaited_views_ == 0; });
  known_s_ = known ? in_seconds(now() - from) : std::numeric_limits<double>::infinity();
  awaited_ = {0, 0};
}

void Cluster::on_member(NodeId reporter, const events::Member& event) {
  std::size_t member = ranks_.size();
  std::from_chars(event.name.data() + 1, event.name.data() + event.name.size(), member);
  CHECK(member < ranks_.size());
  View& view = views_[index_of(reporter) * ranks_.size() + member];
  const bool alive = event.status == MemberStatus::alive;
  if (alive != view.alive) {
    view.alive = alive;
    alive ? ++alive_views_ : --alive_views_;
    if (is_awaited(index_of(reporter), member)) alive ? ++awaited_views_ : --awaited_views_;
  }
  if (event.change != MemberEventKind::failed || !runs(member)) return;
  view.false_failures += !has_path_ || has_path_(ranks_[index_of(reporter)], ranks_[member]);
}

void Cluster::print_trace(NodeId reporter, const events::Trace& trace) const {
  if (began_ == Instant{} || !options_.on_trace) return;
  std::ostringstream line;
  line << std::fixed << std::setprecision(3) << in_seconds(now() - began_) << ' '
       << name_of(reporter) << " rank=" << ranks_[index_of(reporter)] << ' ' << to_text(trace.kind)
       << ' ' << trace.name << " from=" << trace.from << " number=" << trace.number << ' '
       << trace.text;
  options_.on_trace(line.view());
}

Measures Cluster::measures() const {
  const double elapsed_s = in_seconds(now() - began_);
  const double node_seconds = static_cast<double>(size()) * elapsed_s;
  Measures measures{
      .member_hours = static_cast<double>(ranks_.size()) * elapsed_s / 3600,
      .victims = victims_,
      .known_s = known_s_,
      .peak = traffic_.peak(),
      .probe_peak = traffic_.probe_peak(),
      .mean_per_s = node_seconds > 0 ? static_cast<double>(traffic_.sent()) / node_seconds : 0};
  // The node that reported a member's failure most often has seen the most episodes.
  std::vector<std::uint32_t> episodes(ranks_.size());
  for (std::size_t i = 0; i < views_.size(); ++i) {
    std::uint32_t& most = episodes[i % ranks_.size()];
    most = std::max(most, views_[i].false_failures);
  }
  for (const std::uint32_t count : episodes) measures.false_failures += count;
  return measures;
}

}  // namespace starling::sim::matrix
