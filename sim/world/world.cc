#include "sim/world/world.h"

#include <algorithm>

#include "core/base/rng.h"
#include "sim/world/forger.h"
#include "sim/world/node_host.h"

namespace starling::sim {

namespace {

constexpr std::uint32_t polls_max = 1000;  // per instant; more means that a shard never idles
constexpr Duration leave_drain_max = std::chrono::milliseconds(250);

// Starts the clock well above zero, so that no code can mistake the start for "never".
Instant start_time_of(std::uint64_t seed) {
  return Instant{std::chrono::hours(1) + std::chrono::milliseconds(seed % 1000)};
}

Keyring first_keyring(const WorldOptions& options) {
  Keyring keyring;
  Random random = Random(options.seed).fork("key");
  if (options.encrypted) CHECK(keyring.add(random_key(random)).has_value());
  return keyring;
}

// Returns false for the results of a node's own commands, and for its internal queries.
bool concerns_world(const Event& event) {
  if (const auto* query = event.as<events::Query>())
    return !query->name.starts_with(member::internal_query_prefix);
  return std::visit(
      [](const auto& what) {
        if constexpr (requires { what.request_id; })
          return what.request_id / first_world_request == 1;
        return true;
      },
      event.what);
}

}  // namespace

Client::Client(World& world) : world_(world) {
  world_.clients_.push_back(this);
}

Client::~Client() {
  std::erase(world_.clients_, this);
}

World::World(const WorldOptions& options, TraceSink sink)
    : options_(options),
      start_(start_time_of(options.seed)),
      now_(start_),
      polling_(Random(options.seed).fork("polling")),
      power_(Random(options.seed).fork("power")),
      links_(options.nodes * (options.backbones ? 2 : 1), options.latency,
             Random(options.seed).fork("floors").next()),
      network_(links_, Random(options.seed).fork("network"), options.encrypted, report_),
      streams_(links_, network_, Random(options.seed).fork("streams"), report_),
      keyring_(first_keyring(options)),
      clock_errors_(options.nodes),
      hosted_members_(*this, options.nodes, options.hosted_members),
      records_(links_.nodes()),
      trace_(start_, std::move(sink), engine_options(NodeId{0})),
      buffers_(engine_options(NodeId{0}).tx_buffer_bytes()),
      due_(links_.nodes()),
      hosts_(links_.nodes()) {
  CHECK(options.nodes >= 1 && options.nodes + options.hosted_members <= nodes_max);
  if (options.checked) {
    CHECK(options.nodes + options.hosted_members <= checked_nodes_max);
    checkers_.emplace(engine_options(NodeId{0}), options.nodes + options.hosted_members, report_);
  }
  for (std::size_t port = 0; port < links_.nodes(); ++port) {
    machines_.push_back(std::make_unique<Machine>(
        node_id(port), buffers_, static_cast<MachineOutput&>(*this), options.short_polls));
  }
}

World::~World() {
  trace_.close();
  // The rules and the bottlenecks may refer to destroyed clients.
  links_.heal_all();
  network_.clear_bottlenecks();
  for (std::unique_ptr<NodeHost>& each : hosts_) each.reset();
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

std::vector<NodeId> World::running_nodes() const {
  std::vector<NodeId> nodes = all_nodes();
  std::erase_if(nodes, [this](NodeId node) { return host(node) == nullptr; });
  return nodes;
}

bool World::joined(NodeId node) const {
  return host(node) != nullptr && host(node)->member().join_monitor().has_table();
}

bool World::responsive(NodeId node) const {
  return host(node) != nullptr && !paused(node) && !machine(node).application_slow();
}

Instant World::responsive_until(NodeId node) const {
  const NodeRecord& of = records_[index_of(node)];
  const bool lasts = responsive(node) && now_ >= of.responsive_since + std::chrono::seconds(1);
  return lasts ? now_ : of.responsive_until;
}

// Call before each change of responsive().
void World::note_responsive(NodeId node) {
  records_[index_of(node)].responsive_until = responsive_until(node);
  records_[index_of(node)].responsive_since = now_;
}

std::optional<NodeId> World::pick_responsive(Random& random) const {
  std::vector<NodeId> nodes = all_nodes();
  std::erase_if(nodes, [this](NodeId node) { return !responsive(node); });
  return nodes.empty() ? std::nullopt : std::optional(nodes[random.below(nodes.size())]);
}

EngineOptions World::engine_options(NodeId node) const {
  EngineOptions options;
  options.name = name_of(node);
  options.advertise = links_.endpoint(node);
  options.meta = meta_of_tags(node_tags(options_, node, ""));
  options.seed = Random(options_.seed)
                     .fork("engine", index_of(node) * 65536 + records_[index_of(node)].engines)
                     .next();
  Rng(options.seed).fill(options.entropy);
  options.keyring = keyring_;
  options.label = options_.label;
  options.compress = options_.compress;
  options.shards = options_.shards;
  options.swim = options_.swim;
  options.serf = options_.serf;
  if (is_serf_peer(options_, node)) options.swim.digests = false;
  if (!is_serf_peer(options_, node)) options.environment.wall_us = simulated_wall_us;
  options.environment.context = &clock_error(node);
  options.swim.streams = !is_streamless(options_, node);
  options.capacity = small_capacity(options_);
  options.envelope_limits = PollBuffers::envelope_limits;
  if (options_.adjust_engine) options_.adjust_engine(node, options);
  return options;
}

void World::start(NodeId node) {
  if (running(node)) return;
  NodeSetup setup{.options = {.reconnect_timeout = options_.serf.reconnect_timeout,
                              .retry_interval = std::chrono::seconds(1),
                              .replay_on_join = true,
                              .broadcast_timeout = options_.serf.broadcast_timeout},
                  .disk = options_.data_directories ? &disk(node) : nullptr,
                  .kv = false,
                  .world_engine = true};
  for (std::size_t contact = 0; contact < std::min(options_.contacts, options_.nodes); ++contact)
    setup.options.retry_join.push_back(name_of(node_id(contact)));
  if (setup.options.retry_join == std::vector{name_of(node)}) setup.options.retry_join.clear();
  start(node, std::move(setup));
}

NodeHost& World::start(NodeId node, NodeSetup setup) {
  NodeRecord& of = records_[index_of(node)];
  of = {.number = of.number + 1, .engines = of.engines, .reverts_to = of.reverts_to};
  if (of.number > 1) report_.add(Count::restarts);
  trace_.note(now_, "start " + name_of(node) + " life " + std::to_string(of.number));
  setup.backbone = node_id(options_.nodes + index_of(node));
  for (Client* client : clients_) client->configure(node, setup);
  constexpr std::size_t sequencer_tag_bytes = 64;
  if (setup.ordering && setup.ordering->journal != nullptr)
    of.spare_tag_bytes = sequencer_tag_bytes;
  if (setup.world_engine)
    setup.options.tags = node_tags(options_, node, std::to_string(of.number), of.spare_tag_bytes);
  if (checkers_) checkers_->on_start(node, meta_of_tags(setup.options.tags));
  hosts_[index_of(node)] = std::make_unique<NodeHost>(*this, node, std::move(setup));
  wake(node);
  hosted_members_.on_start(node);
  for (Client* client : clients_) client->on_start(node, *host(node));
  if (options_.stats_interval > Duration::zero()) {
    at_instant(now_ + options_.stats_interval,
               [this, node, number = of.number] { request_stats(node, number); });
  }
  return *host(node);
}

Engine& World::start_application(NodeId node, const EngineOptions& options,
                                 std::function<void()> application) {
  links_.set_powered_off(node, false);
  NodeRecord& of = records_[index_of(node)];
  ++of.engines;
  of.started = std::exchange(of.reverts_to, std::nullopt).value_or(now_);
  touch(node).start(options, of.started);
  if (command_hook_)
    touch(node).tap_commands(options.capacity.command_ring_bytes,
                             std::bind_front(command_hook_, node));
  streams_.set_running(now_, node, true);
  return touch(node).attach(std::move(application));
}

// A node wakes its engine for each change of its tags.
void World::wake(NodeId node) {
  touch(node).wake();
  member::Tags& known = records_[index_of(node)].checked_tags;
  if (!checkers_ || host(node) == nullptr || host(node)->node.tags.get() == known) return;
  known = host(node)->node.tags.get();
  checkers_->serf().on_meta(node, meta_of_tags(known));
}

void World::stop(NodeId node, bool dark) {
  end_process(node, dark ? Exit::power_loss : Exit::crash);
}

void World::end_process(NodeId node, Exit how) {
  if (!running(node)) return;
  const bool dark = how == Exit::power_loss;
  trace_.note(now_, (dark                 ? "power loss "
                     : how == Exit::crash ? "crash "
                                          : "exit ") +
                        name_of(node));
  if (const NodeHost* const ending = host(node)) {
    for (Client* client : clients_) client->on_exit(node, how);
    if (ending->second_node) end_process(*ending->second_node, how);
  }
  links_.set_powered_off(node, dark);
  streams_.set_running(now_, node, false);
  touch(node).stop();
  hosted_members_.on_stop(node);
  hosts_[index_of(node)].reset();
  if (dark && disks_.contains(node)) disk(node).lose_power(power_);
}

void World::begin_exit(NodeId node, Exit how, std::function<void(const Error&)> done) {
  records_[index_of(node)].leaving = true;
  node::Node& inner = host(node)->node;
  const auto stopped = [=, this, &inner](const Error& error) {
    inner.close();
    exit_when_saved(process(node), now_ + node::SavedFile::write_timeout, [=, this] {
      end_process(node, error.empty() ? how : Exit::error);
      done(error);
    });
  };
  const Duration drain_max = inner.options().broadcast_timeout;
  how == Exit::leave ? inner.leave({leave_drain_max, drain_max}, stopped)
                     : inner.stop(drain_max, stopped);
}

void World::exit_when_saved(ProcessId ending, Instant until, std::function<void()> then) {
  at_instant(now_ + std::chrono::microseconds(100), [=, this] {
    if (!running(ending.node) || process(ending.node) != ending) return;
    disk(ending.node).idle() || now_ >= until ? then() : exit_when_saved(ending, until, then);
  });
}

void World::restore(NodeId node, const Disk::Backup& backup, bool memory) {
  if (running(node)) return;
  disk(node).restore(backup);
  if (NodeRecord& of = records_[index_of(node)]; memory) {
    --of.engines;
    of.reverts_to = of.started;
  }
  for (Client* client : clients_) client->on_disk_lost(node);
}

void World::violate(Rule rule, NodeId observer, std::string text) {
  trace_.note(now_,
              "VIOLATION " + std::string(to_text(rule)) + " at " + name_of(observer) + ": " + text);
  violations().add(rule, now_, observer, std::move(text));
}

void World::move(NodeId node) {
  if (running(node)) return;
  links_.move(node);
  if (options_.backbones) links_.move(node_id(options_.nodes + index_of(node)));
  if (checkers_) {
    checkers_->serf().on_address(node, links_.endpoint(node));
    checkers_->on_claim(node);  // updates with its previous address may still circulate
  }
  trace_.note(now_, name_of(node) + " moves");
  report_.add(Count::moves);
}

void World::set_application_slow(NodeId node, bool slow) {
  if (!running(node) || machines_[index_of(node)]->application_slow() == slow) return;
  trace_.note(now_, "application of " + name_of(node) + (slow ? " is slow" : " has recovered"));
  note_responsive(node);
  touch(node).set_application_slow(slow);
  if (!slow) return;
  if (checkers_) checkers_->on_slow_application(node);
  report_.add(Count::slow_applications);
}

void World::pause_logs(NodeId node, bool paused) {
  if (!running(node)) return;
  trace_.note(now_, name_of(node) + (paused ? " pauses" : " resumes") + " its log events");
  touch(node).pause_logs(paused);
}

void World::set_consumer_lag(NodeId node, bool lags) {
  if (running(node)) touch(node).set_consumer_lag(lags);
}

void World::set_keyring(const Keyring& keyring) {
  keyring_ = keyring;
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
  note_responsive(node);
  if (!touch(node).pause()) return;
  if (host(node) != nullptr && host(node)->second_node) pause(*host(node)->second_node);
  trace_.note(now_, "pause " + name_of(node));
  streams_.set_paused(now_, node, true);
}

void World::resume(NodeId node) {
  note_responsive(node);
  if (!touch(node).resume()) return;
  if (host(node) != nullptr && host(node)->second_node) resume(*host(node)->second_node);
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
  return true;
}

bool World::leave(NodeId node) {
  if (!running(node)) return false;
  host(node)->node.leave({leave_drain_max, options_.serf.broadcast_timeout}, [](const Error&) {});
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
  if (!running(node)) return false;
  host(node)->node.force_leave(name, false, [](const Error&) {});
  trace_.note(now_, "force leave " + name_of(node) + ">" + name);
  report_.add(Count::forced_leaves);
  return true;
}

bool World::set_meta(NodeId node) {
  if (!running(node)) return false;
  NodeRecord& of = records_[index_of(node)];
  const std::string version = member::format_text("{}.{}", of.number, ++of.meta_version);
  member::Tags tags = node_tags(options_, node, version, of.spare_tag_bytes);
  node::OwnTags& own = host(node)->node.tags;
  tags.insert(own.get().begin(), own.get().end());
  trace_.note(now_, "set meta " + name_of(node));
  own.set(std::move(tags), [](const Error&) {});
  return true;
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
  if (checkers_ || options_.traced) trace_.sent(now_, from, to, bytes, result);
}

void World::on_stream_ops(NodeId from, std::span<const StreamOp> ops) {
  if (stream_hook_) stream_hook_(from, ops);
  streams_.submit(now_, from, ops);
}

void World::on_event(NodeId from, const Event& event) {
  for (const EventHook& listener : listeners_) listener(now_, from, event);
  if (!concerns_world(event)) return;
  const std::size_t before = checkers_ ? checkers_->violations().count() : 0;
  if (checkers_) check_event(from, event);
  if (!checkers_ && options_.traced) trace_.event(now_, from, event);
  if (const auto* done = event.as<events::Done>())
    hosted_members_.on_done(from, done->request_id, done->result);
  if (event.as<events::Trace>() || event.as<events::Member>()) ++views_changed_;
  if (hook_) hook_(now_, from, event);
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

bool World::await(Duration limit, Duration step, const std::function<bool()>& done) {
  for (const Instant end = now_ + limit; !done(); run_until(now_ + step)) {
    if (now_ >= end) return false;
  }
  return true;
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
  // As with a transport, polls come between the batches of the backlog that a pause has left.
  for (int batch = 0; batch < 256; ++batch) {
    const std::optional<StreamDelivery> delivery = streams_.pop_due(now_);
    if (!delivery) break;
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
    if (polls <= polls_max) continue;
    if (!checkers_) violate(Rule::never_idle, node, "");
    stop(machine_of(node), false);
  }
}

}  // namespace starling::sim
