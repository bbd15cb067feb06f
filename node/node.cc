#include "node/node.h"

#include "core/base/endpoint.h"
#include "node/member/base/address_text.h"
#include "node/member/commands/command_error.h"
#include "node/state/formats.h"

namespace starling::node {
namespace {

using member::JoinState;

constexpr Duration discovery_time = std::chrono::seconds(10);
// Peers dial a missing seed at least once per retry_interval, but a dial of a host that was down
// waits up to this long for its next SYN.
constexpr Duration redial_time_min = std::chrono::seconds(4);
constexpr Duration push_pull_time = std::chrono::seconds(1);
constexpr Duration probe_check_interval = std::chrono::milliseconds(250);
constexpr Duration drain_check_interval = std::chrono::milliseconds(10);

}  // namespace

Node::Node(Parts parts)
    : keyring_file(parts.member.context(), parts.storage, StateFile::keyring, "keyring"),
      tags_file(parts.member.context(), parts.storage, StateFile::tags, "tags"),
      kv_file(parts.member.context(), parts.storage, StateFile::kv, "KV"),
      member_(parts.member),
      context_(member_.context()),
      options_(parts.options),
      seed_(parts.seed) {
  if (parts.storage != nullptr && !parts.storage->path(StateFile::snapshot).empty()) {
    snapshot_.emplace(context_, *parts.storage, member_.mirror(), parts.earlier,
                      Snapshot::Options{});
    snapshot_->set_cell(parts.cell);
    snapshot_->start([this] { sample_for_snapshot(); });
  }
  // The members at this node's former address were its own. A peer at its present address may have
  // swapped addresses with it.
  const std::vector<SnapshotNode>& earlier =
      (snapshot_ ? snapshot_->recovered() : parts.earlier).nodes;
  const std::string own = member::format_endpoint(parts.advertise);
  const auto self = std::ranges::find(earlier, member_.name(), &SnapshotNode::name);
  const std::string former = self == earlier.end() ? own : self->address;
  std::set<std::string> addresses{former};
  for (SnapshotNode peer : earlier) {
    if (!addresses.insert(peer.address).second) continue;
    if (peer.address == own) peer.address = former;
    if (const auto endpoint = member::numeric_endpoint(peer.address)) {
      earlier_peers_.push_back({peer.name, *endpoint});
    } else {
      context_.log.routine("rejoin-address")
          .warn("serf: Cannot re-join {}: invalid address: {}", peer.name, peer.address);
    }
  }
  if (parts.discovers) source_ = PeerSource::discovery;
  if (!options_.start_join.empty() || !options_.retry_join.empty()) source_ = PeerSource::seeds;
  if (!earlier_peers_.empty() || (snapshot_ && !snapshot_->recovered().contacts.empty()))
    source_ = PeerSource::earlier_peers;
  founded_ = source_ == PeerSource::none;
  if (keyring_file.enabled()) {
    member_.keys().save_with([this](const Keyring& keyring, member::KeyManager::Applied done) {
      keyring_file.save(keyring_text(keyring), std::move(done));
    });
  }
  member_.join_monitor().on_update([this] { on_join_update(); });
  member_.attach(*this);
}

// ---- joining ------------------------------------------------------------------------------------

void Node::start(member::JoinLoop::Options joins) {
  joins.start_join = options_.start_join;
  joins.retry_join = options_.retry_join;
  joins.earlier = std::move(earlier_peers_);
  joins.retry_interval = options_.retry_interval;
  joins.replay = options_.replay_on_join;
  joins.auto_rejoin = !options_.disable_auto_rejoin;
  joins.remembered_for = options_.reconnect_timeout;
  joins.seed = seed_;
  joins.on_started = [this, report = joins.on_started](std::size_t reached, const Error& error) {
    started_ = error.empty();
    report(reached, error);
  };
  if (source_ == PeerSource::discovery) founding_.after(discovery_time);
  member_.start_joins(std::move(joins));
}

void Node::on_join_update() {
  const JoinState state = member_.join_monitor().state();
  if (state == JoinState::joined && snapshot_) snapshot_->on_rejoined();
  if (founded_ || state != JoinState::own_seed || source_ != PeerSource::seeds) return;
  if (fleet_ != nullptr && fleet_->is_expected())
    return found_cluster();  // a seed has named a new cell
  // A new seed and a reinstalled one look alike until the peers of the latter have dialed it.
  founding_.after(std::max(options_.retry_interval, redial_time_min) + push_pull_time);
  if (!options_.disable_auto_rejoin) probe_check_.after({});
}

// Peers do not dial a seed that has returned before they noticed its failure, but they probe it.
void Node::answer_probing_peer() {
  if (founded_ || !is_alone() || !admit().empty()) return;
  context_.commands.request_stats([this](const Stats* stats) {
    if (stats == nullptr || stats->join.listed_by.address.empty())
      return probe_check_.after(probe_check_interval);
    member_.joiner().dial(stats->join.listed_by, options_.replay_on_join,
                          [this](const events::Done&) { probe_check_.after(push_pull_time); });
  });
}

void Node::found_cluster() {
  if (!is_alone() && member_.mirror().living() > 1 + context_.host.hosted().size()) {
    // The peers may depart again before the services have loaded.
    if (is_starting()) founding_.after(options_.retry_interval);
    return;
  }
  if (std::exchange(founded_, true)) return;
  for (member::Service* service : member_.services()) service->on_founded();
}

// ---- status -------------------------------------------------------------------------------------

bool Node::is_alone() const {
  const JoinState state = member_.join_monitor().state();
  return state == JoinState::alone || state == JoinState::own_seed;
}

// The first member of a cluster or a cell has no peer to wait for, and stays ready while the second
// joins.
bool Node::is_first_member() const {
  return founded_ || (fleet_ != nullptr && fleet_->is_joined());
}

ViewStatus Node::table() const {
  const JoinState state = member_.join_monitor().state();
  if (is_alone() && !is_first_member()) {
    const bool waits = state == JoinState::own_seed && source_ == PeerSource::seeds;
    return {.incomplete = waits ? "joining the cluster: this member is its only seed, and waits "
                                  "one retry_interval for peers to find it"
                                : "joining the cluster: no peer has sent its member list",
            .loading = true};
  }
  if (!limit_error_.empty()) return {.incomplete = limit_error_};
  if (state == JoinState::loading)
    return {.incomplete = "loading the member list", .loading = true};
  return fleet_ != nullptr ? fleet_->view() : ViewStatus{};
}

Status Node::status() const {
  if (stop_.result) return {Phase::stopped, "stopped"};
  if (leave_.started) return {leave_.result ? Phase::left : Phase::draining, "leaving the cluster"};
  if (stop_.started) return {Phase::draining, "stopping"};
  if (!started_) return {Phase::starting, "starting"};
  if (const ViewStatus view = table(); !view.incomplete.empty())
    return {!view.loading ? Phase::serving
            : is_alone()  ? Phase::joining
                          : Phase::loading,
            std::string(view.incomplete)};
  const member::JoinMonitor& monitor = member_.join_monitor();
  if (monitor.state() == JoinState::refused)
    return {Phase::joining, "join not acknowledged: " + std::string(monitor.refusal())};
  if (monitor.state() == JoinState::unconfirmed && !is_first_member())
    return {Phase::joining, "waiting for a peer to acknowledge this member"};
  for (const member::Service* service : member_.services()) {
    if (!service->loading().empty()) return {Phase::loading, std::string(service->loading())};
  }
  return {Phase::serving, address_error_.empty() ? service_fault() : address_error_};
}

bool Node::is_starting() const {
  if (!started_) return true;
  if (is_alone() && !is_first_member()) return !member_.join_loop().has_tried();
  return member_.join_monitor().state() == JoinState::loading ||
         std::ranges::any_of(member_.services(), [](const member::Service* service) {
           return !service->loading().empty();
         });
}

std::string Node::service_fault() const {
  for (const member::Service* service : member_.services()) {
    if (std::string text = service->fault(); !text.empty()) return text;
  }
  return {};
}

// ---- leaving and stopping -----------------------------------------------------------------------

bool Node::Step::add(Done done) {
  result ? done(*result) : waiting.push_back(std::move(done));
  return !std::exchange(started, true);
}

void Node::Step::finish(const Error& error) {
  result = error;
  for (const Done& done : std::exchange(waiting, {})) done(error);
}

void Node::drain(Instant until, std::function<void(bool drained)> then) {
  const bool drained = member_.user_events().drained() &&
                       std::ranges::all_of(member_.services(), &member::Service::drained);
  if (drained || context_.host.now() >= until) return then(drained);
  context_.timers.after(drain_check_interval, [=, this] { drain(until, then); });
}

void Node::leave(Duration drain_max, Done done) {
  if (!leave_.add(std::move(done))) return;
  if (snapshot_) snapshot_->leave();
  drain(context_.host.now() + drain_max, [this](bool) {
    member_.leave([this](const events::Done& answer) {
      leave_.finish(member::command_error(answer, "timeout while waiting for graceful leave"));
    });
  });
}

void Node::stop(Duration drain_max, Done done) {
  if (!stop_.add(std::move(done))) return;
  drain(context_.host.now() + drain_max, [this](bool drained) {
    context_.commands.send(commands::FinishEvents{}, [this, drained](const events::Done& answer) {
      if (drained && answer.result == CommandResult::ok) return stop_.finish({});
      stop_.finish(
          {ErrorCode::timeout, "peers may not have received the last events or KV writes"});
    });
  });
}

// ---- saved state --------------------------------------------------------------------------------

void Node::on_member(const events::Member& event) {
  if (snapshot_) snapshot_->on_member(event);
}

void Node::sample_for_snapshot() {
  if (std::exchange(sampling_, true)) return;
  context_.commands.request_stats([this](const Stats* stats) {
    sampling_ = false;
    if (stats == nullptr) return;
    snapshot_->on_numbers({.member_time = stats->member_time,
                           .event_time = stats->event_time,
                           .query_time = stats->query_time,
                           .incarnation = stats->incarnation_max,
                           .members_alive = stats->members_alive});
  });
}

void Node::close() {
  closing.notify();
  if (snapshot_) snapshot_->stop();
  for (SavedFile* file : {&keyring_file, &tags_file, &kv_file}) file->flush();
}

std::string Node::storage_fault() const {
  for (const SavedFile* file : {&keyring_file, &tags_file, &kv_file}) {
    if (!file->fault().empty()) return file->fault();
  }
  return snapshot_ ? snapshot_->fault() : "";
}

std::uint64_t Node::storage_errors() const {
  return keyring_file.errors() + tags_file.errors() + kv_file.errors() +
         (snapshot_ ? snapshot_->errors() : 0);
}

// ---- operations ---------------------------------------------------------------------------------

Error Node::admit() const {
  if (!leave_.started && !stop_.started) return {};
  return {ErrorCode::stopped, "this member is leaving or has stopped; use another member"};
}

void Node::join(std::vector<std::string> targets, bool replay, member::Joiner::Done done) {
  if (!admit().empty())
    return done(0, {ErrorCode::stopped, "Serf can't Join after Leave or Shutdown"});
  member_.joiner().join(std::move(targets), replay, std::move(done));
}

member::EventAdmission Node::submit_event(const commands::UserEvent& event, Scope scope,
                                          const std::shared_ptr<member::EventSender>& sender) {
  using enum member::EventAdmission::Status;
  if (Error error = admit(); !error.empty()) return {finished, std::move(error)};
  if (context_.gate.enabled()) {
    std::string denial =
        context_.gate.check({member::CommandKind::event, event.name, {}, as_text(event.payload)});
    if (!denial.empty()) return {finished, {ErrorCode::denied, std::move(denial)}};
  }
  const bool taken = scope == Scope::fleet && context_.fleet != nullptr
                         ? context_.fleet->submit(event, sender)
                         : member_.user_events().submit(event, sender);
  return {taken ? queued : full};
}

member::QueryTicket Node::send_query(member::QueryParams params, Scope scope,
                                     member::QueryCallbacks callbacks, Done asked) {
  Error error(ErrorCode::invalid, member::validate_query_name(params));
  if (error.empty()) error = admit();
  if (!error.empty()) {
    asked(error);
    return 0;
  }
  if (scope == Scope::fleet && fleet_ != nullptr)
    return fleet_->send_query(params, std::move(callbacks), std::move(asked));
  return member_.queries().send_query(std::move(params), std::move(callbacks), std::move(asked));
}

void Node::forget_query(member::QueryTicket ticket) {
  fleet_ != nullptr ? fleet_->forget_query(ticket) : member_.queries().forget(ticket);
}

void Node::force_leave(const std::string& name, bool prune, Done done) {
  if (const Error error = admit(); !error.empty()) return done(error);
  if (fleet_ != nullptr && !fleet_->removes_locally(name))
    return fleet_->force_leave(name, prune, std::move(done));
  context_.commands.send(
      commands::ForceLeave{.name = name, .prune = prune}, [done](const events::Done& answer) {
        done(member::command_error(answer, "timed out broadcasting node removal"));
      });
}

void Node::request_keys(std::optional<member::KeyChange> change, const std::string& argument,
                        member::KeyManager::Done done) {
  if (const Error error = admit(); !error.empty()) return done({}, error);
  if (fleet_ != nullptr) return fleet_->request_keys(change, argument, std::move(done));
  change ? member_.keys().change(*change, argument, std::move(done))
         : member_.keys().list(std::move(done), argument);
}

// The broadcast does not wait for the disk: an operator must be able to drain a host whose disk has
// failed.
void Node::set_tags(Bytes meta, std::optional<std::string> content, Done done) {
  if (const Error error = admit(); !error.empty()) return done(error);
  const auto first = std::make_shared<std::optional<Error>>();
  const auto on_half = [first, done](const Error& error) {
    if (!*first) return void(*first = error);
    done((*first)->empty() ? error : **first);
  };
  context_.commands.send(
      commands::SetMeta{.name = {}, .meta = meta}, [on_half](const events::Done& answer) {
        on_half(member::command_error(answer, "timeout waiting for update broadcast"));
      });
  if (!content) return on_half({});
  tags_file.save(std::move(*content), [on_half](Error error) {
    if (!error.empty())
      error.text += "; the tags are in effect, and will be saved when the disk works";
    on_half(error);
  });
}

}  // namespace starling::node
