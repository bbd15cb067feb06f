#include "node/member/member.h"

#include "core/swim/versions.h"
#include "node/order/messages.h"
#include "wire/stamp.h"

namespace starling::member {
namespace {

constexpr Duration offer_interval = std::chrono::milliseconds(50);
// In a larger table, some members are old enough to list the failed ones themselves.
constexpr std::size_t cut_off_members_max = 1'024;

bool has_logs(const MemberView& row) {
  return (row.versions.abilities & ability_logs) != 0;
}

}  // namespace

Member::Member(Engine& engine, const EngineOptions& engine_options, MembersMirror& mirror,
               Host& host, MemberOptions options)
    : name_(engine_options.name),
      broadcast_timeout_(engine_options.serf.broadcast_timeout),
      engine_(engine),
      mirror_(mirror),
      context_(host, engine, engine_options.capacity.command_ring_bytes),
      direct_(context_),
      paths_(context_, direct_),
      standing_(context_, direct_, mirror, [this] { on_peer_lists_failed(); }),
      queries_(context_, mirror,
               {.own_name = name_,
                .protocol = engine_options.versions.delegate_current,
                .query_bytes_max = engine_options.serf.query_bytes_max,
                .response_bytes_max = engine_options.serf.query_response_bytes_max}),
      conflicts_(context_, queries_, mirror,
                 {.own_name = name_,
                  .own = engine_options.advertise,
                  .enabled = options.resolve_name_conflicts}),
      keys_(context_, queries_, mirror,
            {.keyring = engine_options.keyring,
             .on_change =
                 [this](const Keyring& keyring) {
                   for (Service* service : services_) service->on_keyring(keyring);
                 },
             .response_bytes_max = engine_options.serf.query_response_bytes_max,
             .key_queries = options.key_queries,
             .plaintext = !engine_options.verify_incoming || !engine_options.verify_outgoing}),
      join_monitor_(context_, mirror, engine_options),
      joiner_(context_, join_monitor_, engine_options),
      join_loop_(context_, joiner_, engine_options.advertise) {}

Member::~Member() = default;

Instant Member::poll(std::size_t events_max) {
  const bool more = drain(events_max) == events_max;
  const Instant due = run_timers();
  return more ? context_.host.now() : due;
}

std::size_t Member::drain(std::size_t events_max) {
  const std::size_t drained =
      engine_.events().drain(events_max, [this](const Event& event) { route(event); });
  context_.commands.resume();
  return drained;
}

Instant Member::run_timers() {
  context_.timers.run();
  return context_.timers.next();
}

void Member::deliver(const Event& event) {
  if (const auto* query = event.as<events::Query>(); query != nullptr && on_query_time)
    on_query_time(query->time);
  context_.host.on_event(event);
}

void Member::route(const Event& event) {
  if (const auto* user = event.as<events::User>()) {
    if (needs_digest(user->payload) && large_events_.hold(event, verified_parts(*user))) return;
    if (!user->log_only && on_event_time) on_event_time(user->time);
    if (context_.fleet != nullptr) context_.fleet->on_event(*user);
    if (!user->stamp.empty() && !user->benchmark) {
      // The services load their state from peers, and old messages would only mislead them.
      if (user->past && stamp_kind(user->stamp) > StampKind::time) return;
      for (Service* service : services_) {
        if (service->take(*user)) return;
      }
      if (stamp_kind(user->stamp) >= StampKind::clock) return;
      if (user->name == events::benchmark_name) return;
    }
    if (context_.gate.enabled()) return route_with_policy(event.at, *user);
    return deliver(event);
  }
  if (const auto* query = event.as<events::Query>(); query != nullptr && context_.gate.enabled()) {
    // KeyManager applies the policy to key queries. Other internal queries belong to membership.
    if (!query->name.starts_with(internal_query_prefix)) return route_with_policy(event.at, *query);
  }
  if (context_.commands.take(event)) return;
  if (const auto* row = event.as<events::Member>()) return apply(event, *row);
  if (const auto* join = event.as<events::JoinProgress>()) return join_monitor_.on_progress(*join);
  if (const auto* message = event.as<events::DirectMessage>()) {
    if (direct_.take(*message)) return;
    // Without the ordering service, this member has sent no ordered event.
    if (const auto request = read_message<order::TopicsRequest>(message->content)) {
      const order::TopicsResponse none{request->id,
                                       is_own_log(request->run, request->first + request->count)};
      return direct_.reply({.at = message->at, .cookie = message->cookie, .fleet = message->fleet},
                           as_bytes(encode_fields(none)));
    }
  } else if (const auto* gap = event.as<events::Gap>()) {
    for (Service* service : services_) service->on_gap(*gap);
  } else if (const auto* trace = event.as<events::Trace>()) {
    for (Service* service : services_) service->on_trace(*trace);
  }
  deliver(event);
  if (const auto* query = event.as<events::Query>()) queries_.on_event(*query);
  if (const auto* ack = event.as<events::QueryAck>()) queries_.on_event(*ack);
  if (const auto* response = event.as<events::QueryResponse>()) queries_.on_event(*response);
  if (const auto* done = event.as<events::QueryDone>()) queries_.on_event(*done);
  if (const auto* claim = event.as<events::Conflict>()) conflicts_.on_conflict(event.at, *claim);
}

std::vector<Bytes> Member::verified_parts(const events::User& user) const {
  std::vector<Bytes> parts;
  if (!user.stamp.empty()) {
    for (const Service* service : services_) service->add_verified_parts(user, parts);
  } else if (context_.gate.enabled()) {
    parts.push_back(signed_part(user.payload));
  }
  return parts;
}

bool Member::is_own_log(std::uint32_t run, std::uint64_t events) const {
  return (run | LogId::fleet_bit) == (first_run_ | LogId::fleet_bit) &&
         first_run_ == engine_.run() && events <= engine_.log_events(LogId{.run = run}.is_fleet());
}

void Member::set_policy(Policy policy) {
  context_.gate.set_policy(std::move(policy));
  for (Service* service : services_) service->on_policy();
}

void Member::route_with_policy(Instant at, events::User user) {
  // Only its service can verify a stamped event. Auxiliary ones include periodic heartbeats.
  if (!user.stamp.empty()) {
    if (!user.auxiliary)
      context_.gate.deny({CommandKind::event, user.name}, Denial::unsupported_delivery);
    return;
  }
  const auto payload = context_.gate.admit({CommandKind::event,
                                            user.name,
                                            {},
                                            as_text(user.payload),
                                            large_events_.digest(signed_part(user.payload))});
  if (payload) {
    user.payload = as_bytes(*payload);
    return deliver({at, user});
  }
  // The sender's agent has acknowledged the event, and other members may have accepted it.
  if (user.sender != 0 && context_.gate.denied_only_here())
    deliver({at, events::Gap{.count = 1, .sender = user.sender}});
}

void Member::route_with_policy(Instant at, events::Query query) {
  const std::string_view filters = query.filter_count == 0 ? "" : as_text(query.filters);
  const auto payload =
      context_.gate.admit({CommandKind::query, query.name, filters, as_text(query.payload)});
  if (!payload) return;
  query.payload = as_bytes(*payload);
  deliver({at, query});
  queries_.on_event(query, context_.gate.signer());
}

void Member::apply(const Event& event, const events::Member& row) {
  // Only this member's leave has made that peer move, so it has neither left nor failed.
  if (standing_.has_moved(row.endpoint)) return;
  const MemberView earlier = mirror_.find(row.name).value_or(MemberView{});
  const MemberStatus before = earlier.status;
  join_loop_.on_member(row, before, earlier.endpoint);
  mirror_.apply(row);
  for (Service* service : services_) service->on_member(row);
  queries_.on_member(row.name, is_live_status(before));
  conflicts_.on_member(event.at, row);
  join_monitor_.on_member();
  if (row.change == MemberEventKind::reap && before == MemberStatus::failed && has_logs(earlier))
    lost_abilities_ = lost_abilities_.value_or(UINT8_MAX) & earlier.versions.abilities;
  // A peer that joins shows that this member is not cut off.
  if (row.change == MemberEventKind::join && row.name != name_ && !context_.host.hosts(row.name))
    lost_abilities_.reset();
  context_.host.on_member(event, before);
}

void Member::begin_departure(Course course) {
  if (course == Course::leaves) standing_.begin_leave();
  if (std::exchange(course_, std::max(course_, course)) != Course::stays) return;
  join_loop_.stop();
  keep_offering();
}

void Member::leave(CommandQueue::OnDone done) {
  begin_departure(Course::leaves);
  context_.commands.send(commands::Leave{}, std::move(done));
}

void Member::keep_offering() {
  // The report of another member has no abilities. Passing it on would keep it alive forever.
  const bool has_reaped = lost_abilities_.value_or(0) != 0;
  const Handover remote =
      context_.fleet != nullptr ? context_.fleet->without_remote_ack() : Handover::no_peer;
  if (course_ == Course::leaves)
    standing_.ask_peers(has_reaped || remote == Handover::peers_failed ||
                        (context_.fleet != nullptr && context_.fleet->has_lost_other_cells()) ||
                        (mirror_.size() <= cut_off_members_max && lists(MemberStatus::failed)));
  context_.commands.send(commands::OfferLogs{}, [this, remote](const events::Done& logs) {
    Handover result = logs.number > 0 ? without_ack() : Handover::acked;
    if (logs.event > 0) result = std::max(result, remote);
    bool has_fleet_data = logs.event > 0;
    if (course_ == Course::stops) result = Handover::acked;  // it has awaited the acks instead
    for (Service* service : services_) {
      const Handover custody = service->offer();
      has_fleet_data |= custody != Handover::acked;
      // Peers that stop too take no custody, but can still confirm the data.
      if (course_ != Course::stops || service->handover() != Handover::acked)
        result = std::max(result, custody);
    }
    if (has_fleet_data && result != Handover::unacked && course_ == Course::leaves &&
        context_.fleet != nullptr && context_.fleet->bypass_bridges())
      result = Handover::unacked;
    if (course_ == Course::ended) return;
    if (!on_custody_ || (result == Handover::unacked && context_.host.now() < custody_until_))
      return next_offer_.after(offer_interval);
    course_ = Course::ended;
    std::exchange(on_custody_, {})(result);
  });
}

void Member::finish_events(std::function<void(Handover)> done) {
  begin_departure(Course::stops);
  custody_until_ = context_.host.now() + broadcast_timeout_;
  context_.commands.send(commands::FinishEvents{}, [this, done](const events::Done& answer) {
    const auto in_fleet = [this](Handover cell) {
      return context_.fleet != nullptr ? context_.fleet->in_fleet(cell) : cell;
    };
    if (course_ == Course::leaves) {
      on_custody_ = [=](Handover custody) { done(in_fleet(custody)); };
      return next_offer_.after({});
    }
    const Handover logs = answer.result != CommandResult::ok ? Handover::unacked
                          : answer.number > 0                ? without_ack()
                                                             : Handover::acked;
    Handover data = Handover::acked;
    for (const Service* service : services_) data = std::max(data, service->handover());
    if (data == Handover::acked || std::max(logs, data) == Handover::unacked) {
      course_ = Course::ended;
      return done(in_fleet(std::max(logs, data)));
    }
    // Only logs are known to have the data, and a restarted member would not load it from them.
    // Bridges that return meanwhile have not been awaited, so the results are fixed now.
    on_custody_ = [this, done, taken = in_fleet(logs),
                   left = in_fleet(std::max(logs, data))](Handover custody) {
      const bool refused = std::ranges::count(services_, Handover::refused, &Service::handover) > 0;
      done(custody == Handover::acked ? taken : refused ? Handover::refused : left);
    };
    next_offer_.after({});
  });
}

// A member that lists failed peers itself knows when they return or are removed.
void Member::on_peer_lists_failed() {
  if (!has_unlisted_peers() && mirror_.size() <= cut_off_members_max &&
      !lists(MemberStatus::failed))
    lost_abilities_ = 0;
}

bool Member::lists(MemberStatus status, std::uint8_t without) const {
  return mirror_.any_of({.statuses = {status}, .with = ability_logs, .without = without},
                        [this](const MemberView& row) {
                          return row.name != name_ && !context_.host.hosts(row.name) &&
                                 !standing_.leaves(row.endpoint);
                        });
}

// Failed peers may only be cut off.
Handover Member::without_ack(std::uint8_t without) const {
  if (lists(MemberStatus::alive, without)) return Handover::unacked;
  const bool reaped = lost_abilities_ && (*lost_abilities_ & without) == 0;
  return reaped || lists(MemberStatus::failed, without) ? Handover::peers_failed
                                                        : Handover::no_peer;
}

}  // namespace starling::member
