#include "sim/world/world.h"

#include <algorithm>

#include "core/base/rng.h"
#include "sim/world/forger.h"

namespace starling::sim {

namespace {

constexpr std::uint32_t polls_max = 1000;  // per instant; more means that a shard never idles

// Starts the clock well above zero, so that no code can mistake the start for "never".
Instant start_time_of(std::uint64_t seed) {
  return Instant{std::chrono::hours(1) + std::chrono::milliseconds(seed % 1000)};
}

}  // namespace

World::World(const WorldOptions& options, TraceSink sink)
    : options_(options),
      start_(start_time_of(options.seed)),
      now_(start_),
      polling_(Random(options.seed).fork("polling")),
      joining_(Random(options.seed).fork("joining")),
      links_(options.nodes, options.latency, Random(options.seed).fork("floors").next()),
      network_(links_, Random(options.seed).fork("network"), options.encrypted, report_),
      streams_(links_, Random(options.seed).fork("streams"), report_),
      keys_(*this, options.nodes, Random(options.seed).fork("key"), options.encrypted),
      hosted_members_(*this, options.nodes, options.hosted_members),
      records_(options.nodes),
      trace_(start_, std::move(sink), engine_options(NodeId{0})),
      buffers_(engine_options(NodeId{0}).tx_buffer_bytes()),
      due_(options.nodes) {
  CHECK(options.nodes >= 1 && options.nodes + options.hosted_members <= nodes_max);
  if (options.checked) {
    CHECK(options.nodes + options.hosted_members <= checked_nodes_max);
    checkers_.emplace(engine_options(NodeId{0}), options.nodes + options.hosted_members, report_);
  }
  for (const NodeId node : all_nodes()) {
    machines_.push_back(std::make_unique<Machine>(
        node, buffers_, static_cast<MachineOutput&>(*this), options.short_polls));
  }
}

std::vector<NodeId> World::all_nodes() const {
  std::vector<NodeId> all;
  for (std::size_t i = 0; i < options_.nodes; ++i) {
    all.push_back(node_id(i));
  }
  return all;
}

std::vector<NodeId> World::all_members() const {
  std::vector<NodeId> all = all_nodes();
  for (std::size_t i = 0; i < hosted_members_.count(); ++i)
    all.push_back(hosted_members_.member(i));
  return all;
}

EngineOptions World::engine_options(NodeId node) const {
  EngineOptions options;
  options.name = name_of(node);
  options.advertise = links_.endpoint(node);
  options.meta = meta_of(node);
  options.seed =
      Random(options_.seed).fork("engine", index_of(node) * 65536 + generation(node)).next();
  Rng(options.seed).fill(options.entropy);
  options.keyring = keys_.keyring();
  if (options_.remember_incarnations) {
    options.earlier_incarnation = Incarnation{records_[index_of(node)].incarnation};
  }
  options.label = options_.label;
  options.compress = options_.compress;
  options.shards = options_.shards;
  options.swim = options_.swim;
  options.serf = options_.serf;
  if (is_serf_peer(options_, node)) options.swim.digests = false;
  if (!is_serf_peer(options_, node)) options.environment.wall_us = simulated_wall_us;
  options.swim.streams = !is_streamless(options_, node);
  options.capacity = small_capacity(options_);
  options.envelope_limits = PollBuffers::envelope_limits;
  if (options_.adjust_engine) options_.adjust_engine(node, options);
  return options;
}

std::string World::meta_of(NodeId node) const {
  const NodeRecord& of = records_[index_of(node)];
  return node_meta(options_, std::to_string(of.number) + "." + std::to_string(of.meta_version),
                   zone_of(options_, node), of.tags);
}

void World::start(NodeId node) {
  if (running(node)) return;
  links_.set_powered_off(node, false);
  NodeRecord& of = records_[index_of(node)];
  of = {.number = of.number + 1, .incarnation = of.incarnation};
  if (of.number > 1) report_.add(Count::restarts);
  if (checkers_) checkers_->on_start(node, meta_of(node));
  trace_.note(now_, "start " + name_of(node) + " life " + std::to_string(of.number));
  touch(node).start(engine_options(node), now_);
  streams_.set_running(now_, node, true);
  keys_.on_start(node);
  hosted_members_.on_start(node);

  const std::uint32_t number = of.number;
  const Duration first = joining_.between(Duration::zero(), std::chrono::milliseconds(200));
  at_instant(now_ + first, [this, node, number] { try_join(node, number); });
  at_instant(now_ + options_.partition_check_interval,
             [this, node, number] { check_partition(node, number); });
  if (options_.stats_interval > Duration::zero()) {
    at_instant(now_ + options_.stats_interval,
               [this, node, number] { request_stats(node, number); });
  }
}

Engine& World::start_application(NodeId node, const EngineOptions& options,
                                 std::function<void()> application) {
  CHECK(!checkers_);
  links_.set_powered_off(node, false);
  ++records_[index_of(node)].number;
  touch(node).start(options, now_);
  streams_.set_running(now_, node, true);
  return touch(node).attach(std::move(application));
}

void World::stop(NodeId node, bool dark) {
  if (!running(node)) return;
  trace_.note(now_, (dark ? "power loss " : "crash ") + name_of(node));
  links_.set_powered_off(node, dark);
  streams_.set_running(now_, node, false);
  touch(node).stop();
  hosted_members_.on_stop(node);
}

void World::move(NodeId node) {
  if (running(node)) return;
  links_.move(node);
  checkers().serf().on_address(node, links_.endpoint(node));
  checkers().on_claim(node);  // updates with its previous address may still circulate
  trace_.note(now_, name_of(node) + " moves");
  report_.add(Count::moves);
}

void World::set_application_slow(NodeId node, bool slow) {
  if (!running(node) || machines_[index_of(node)]->application_slow() == slow) return;
  trace_.note(now_, "application of " + name_of(node) + (slow ? " is slow" : " has recovered"));
  touch(node).set_application_slow(slow);
  if (!slow) return;
  checkers().on_slow_application(node);
  report_.add(Count::slow_applications);
}

void World::pause_logs(NodeId node, bool paused) {
  if (!running(node)) return;
  trace_.note(now_, name_of(node) + (paused ? " pauses" : " resumes") + " its log events");
  touch(node).pause_logs(paused);
}

void World::on_keys() {
  trace_.note(now_, "keys change");
  trace_.learn(engine_options(NodeId{0}));
}

void World::forge(NodeId from, NodeId to, Bytes bytes) {
  const Endpoint endpoint = links_.endpoint(to);
  trace_.sent(now_, from, endpoint, bytes, network_.send(now_, from, endpoint, bytes));
}

void World::claim(NodeId node, NodeId to, NodeId subject) {
  // The protocol accepts any address for an unknown member, so send the forgery only if the
  // receiver will know the member as alive when it reads the message. This requires that the
  // checker's copy of its table is current and that it reads the message at once.
  const Machine& reader = *machines_[index_of(to)];
  if (!reader.running() || reader.paused() || reader.stalled() || reader.application_slow()) return;
  if (checkers().serf().row(to, subject).status != MemberStatus::alive) return;
  trace_.note(now_, name_of(node) + " claims to " + name_of(to) + " that " + name_of(subject) +
                        " has another address");
  checkers().on_claim(subject);
  Forger forger(engine_options(node));
  const Bytes claim = forger.claim(name_of(subject), {IpAddress::v4(10, 250, 0, 1), 7946});
  trace_.sent(now_, node, links_.endpoint(to), claim,
              network_.send_immediately(now_, node, to, claim));
  report_.add(Count::name_conflicts);
}

void World::send_invalid_message(NodeId node, NodeId to, std::uint64_t choice) {
  trace_.note(now_, name_of(node) + " sends " + name_of(to) + " invalid message " +
                        std::to_string(choice % Forger::invalid_kinds));
  forge(node, to, Forger(engine_options(node)).invalid_message(choice));
  report_.add(Count::invalid_messages);
}

void World::pause(NodeId node) {
  if (!touch(node).pause()) return;
  trace_.note(now_, "pause " + name_of(node));
  streams_.set_paused(now_, node, true);
}

void World::resume(NodeId node) {
  if (!touch(node).resume()) return;
  trace_.note(now_, "resume " + name_of(node));
  if (checkers_) checkers_->swim().on_late(now_, node);
  records_[index_of(node)].resumed = now_;
  streams_.set_paused(now_, node, stalled(node));
}

void World::stall(NodeId node) {
  if (!running(node)) return;
  touch(node).stall();
  streams_.set_paused(now_, node, true);
}

void World::unstall(NodeId node) {
  if (!stalled(node)) return;
  touch(node).unstall();
  streams_.set_paused(now_, node, stalled(node) || paused(node));
}

bool World::command(NodeId node, const commands::Any& what) {
  const Command command{++request_ids_, what};
  if (!touch(node).send(command)) return false;
  if (checkers_) checkers_->api().on_command(node, command.request_id);
  if (command_hook_) command_hook_(node, command);
  return true;
}

bool World::leave(NodeId node) {
  if (!command(node, commands::Leave{})) return false;
  trace_.note(now_, "leave " + name_of(node));
  checkers().on_leave(node);
  for (std::size_t i = 0; i < hosted_members_.count(); ++i) {
    if (hosted_members_.home_of(hosted_members_.member(i)) == node)
      checkers().on_leave(hosted_members_.member(i));
  }
  records_[index_of(node)].leaving = true;
  report_.add(Count::leaves);
  return true;
}

bool World::force_leave(NodeId node, NodeId other) {
  const std::string name = name_of(other);
  if (!command(node, commands::ForceLeave{.name = name})) return false;
  trace_.note(now_, "force leave " + name_of(node) + ">" + name);
  report_.add(Count::forced_leaves);
  return true;
}

bool World::set_meta(NodeId node) {
  if (!running(node)) return false;
  ++records_[index_of(node)].meta_version;
  const std::string meta = meta_of(node);
  if (!command(node, commands::SetMeta{.name = {}, .meta = as_bytes(meta)})) return false;
  trace_.note(now_, "set meta " + name_of(node));
  checkers().serf().on_meta(node, meta);
  return true;
}

bool World::set_tags(NodeId node, const ExtraTags& tags) {
  records_[index_of(node)].tags = tags;
  return set_meta(node);
}

bool World::send_user_event(NodeId node, std::string_view name, std::string_view payload,
                            StopRule gossip, bool bypass_log) {
  if (!command(node, commands::UserEvent{.name = name,
                                         .payload = as_bytes(payload),
                                         .gossip = gossip,
                                         .bypass_log = bypass_log})) {
    return false;
  }
  trace_.note(now_,
              "user event " + name_of(node) + " " + std::string(name) + " " + to_text(gossip));
  checkers().serf().on_user_event_sent(name, payload);
  return true;
}

void World::try_join(NodeId node, std::uint32_t node_generation) {
  NodeRecord& of = records_[index_of(node)];
  if (!running(node) || of.number != node_generation || of.joined || of.leaving) return;
  // The first contact is random. Later attempts go round-robin.
  const std::size_t contacts = std::min(options_.contacts, options_.nodes);
  if (of.join_attempts == 0) of.join_attempts = joining_.below(contacts);
  NodeId contact = node_id(of.join_attempts++ % contacts);
  if (contact == node) contact = node_id(of.join_attempts++ % contacts);
  if (contact == node) return;  // there is no other contact
  if (command(node, commands::Join{.at = links_.endpoint(contact), .announce = true})) {
    of.join_request_id = request_ids_;
    of.join_contact = contact;
  } else {
    on_join_done(node, CommandResult::no_capacity);
  }
}

void World::on_join_done(NodeId node, CommandResult result) {
  NodeRecord& of = records_[index_of(node)];
  // A leaving contact still accepts the join, but its peers never learn of the new node. An
  // operator would then join through another contact.
  const bool contact_stays =
      running(of.join_contact) && !records_[index_of(of.join_contact)].leaving;
  of.joined = result == CommandResult::ok && contact_stays;
  if (of.joined) return;
  at_instant(now_ + options_.join_retry_delay,
             [this, node, node_generation = of.number] { try_join(node, node_generation); });
}

// Rejoins a node that has no live peers left, as an operator would. Peers that left will not
// return, so the node rejoins at once. Failed peers may now have addresses that the engine does not
// know, so the node rejoins after isolated_timeout.
void World::on_members_changed(NodeId node) {
  const NodeRecord& of = records_[index_of(node)];
  if (!of.joined || of.leaving || !isolated(node)) return;
  const bool some_failed = checkers().serf().rows(node, MemberStatus::failed) > 0;
  at_instant(now_ + (some_failed ? options_.isolated_timeout : options_.join_retry_delay),
             [this, node, node_generation = of.number] {
               NodeRecord& later = records_[index_of(node)];
               if (!running(node) || later.number != node_generation || !isolated(node)) return;
               later.joined = false;
               try_join(node, node_generation);
             });
}

bool World::isolated(NodeId node) const {
  const SerfChecker& serf = checkers().serf();
  return serf.rows(node, MemberStatus::alive) <= 1 + hosted_members_.at(node) &&
         serf.rows(node, MemberStatus::leaving) == 0;
}

// Detects a split cluster. Nodes that changed address may form their own cluster while the other
// nodes keep trying the old addresses. So each node periodically joins a contact at whose address
// it knows no live member, as agents do (node/member/join/join_loop.h).
void World::check_partition(NodeId node, std::uint32_t node_generation) {
  NodeRecord& of = records_[index_of(node)];
  if (!checkers_ || !running(node) || of.number != node_generation) return;
  at_instant(now_ + options_.partition_check_interval,
             [this, node, node_generation] { check_partition(node, node_generation); });
  if (!of.joined || of.leaving) return;
  const std::size_t contacts = std::min(options_.contacts, options_.nodes);
  for (std::size_t i = 0; i < contacts; ++i) {
    const NodeId contact = node_id(of.partition_checks++ % contacts);
    const Endpoint address = links_.endpoint(contact);
    if (contact == node || has_live_member_at(node, address)) continue;
    command(node, commands::Join{.at = address});
    return;
  }
}

bool World::has_live_member_at(NodeId node, const Endpoint& address) const {
  return std::ranges::any_of(all_members(), [&](NodeId member) {
    const MemberRow& row = checkers().serf().row(node, member);
    const bool is_live = row.status == MemberStatus::alive || row.status == MemberStatus::leaving;
    return is_live && row.endpoint == address;
  });
}

void World::request_stats(NodeId node, std::uint32_t node_generation) {
  if (!running(node) || records_[index_of(node)].number != node_generation) return;
  // Requests would pile up during a pause, and their results would crowd traces out of the ring.
  if (!paused(node)) command(node, commands::Stats{});
  at_instant(now_ + options_.stats_interval,
             [this, node, node_generation] { request_stats(node, node_generation); });
}

void World::on_packet(NodeId from, const Endpoint& to, Bytes bytes) {
  if (checkers_) checkers_->api().on_packet(now_, from, bytes.size());
  if (packet_hook_) packet_hook_(from, to, bytes);
  const SendResult result = network_.send(now_, from, to, bytes);
  if (checkers_) trace_.sent(now_, from, to, bytes, result);
}

void World::on_stream_ops(NodeId from, std::span<const StreamOp> ops) {
  if (stream_hook_) stream_hook_(from, ops);
  streams_.submit(now_, from, ops);
}

void World::on_event(NodeId from, const Event& event) {
  const std::size_t before = checkers_ ? checkers_->violations().count() : 0;
  if (checkers_) check_event(from, event);
  NodeRecord& record = records_[index_of(from)];
  if (const auto* done = event.as<events::Done>()) {
    if (done->request_id == record.join_request_id) on_join_done(from, done->result);
    keys_.on_done(from, done->request_id, done->result);
    hosted_members_.on_done(from, done->request_id, done->result);
  }
  if (event.as<events::Trace>() || event.as<events::Member>()) ++views_changed_;
  if (const auto* stats = event.as<events::Stats>()) {
    record.incarnation = std::max(record.incarnation, stats->stats.incarnation_max);
  }
  if (hook_) hook_(now_, from, event);
  for (const EventHook& listener : listeners_) listener(now_, from, event);
  if (!checkers_) return;
  const std::vector<Violation>& kept = checkers_->violations().kept();
  for (std::size_t i = before; i < kept.size(); ++i) {
    trace_.note(now_, "VIOLATION " + std::string(to_text(kept[i].rule)) + " at " +
                          name_of(kept[i].observer) + ": " + kept[i].text);
  }
}

void World::check_event(NodeId from, const Event& event) {
  trace_.event(now_, from, event);
  checkers_->on_event(now_, from, event);
  if (event.as<events::Member>()) on_members_changed(from);
  // Compare with the event's time: a slow application may only now drain events from before the
  // pause.
  const auto* const trace = event.as<events::Trace>();
  if (trace != nullptr && trace->kind == TraceKind::suspect_timed_out &&
      records_[index_of(from)].resumed == event.at && machines_[index_of(from)]->unread() > 0) {
    checkers_->violations().add(Rule::dead_with_unread_input, now_, from, std::string(trace->name));
  }
}

void World::at_instant(Instant when, std::function<void()> action) {
  scheduled_.push_back({when, order_++, std::move(action)});
  std::push_heap(scheduled_.begin(), scheduled_.end(), later);
}

Machine& World::touch(NodeId node) {
  touched_.push_back(node);
  return *machines_[index_of(node)];
}

void World::update_due() {
  for (const NodeId node : touched_) due_.set(node, machines_[index_of(node)]->next_due());
  touched_.clear();
}

Instant World::next_due() {
  update_due();
  Instant due = std::min(network_.next_due(), streams_.next_due());
  if (!scheduled_.empty()) due = std::min(due, scheduled_.front().at);
  return std::min(due, due_.earliest());
}

bool World::run_until(Instant end, const std::function<bool()>& done) {
  while (true) {
    if (done && done()) return true;
    const Instant due = next_due();
    if (due > end) break;
    now_ = std::max(now_, due);
    step();
  }
  now_ = std::max(now_, end);
  return false;
}

void World::step() {
  run_due_actions();
  deliver();
  poll_ready();
}

void World::run_due_actions() {
  while (!scheduled_.empty() && scheduled_.front().at <= now_) {
    std::pop_heap(scheduled_.begin(), scheduled_.end(), later);
    const std::function<void()> action = std::move(scheduled_.back().action);
    scheduled_.pop_back();
    action();
  }
}

void World::deliver() {
  while (std::optional<Datagram> datagram = network_.pop_due(now_)) {
    if (checkers_) trace_.delivered(*datagram);
    if (delivery_hook_ && running(datagram->to)) delivery_hook_(datagram->to, datagram->bytes);
    touch(datagram->to).put(std::move(*datagram), network_);
  }
  while (const std::optional<StreamDelivery> delivery = streams_.pop_due(now_)) {
    if (checkers_) trace_.stream(now_, delivery->node, delivery->event);
    touch(delivery->node).on_stream(now_, delivery->event);
  }
}

void World::poll_ready() {
  update_due();
  due_.collect(now_, ready_);
  polling_.shuffle(std::span(ready_));
  for (const NodeId node : ready_) {
    if (!running(node)) continue;  // the application of an earlier node has stopped it
    const std::uint32_t polls = touch(node).poll(now_, polling_, network_, polls_max);
    if (checkers_) checkers_->api().on_polls(now_, node, polls);
    // A shard that never idles would stop the clock forever.
    if (polls > polls_max) stop(node, false);
  }
}

}  // namespace starling::sim
