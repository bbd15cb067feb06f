#include "sim/scenarios/replay.h"

#include "core/state/cluster_clock.h"
#include "sim/world/node_host.h"
#include "sim/world/world.h"
#include "wire/aead.h"
#include "wire/extension.h"

namespace starling::sim {

namespace {

using namespace std::chrono_literals;

// The last three nodes are a member that departs, a member that joins afterwards, and the attacker,
// which runs no engine.
class ReplayRun {
 public:
  ReplayRun(std::uint64_t seed, bool freshness)
      : random_(Random(seed).fork("replay")),
        window_(std::chrono::seconds(random_.between(2, 4))),
        clock_errors_(random_.between(5, 8)),
        world_(world_options(seed, freshness)) {
    world_.set_event_hook([this](Instant, NodeId node, const Event& event) { check(node, event); });
    world_.set_packet_hook([this](NodeId from, const Endpoint&, Bytes bytes) {
      if (world_.running(from)) last_used_[lead_of_time(time_at(from))] = world_.now();
      if (phase_ == Phase::record && (from == departed_ || random_.chance(0.1)))
        datagrams_.push_back({from, {bytes.begin(), bytes.end()}, time_at(from)});
    });
    world_.set_stream_hook([this](NodeId from, std::span<const StreamOp> ops) {
      for (const StreamOp& op : ops) {
        if (phase_ == Phase::record && op.kind == StreamOp::Kind::write &&
            (!is_accepted(op.stream) || world_.options().label.empty()))  // responses have no label
          streams_.push_back({from, {op.bytes.begin(), op.bytes.end()}, time_at(from)});
      }
    });
  }

  ReplayResult run() {
    record();
    phase_ = Phase::wait;
    start(newcomer_);
    wait(window_ + 5s);
    const std::uint64_t stale_before = stale_envelopes();
    phase_ = Phase::attack;
    attack();
    expect(stale_envelopes() - stale_before == result_.datagrams + result_.streams - time_messages_,
           "the number of stale envelopes differs from the number of replays");
    return result_;
  }

 private:
  enum class Phase : std::uint8_t { record, wait, attack };
  struct Recording {
    NodeId from;
    std::vector<std::byte> bytes;
    std::chrono::microseconds time;
  };

  WorldOptions world_options(std::uint64_t seed, bool freshness) {
    WorldOptions options;
    options.seed = seed;
    options.nodes = clock_errors_.size();
    options.contacts = 1;
    options.encrypted = true;
    options.checked = false;
    options.compress = random_.chance(0.5);
    if (random_.chance(0.3)) options.label = "replay";
    options.shards = random_.chance(0.2) ? 2 : 1;
    options.detect_tag = "1s";
    options.stats_interval = Duration::zero();
    options.swim.gossip_to_the_dead_time = 3s;
    options.serf.reconnect_interval = options.serf.reap_interval = 1s;
    options.serf.reconnect_timeout = options.serf.tombstone_timeout = 4s;
    options.adjust_engine = [this, freshness](NodeId node, EngineOptions& engine) {
      engine.replay_window = window_;
      engine.swim.streams = node == NodeId{0} || random_.chance(0.8);
      engine.serf_envelope = random_.chance(0.7) || !freshness;
      engine.environment.context = &clock_errors_[index_of(node)];
      if (!freshness) engine.environment = {};
    };
    return options;
  }

  // These are replayed too, but a nonce protects them instead of their time.
  bool is_time_message(Bytes datagram) const {
    const std::string& label = world_.options().label;
    std::vector<std::byte> plain(datagram.size());
    const auto opened = Cipher(world_.keyring())
                            .open(datagram.subspan(label_overhead(label)), as_bytes(label), plain);
    return opened && is_extension<TimeMessage>(*opened);
  }

  std::chrono::microseconds time_at(NodeId node) {
    const std::uint64_t wall_us = simulated_wall_us(&clock_errors_[index_of(node)], world_.now());
    return std::chrono::microseconds(
        world_.host(node)->member().engine().cluster_time(world_.now(), wall_us).us);
  }
  std::chrono::seconds lead_of_time(std::chrono::microseconds time) const {
    return std::chrono::round<std::chrono::seconds>(time - world_.now().time_since_epoch());
  }
  // A recording is valid in a time that the cluster repeats; see docs/concepts/time.md.
  bool is_valid_again(const Recording& recording) {
    const bool valid = std::ranges::any_of(last_used_, [&](const auto& lead) {
      return world_.now() <= lead.second + ClusterClock::foreign_lease &&
             std::chrono::abs(lead.first - lead_of_time(recording.time)) <= window_ + 3s;
    });
    return valid && warned_ && had_wrong_clock_;
  }

  NodeId from_end(std::size_t count) const { return node_id(clock_errors_.size() - count); }
  NodeId random_member() {
    const NodeId node = node_id(random_.below(index_of(departed_) + 1));
    return node == departed_ ? newcomer_ : node;
  }
  void wait(Duration time) { world_.run_until(world_.now() + time); }
  void expect(bool condition, const char* violation) {
    if (!condition) result_.violations.insert(violation);
  }

  // The clock is correct, in 1970, or wrong by up to a day.
  void set_clock(NodeId node) {
    const Duration error = random_.across(1s, 24h);
    const std::array<Duration, 8> errors{-simulated_epoch, error, -error};
    clock_errors_[index_of(node)] = errors[random_.below(errors.size())];
    had_wrong_clock_ |= clock_errors_[index_of(node)] != 0s;
  }
  void start(NodeId node) {
    set_clock(node);
    world_.start(node);
    if (node == NodeId{0}) return;
    expect(world_.run_until(world_.now() + 5s, [&] { return world_.joined(node); }),
           "a member could not join");
  }

  void record() {
    for (const NodeId node : world_.all_nodes()) {
      if (node <= departed_) start(node);
    }
    wait(2s);
    set_clock(random_member());
    wait(2s);
    commands::UserEvent event;
    event.name = "deploy";
    commands::Query query;
    query.name = "restart";
    query.timeout = 1s;
    CHECK(world_.command(departed_, event) && world_.command(departed_, query));
    wait(1s);
    departing_ = true;
    if (random_.chance(0.5)) {
      CHECK(world_.command(departed_, commands::Leave{}));
      wait(2s);
    }
    world_.stop(departed_, false);
    wait(1s);
    // The attacker listens at the recycled address, and so receives the states of reconnects.
    world_.streams().set_running(world_.now(), departed_, true);
    wait(3s);
    world_.streams().set_running(world_.now(), departed_, false);
    world_.run_until(world_.now() + 60s, [&] { return listing_departed_.empty(); });
  }

  void attack() {
    if (random_.chance(0.5)) random_.shuffle(std::span(datagrams_));
    for (const Recording& datagram : datagrams_) {
      if (is_valid_again(datagram)) continue;
      const NodeId source = random_.chance(0.5) ? datagram.from : attacker_;
      const NodeId target = random_member();
      world_.network().send_immediately(world_.now(), source, target, datagram.bytes);
      time_messages_ += is_time_message(datagram.bytes);
      if (++result_.datagrams % 8 == 0) wait(1ms);
    }
    for (const Recording& stream : streams_) {
      if (is_valid_again(stream)) continue;
      const NodeId target = random_member();
      StreamOp op{.kind = StreamOp::Kind::connect,
                  .stream = StreamId{static_cast<std::uint32_t>(++result_.streams)},
                  .to = world_.links().endpoint(target),
                  .bytes = stream.bytes};
      world_.streams().submit(world_.now(), attacker_, std::span(&op, 1));
      wait(50ms);
      op.kind = StreamOp::Kind::write;
      world_.streams().submit(world_.now(), attacker_, std::span(&op, 1));
    }
    wait(1s);
  }

  // Returns the sum over all running nodes.
  std::uint64_t stale_envelopes() {
    stale_ = 0;
    for (const NodeId node : world_.all_nodes()) world_.command(node, commands::Stats{});
    wait(50ms);
    return stale_;
  }

  void check(NodeId node, const Event& event) {
    const bool attacked = phase_ == Phase::attack;
    if (const auto* stats = event.as<events::Stats>()) {
      stale_ += stats->stats.counters.stale_envelopes;
      expect(stats->stats.counters.serf_envelopes_out == 0, "a member sent Serf's envelope");
    } else if (const auto* member = event.as<events::Member>()) {
      // As in Serf, a peer that misses the leave intent reports a leave as a failure.
      const bool departed = member->name == name_of(departed_) && departing_;
      expect(departed || member->change != MemberEventKind::failed, "a running member failed");
      if (member->name != name_of(departed_)) return;
      if (member->change == MemberEventKind::reap) listing_departed_.erase(node);
      if (member->change != MemberEventKind::join || node == departed_) return;
      listing_departed_.insert(node);
      expect(!attacked, "a departed member returned");
    } else if (const auto* trace = event.as<events::Trace>()) {
      warned_ |= trace->kind == TraceKind::clock_set_back;
      expect(trace->kind != TraceKind::push_pull_served ||
                 trace->endpoint.address != world_.links().endpoint(attacker_).address,
             "a member sent its state to the attacker");
    } else if (attacked) {
      expect(event.as<events::Query>() == nullptr, "a query was delivered");
      expect(event.as<events::User>() == nullptr, "an event was delivered");
    }
  }

  Random random_;
  Duration window_;
  std::vector<Duration> clock_errors_;  // by node
  const NodeId departed_ = from_end(3), newcomer_ = from_end(2), attacker_ = from_end(1);
  Phase phase_ = Phase::record;
  bool departing_ = false, had_wrong_clock_ = false, warned_ = false;
  std::vector<Recording> datagrams_, streams_;
  std::set<NodeId> listing_departed_;
  std::map<std::chrono::seconds, Instant> last_used_;  // each cluster time, by its lead
  std::uint64_t stale_ = 0, time_messages_ = 0;
  ReplayResult result_;
  World world_;
};

}  // namespace

ReplayResult run_replay(std::uint64_t seed, bool freshness) {
  return ReplayRun(seed, freshness).run();
}

}  // namespace starling::sim
