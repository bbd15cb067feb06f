#include "node/node.h"

#include "core/base/endpoint.h"
#include "node/member/base/address_text.h"
#include "node/member/commands/command_error.h"
#include "node/member/log/trace_log.h"
#include "node/state/command_history.h"
#include "node/state/formats.h"

namespace starling::node {
namespace {

using member::JoinState;

constexpr Duration discovery_time = std::chrono::seconds(10);
// A peer's dial of a seed whose host was down waits up to this long for its next SYN.
constexpr Duration redial_time_min = std::chrono::seconds(4);
constexpr Duration push_pull_time = std::chrono::seconds(1);
constexpr Duration probe_check_interval = std::chrono::milliseconds(250);
constexpr Duration drain_check_interval = std::chrono::milliseconds(10);
constexpr Duration limit_check_interval = std::chrono::seconds(1);
constexpr Duration fault_check_interval = std::chrono::seconds(2);
constexpr const char* unacknowledged = "they were not acknowledged in time";

}  // namespace

Node::Node(Parts parts)
    : keyring_file(parts.member.context(), parts.storage, StateFile::keyring, "keyring"),
      tags_file(parts.member.context(), parts.storage, StateFile::tags, "tags"),
      kv_file(parts.member.context(), parts.storage, StateFile::kv, "KV"),
      handlers_file(parts.member.context(), parts.storage, StateFile::handlers, "handlers"),
      tags(parts.member.context(), parts.options, tags_file, [this] { return admit(); }),
      incident_list(parts.member.context()),
      locator(parts.member, incident_list, {.seed = parts.seed}),
      member_(parts.member),
      context_(member_.context()),
      options_(parts.options),
      seed_(parts.seed),
      discovers_(parts.discovers && options_.start_join.empty() && options_.retry_join.empty()),
      table_limit_(static_cast<std::uint32_t>(options_.members_max)) {
  if (parts.storage != nullptr && !parts.storage->path(StateFile::snapshot).empty())
    start_snapshot(parts);
  if (!snapshot_ && parts.saves_cursors) checkpoints_.emplace(member_, parts.earlier, nullptr);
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
  if (parts.discovers) search_ = Search::discovering;
  if (!options_.start_join.empty() || !options_.retry_join.empty()) search_ = Search::dialing;
  if (!earlier_peers_.empty() || (snapshot_ && !snapshot_->recovered().contacts.empty()))
    search_ = Search::rejoining;
  advance_search(search_);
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
  joins.earlier = earlier_peers_;
  joins.retry_interval = options_.retry_interval;
  joins.replay = options_.replay_on_join;
  joins.auto_rejoin = !options_.disable_auto_rejoin;
  joins.remembered_for = options_.reconnect_timeout;
  joins.seed = seed_;
  joins.on_started = [this, report = joins.on_started](std::size_t reached, const Error& error) {
    if (error.empty() && phase_ == Phase::starting) phase_ = Phase::serving;
    report(reached, error);
  };
  if (search_ == Search::discovering) search_timeout_.after(discovery_time + push_pull_time);
  fault_check_.after(fault_check_interval);
  member_.start_joins(std::move(joins));
}

void Node::advance_search(Search next) {
  const Search before = std::exchange(search_, next);
  // Without the cluster's clock, a join intent cannot override this name's last leave.
  if (before == Search::waiting && next == Search::found && !member_.join_monitor().has_announced())
    context_.commands.send(commands::Announce{}, {});
  if (!expects_peers()) {
    earlier_peers_ = decltype(earlier_peers_)();
    context_.commands.send(commands::Establish{}, {});
  }
  member_.standing().set_established(!expects_peers());
  for (member::Service* service : member_.services()) service->on_search(next);
}

void Node::on_join_update() {
  const member::JoinMonitor& monitor = member_.join_monitor();
  if (monitor.state() == JoinState::joined && snapshot_) snapshot_->on_rejoined();
  if (!expects_peers()) return;
  if (fleet_ != nullptr && fleet_->is_new_cell()) {
    if (monitor.has_table()) return advance_search(Search::found);
    if (search_ == Search::dialing && monitor.reached_only_self())
      return advance_search(Search::founded);
  }
  const bool has_contact =
      monitor.has_table() || (search_ == Search::dialing && monitor.reached_only_self());
  if (has_contact && search_ != Search::waiting) await_cluster();
}

// New seeds and reinstalled ones look alike until the peers of the latter have dialed them.
// A Serf peer cannot be asked, so one that this member has joined
// counts as established, unless it lacks a saved peer. One that has joined this member may be new.
void Node::await_cluster() {
  advance_search(Search::waiting);
  const Duration interval = member::JoinLoop::missing_seed_interval(options_.retry_interval);
  search_timeout_.after(std::max(interval, redial_time_min) + push_pull_time);
  probe_check_.after(probe_check_interval);
  find_established_peer();
}

void Node::find_established_peer() {
  const member::JoinMonitor& monitor = member_.join_monitor();
  const auto ends = [this, &monitor] {
    // After a restart of the whole cluster, no peer is established.
    const auto is_listed = [this](const auto& peer) {
      return member_.mirror().row_of(peer.name).has_value();
    };
    return search_ != Search::waiting ||
           (earlier_peers_.empty() ? monitor.joined_serf_peer()
                                   : std::ranges::all_of(earlier_peers_, is_listed));
  };
  member_.standing().find_established(ends, [this, &monitor](const auto& found) {
    if (search_ != Search::waiting || !admit().empty()) return;
    const bool lacks_rows =
        monitor.state() != JoinState::loading && member_.mirror().living() < found.members;
    if (!found.peer || !(lacks_rows || found.met_new_member || monitor.reached_only_self()))
      return advance_search(Search::found);
    // The table may have come from members that were new at that time.
    dial(*found.peer, [this](const events::Done& done) {
      if (search_ != Search::waiting) return;
      if (done.result == CommandResult::ok) return advance_search(Search::found);
      context_.timers.after(push_pull_time, [this] { find_established_peer(); });
    });
  });
}

void Node::dial(const Endpoint& peer, member::CommandQueue::OnDone done) {
  member_.joiner().dial(peer, options_.replay_on_join || member_.joiner().has_joined(),
                        [this, done](const events::Done& answer) {
                          // An earlier join intent may have had the clock of new members.
                          if (answer.result == CommandResult::ok)
                            context_.commands.send(commands::Announce{}, {});
                          done(answer);
                        });
}

// Peers do not dial a seed that has returned before they noticed its failure, but they probe it.
void Node::check_while_waiting() {
  if (search_ != Search::waiting || !admit().empty()) return;
  if (fleet_ != nullptr) {
    std::vector<Endpoint> missing;
    for (const auto& [name, at] : earlier_peers_) {
      if (!member_.mirror().row_of(name)) missing.push_back(at);
    }
    if (fleet_->is_joined() || (!missing.empty() && fleet_->rules_out(std::move(missing))))
      return advance_search(Search::found);
  }
  if (options_.disable_auto_rejoin) return probe_check_.after(probe_check_interval);
  context_.commands.request_stats([this](const Stats* stats) {
    const Endpoint peer = stats == nullptr ? Endpoint() : stats->unknown_prober.at;
    if (peer.address.empty() ||
        (member_.join_monitor().has_table() && member_.join_loop().has_peer_at(peer)))
      return probe_check_.after(probe_check_interval);
    dial(peer, [this](const events::Done&) { probe_check_.after(push_pull_time); });
  });
}

void Node::on_search_timeout() {
  const bool has_peers = member_.mirror().living() > 1 + context_.host.hosted_count();
  const bool may_found = discovers_ || member_.join_monitor().reached_only_self();
  if (may_found && !has_peers) return advance_search(Search::founded);
  if (expects_peers()) advance_search(Search::found);
  // The peers may depart again before the services have loaded.
  if (may_found && is_starting()) search_timeout_.after(options_.retry_interval);
}

// ---- status -------------------------------------------------------------------------------------

// The first member of a cluster or a cell has no peer to wait for, and stays ready while the second
// joins.
bool Node::is_first_member() const {
  return search_ == Search::founded || (fleet_ != nullptr && fleet_->is_joined());
}

bool Node::lacks_cluster() const {
  return (expects_peers() || member_.join_monitor().state() == JoinState::alone) &&
         !is_first_member();
}

ViewStatus Node::table() const {
  const bool loading = member_.join_monitor().state() == JoinState::loading;
  if (lacks_cluster() && !loading) {
    return {.incomplete = search_ == Search::waiting
                              ? "joining the cluster: all known members are new, and wait a few "
                                "seconds for former peers"
                              : "joining the cluster: no peer has sent its member list",
            .loading = true};
  }
  if (!limit_error_.empty()) return {.incomplete = limit_error_};
  if (loading) return {.incomplete = "loading the member list", .loading = true};
  return fleet_ != nullptr ? fleet_->view() : ViewStatus{};
}

bool Node::has_members() const {
  return !table().loading &&
         (is_first_member() || member_.mirror().living() > 1 + context_.host.hosted_count());
}

Status Node::status() const {
  if (phase_ == Phase::starting) return {phase_, "starting"};
  if (phase_ == Phase::stopped) return {phase_, "stopped"};
  if (phase_ != Phase::serving) return {phase_, is_leaving() ? "leaving the cluster" : "stopping"};
  const member::JoinMonitor& monitor = member_.join_monitor();
  if (const ViewStatus view = table(); !view.incomplete.empty()) {
    std::string reason(view.incomplete);
    if (view.loading && monitor.state() == JoinState::loading &&
        monitor.failed_source().port != 0) {
      reason += ": a peer has not responded; check that UDP reaches it, also with full packets: ";
      reason += "address=" + member::format_endpoint(monitor.failed_source());
    }
    return {!view.loading     ? Phase::serving
            : lacks_cluster() ? Phase::joining
                              : Phase::loading,
            std::move(reason)};
  }
  if (monitor.state() == JoinState::refused)
    return {Phase::joining, "join not acknowledged: " + std::string(monitor.refusal())};
  if (monitor.state() == JoinState::unconfirmed && !is_first_member())
    return {Phase::joining, "waiting for a peer to acknowledge this member"};
  for (const member::Service* service : member_.services()) {
    if (!service->loading().empty()) return {Phase::loading, service->loading()};
  }
  if (fleet_ != nullptr && fleet_->lacks_subscribed_members()) {
    return {Phase::loading,
            "loading the subscribed members, which needs a ready agent with -view all and a "
            "sufficient directory_rows_max"};
  }
  return {Phase::serving, address_error_.empty() ? service_fault() : address_error_};
}

bool Node::is_starting() const {
  if (phase_ == Phase::starting || member_.join_monitor().state() == JoinState::loading)
    return true;
  if (lacks_cluster()) return !member_.join_loop().has_tried();
  return std::ranges::any_of(member_.services(), [](const member::Service* service) {
    return !service->loading().empty();
  });
}

std::string Node::service_fault() const {
  for (const member::Service* service : member_.services()) {
    if (std::string text = service->fault(); !text.empty()) return text;
  }
  return {};
}

void Node::check_own_faults() {
  using incidents::Kind;
  if (phase_ > Phase::serving) return;
  fault_check_.after(fault_check_interval);
  std::vector<incidents::Incident> faults;
  const auto add = [&](Kind kind, std::string_view subject, const std::string& evidence) {
    if (!evidence.empty()) faults.push_back(make_incident(kind, subject, evidence));
  };
  if (limit_error_.empty()) add(Kind::not_ready, member_.name(), status().not_ready);
  add(Kind::limit, reached_limit(), limit_error_);
  add(Kind::disk, member_.name(), storage_fault());
  add(Kind::clock, member_.name(), clock_error_);
  incident_list.set(incidents::Source::node, std::move(faults));
}

void Node::report_incidents(ReportDone done) {
  const ReportDone complete = [this, done = std::move(done)](incidents::Report report) {
    report.now_us = context_.time().us;
    if (const ViewStatus view = table(); !view.incomplete.empty())
      report.incomplete = view.incomplete;
    done(std::move(report));
  };
  fleet_ != nullptr ? fleet_->fetch_incidents(complete) : complete(incident_list.report());
}

// ---- leaving and stopping -----------------------------------------------------------------------

void Node::drain(Instant until, std::function<void(const char* obstacle)> then) {
  const bool drained = member_.user_events().drained() &&
                       std::ranges::all_of(member_.services(), &member::Service::drained);
  const bool expired = context_.host.now() >= until;
  const bool announces = (drained || expired) && fleet_ != nullptr &&
                         (phase_ == Phase::draining ? !fleet_->announce_leave(expired)
                                                    : !expired && !fleet_->finish_leave());
  if (drained && !announces) return then(nullptr);
  if (expired) {
    for (const member::Service* service : member_.services()) {
      if (const char* const obstacle = service->drain_obstacle()) return then(obstacle);
    }
    return then(unacknowledged);
  }
  context_.timers.after(drain_check_interval, [=, this] { drain(until, then); });
}

void Node::leave(Patience patience, Done done) {
  if (phase_ > Phase::serving && !is_leaving()) return done(admit());
  const Done report = [this, done](const Error& error) {
    done(has_left() ? error : *leave_result_);
  };
  if (phase_ == Phase::stopped) return report(stop_result_);
  awaiting_stop_.push_back(report);
  if (is_leaving()) return;
  phase_ = Phase::draining;
  collects_until_ = context_.host.now() + patience.collect_max;
  member_.begin_departure(member::Member::Course::leaves);
  leave_result_ = {ErrorCode::timeout, "this member stopped before its leave was broadcast"};
  if (snapshot_) snapshot_->leave();
  drain(context_.host.now() + patience.leave_after, [this, patience](const char*) {
    phase_ = std::max(phase_, Phase::leaving);
    member_.leave([this, patience](const events::Done& answer) {
      leave_result_ = member::command_error(answer, "timeout while waiting for graceful leave");
      stop(patience.drain_max, [](const Error&) {});
    });
  });
}

void Node::stop(Duration drain_max, Done done) {
  if (phase_ == Phase::stopped) return done(stop_result_);
  awaiting_stop_.push_back(std::move(done));
  if (std::exchange(phase_, Phase::stopping) == Phase::stopping) return;
  member_.begin_departure(member::Member::Course::stops);
  collects_until_ = std::min(collects_until_, context_.host.now() + default_collect_max);
  drain(context_.host.now() + drain_max, [this](const char* obstacle) { finish_events(obstacle); });
}

void Node::finish_events(const char* obstacle) {
  if (fleet_ != nullptr && fleet_->is_collecting()) {
    if (context_.host.now() < collects_until_) {
      context_.timers.after(drain_check_interval, [=, this] { finish_events(obstacle); });
      return;
    }
    context_.log.refused("limit:departure_time")
        .warn(
            "fleet: Exiting during a request of another cell, which reports this cell as "
            "incomplete");
  }
  if (fleet_ != nullptr) fleet_->shut_down();
  // The engine has a time limit of its own, unless a shard hangs.
  stop_timeout_.after(4 * options_.broadcast_timeout + std::chrono::seconds(1));
  member_.finish_events([this, obstacle](member::Handover handover) {
    // The engine's completion overtakes its last events, which the checkpoint needs.
    context_.timers.after({}, [=, this] { end(obstacle, handover); });
  });
}

void Node::end(const char* obstacle, member::Handover handover) {
  using enum member::Handover;
  if (std::exchange(handed_over_, true)) return;
  // The last member of a cluster has no peer that could miss its data.
  const bool misses_cluster =
      fleet_ != nullptr && fleet_->is_expected() && !member_.join_monitor().has_table()
          ? !fleet_->is_joined()
          : expects_peers();
  // A seed founds a cluster after a timeout, which does not show that it had none. One that will
  // return may leave the data to its file.
  const bool searched = discovers_ || !options_.start_join.empty() || !options_.retry_join.empty();
  const bool drops_data = !kv_file.enabled() || (is_leaving() && !options_.rejoin_after_leave);
  const bool may_miss_cluster = drops_data && searched && !member_.join_monitor().has_table() &&
                                !(fleet_ != nullptr && fleet_->is_joined());
  const bool may_miss_part = drops_data && member_.join_loop().has_silent_seed();
  const char* const cause =
      obstacle != nullptr                     ? obstacle
      : handover == unacked                   ? unacknowledged
      : handover == refused                   ? "the KV stores of its peers are full"
      : handover == peers_failed              ? "its peers have failed, or it is cut off"
      : handover == no_peer && misses_cluster ? "it has not joined its cluster"
      : handover == no_peer && may_miss_cluster
          ? "no peer has reached it since it founded its cluster"
      : handover == no_peer && may_miss_part ? "a seed has never responded, so it may be cut off"
                                             : nullptr;
  if (cause != nullptr) {
    stop_result_ = {ErrorCode::timeout,
                    member::format_text("the last events or KV writes of this member may be lost: "
                                        "{}; send them again through another member",
                                        cause)};
  }
  const auto report = [this](const Error& unsaved) {
    phase_ = Phase::stopped;
    if (stop_result_.empty()) stop_result_ = unsaved;
    for (const Done& done : std::exchange(awaiting_stop_, {})) done(stop_result_);
  };
  if (handover == acked) return report({});
  closing.notify();  // the file may be the only copy of the store
  kv_file.when_saved(report);
}

// ---- the engine's statistics and the saved state ------------------------------------------------

void Node::on_member(const events::Member& event) {
  if (absences_.ends_long_absence(context_.host.now(), event)) {
    context_.log.refused("limit:partition_time")
        .warn(
            "agent: Member has returned after {} days or more: name={}; if it was cut off, older "
            "events are missing on both sides without a gap",
            log_head_lifetime.count(), event.name);
  }
  if (snapshot_) snapshot_->on_member(event);
  if (checkpoints_) checkpoints_->on_member();
  if (std::cmp_greater_equal(member_.mirror().living(), options_.members_max))
    limit_check_.after(limit_check_interval);
}

void Node::on_gap(const events::Gap& gap) {
  if (checkpoints_) checkpoints_->on_gap(gap);
}

void Node::on_trace(const events::Trace& trace) {
  if (trace.kind == TraceKind::clock_wrong)
    clock_error_ = trace.number == 0 ? "" : member::trace_line(trace, member_.name()).text;
  if (trace.kind == TraceKind::member_refused) limit_check_.after({});
  if (trace.kind == TraceKind::alive_ignored) limit_check_.after(limit_check_interval);
}

void Node::sample_engine() {
  if (std::exchange(sampling_, true)) return limit_check_.after(limit_check_interval);
  context_.commands.request_stats([this](const Stats* stats) {
    sampling_ = false;
    if (stats == nullptr) return limit_check_.after(limit_check_interval);
    const std::string_view before = table_limit_.name();
    table_limit_.check(*stats);
    if (table_limit_.needs_checks()) limit_check_.after(limit_check_interval);
    if (const std::string_view limit = table_limit_.name(); limit != before) {
      limit_error_ = limit.empty()
                         ? ""
                         : member::format_text("limit reached: limit={}; raise members_max", limit);
      if (limit.empty()) context_.log.info("agent: Limit cleared: limit={}", before);
    }
    if (!snapshot_) return;
    snapshot_->on_numbers({.member_time = stats->member_time,
                           .event_time = stats->event_time,
                           .query_time = stats->query_time,
                           .incarnation = stats->incarnation_max,
                           .members_alive = stats->members_alive});
  });
}

void Node::start_snapshot(const Parts& parts) {
  snapshot_.emplace(context_, *parts.storage, member_.mirror(), parts.earlier,
                    Snapshot::Options{.rejoin_after_leave = options_.rejoin_after_leave});
  snapshot_->set_cell(parts.cell);
  checkpoints_.emplace(member_, snapshot_->recovered(), &*snapshot_);
  member::CommandHistory history = command_history(*snapshot_);
  if (!checkpoints_->resumed()) history.events_from_us.reset();
  context_.gate.resume(std::move(history));
  member_.on_event_time = [this](LamportTime time) { snapshot_->on_user_event(to_number(time)); };
  member_.on_query_time = [this](LamportTime time) { snapshot_->on_query(to_number(time)); };
  snapshot_->start([this] {
    sample_engine();
    checkpoints_->advance();
  });
}

void Node::end_delivery() {
  if (!checkpoints_) return;
  member_.engine().events().close_logs();
  member_.large_events().flush();
  ending_delivery.notify();
}

void Node::close() {
  end_delivery();
  closing.notify();
  if (snapshot_) {
    checkpoints_->advance();
    context_.gate.enabled() ? snapshot_->stop(context_.gate.verifier().unused_from_us())
                            : snapshot_->stop();
  }
  for (SavedFile* file : {&keyring_file, &tags_file, &kv_file, &handlers_file}) file->flush();
}

std::string Node::storage_fault() const {
  for (const SavedFile* file : {&keyring_file, &tags_file, &kv_file, &handlers_file}) {
    if (!file->fault().empty()) return file->fault();
  }
  return snapshot_ ? snapshot_->fault() : "";
}

std::uint64_t Node::storage_errors() const {
  return keyring_file.errors() + tags_file.errors() + kv_file.errors() + handlers_file.errors() +
         (snapshot_ ? snapshot_->errors() : 0);
}

// ---- operations ---------------------------------------------------------------------------------

Error Node::admit() const {
  if (phase_ <= Phase::serving) return {};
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
        context_.gate.check({member::CommandKind::event,
                             event.name,
                             {},
                             as_text(event.content()),
                             member_.large_events().digest(member::signed_part(event.content()))});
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
  if (fleet_ != nullptr)
    return fleet_->send_query(params, scope, std::move(callbacks), std::move(asked));
  return member_.queries().send_query(std::move(params), std::move(callbacks), std::move(asked));
}

void Node::forget_query(member::QueryTicket ticket) {
  fleet_ != nullptr ? fleet_->forget_query(ticket) : member_.queries().forget(ticket);
}

void Node::force_leave(const std::string& name, bool prune, Done done) {
  if (const Error error = admit(); !error.empty()) return done(error);
  if (fleet_ != nullptr && fleet_->force_leave(name, prune, done)) return;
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

}  // namespace starling::node
