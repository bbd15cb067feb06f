#include "node/order/publisher.h"

#include "core/serf/event_limits.h"
#include "wire/log_event.h"
#include "wire/log_messages.h"

namespace starling::order {

namespace {

constexpr Duration default_timeout = std::chrono::seconds(5);
constexpr Duration timeout_max = std::chrono::hours(1);
constexpr Duration reserved_retry_interval = std::chrono::seconds(3);
// The memory that a call needs beyond its body.
constexpr std::size_t call_overhead_bytes = 192;

constexpr std::uint64_t number_step_max = 1u << 20;

std::uint64_t nanoseconds_of(Instant time) {
  return static_cast<std::uint64_t>(time.time_since_epoch().count());
}

// The result lacks a borrowed payload.
BatchEntry entry_of(const Client::Call& call) {
  Reader in(as_bytes(call.body));
  return read_entry(in);
}

std::pmr::string body_of(const BatchEntry& entry, BlockCache& memory) {
  std::pmr::string body(&memory);
  const std::size_t bytes_max = entry_bytes_max(entry);
  body.resize_and_overwrite(bytes_max, [&](char* data, std::size_t) {
    Writer out(std::as_writable_bytes(std::span(data, bytes_max)));
    put_entry(entry, out);
    CHECK(out.ok());
    return out.size();
  });
  return body;
}

// Combines the outcomes of one commit's calls, one for each group.
struct CommitOutcomes final : OutcomeListener {
  void on_outcome(std::uint64_t tag, const Outcome& outcome) override {
    if (!outcome.error.empty()) error = outcome.error;
    uncertain |= outcome.uncertain;
    if (--left == 0) listener->on_outcome(tag, {.error = error, .uncertain = uncertain});
  }
  std::shared_ptr<OutcomeListener> listener;
  std::size_t left = 0;
  std::string error;
  bool uncertain = false;
};

// Delays the outcome of an optimistic event until its tentative copy has returned the payload.
struct LentOutcome final : OutcomeListener {
  void on_outcome(std::uint64_t tag, const Outcome& given) override {
    if (given.order != Order::none) {
      outcome = given;
      outcome.error = error = given.error;
    }
    if (--left == 0) listener->on_outcome(tag, outcome);
  }
  std::shared_ptr<OutcomeListener> listener;
  int left = 2;
  Outcome outcome;
  std::string error;
};

}  // namespace

// Returns why the publication is invalid, or an empty string.
std::string Publisher::check(const Publication& event) const {
  const auto exceeds = [](const char* what, std::size_t limit) {
    return std::string(what) + " exceeds limit of " + std::to_string(limit) + " bytes";
  };
  const bool total = event.order == Order::total;
  if (event.order == Order::none) return "the order must be fifo, causal, time or total";
  if (event.topic.size() > topic_bytes_max) return exceeds("topic", topic_bytes_max);
  if (event.name.size() > event_name_bytes_max) return exceeds("event name", event_name_bytes_max);
  if (event.client_id.size() > client_id_bytes_max)
    return exceeds("client id", client_id_bytes_max);
  if (event.name.size() + event.payload.size() > sequenced_bytes_max) {
    return exceeds("ordered event", sequenced_bytes_max);
  }
  if (state_.live_serf_peers > 0 && !event.starling_only) {
    const std::size_t limit = state_.options.serf_event_bytes_max;
    // The Lamport time is assigned later, so assume its longest encoding.
    if (const auto error =
            check_size({event.name.size(), event.payload.size(), LamportTime{UINT64_MAX}}, limit)) {
      const LimitText text = to_text(*error, limit);
      return std::string(text.before) + std::to_string(text.limit) + std::string(text.after);
    }
  }
  if (!total && !event.client_id.empty()) return "a client id requires total order";
  if (state_.is_verified(event.topic) && (!total || event.optimistic)) {
    return "topic " + in_quotes(event.topic) +
           (total ? " is in order_verified and does not allow optimistic delivery"
                  : " accepts only sequenced events (order_verified): send it in total order");
  }
  if (total && event.optimistic && event.timeout > optimistic_time_max) {
    return "the timeout of an optimistic event must be at most 1m";
  }
  if (!state_.options.authorize) return {};
  Delivery delivery{
      .order = event.order, .topic = event.topic, .name = event.name, .payload = event.payload};
  return state_.options.authorize(
      {Authorization::Stage::publish, event.client_id, event.optimistic || event.fallback},
      delivery);
}

std::expected<void, std::string> Publisher::publish(Publication event,
                                                    std::shared_ptr<OutcomeListener> listener,
                                                    std::uint64_t tag) {
  if (event.topic == "@") event.topic = state_.options.self;
  if (std::string error = check(event); !error.empty()) return std::unexpected(std::move(error));
  if (event.order != Order::total) {
    const std::pmr::string dependencies =
        event.order == Order::causal ? holdback_.take_dependencies() : std::pmr::string();
    const std::uint64_t timestamp = holdback_.next_timestamp();
    commands::UserEvent command{.name = event.name};
    (event.borrowed ? command.borrowed_payload : command.payload) = event.payload;
    broadcast({.kind = StampKind{std::to_underlying(event.order)},
               .topic = event.topic,
               .timestamp = timestamp,
               .dependencies = {as_bytes(dependencies)}},
              command,
              {.listener = std::move(listener),
               .tag = tag,
               .outcome = {.order = event.order, .timestamp = timestamp}});
    return {};
  }
  const std::optional<GroupId> owner = state_.directory.owner(event.topic, state_.now.at);
  const Duration timeout =
      event.timeout > Duration::zero() ? std::min(event.timeout, timeout_max) : default_timeout;
  Client::Call call{.body = std::pmr::string(&state_.memory),
                    .deadline = state_.now.at + timeout,
                    .patience = event.optimistic || event.fallback ? Duration::zero() : timeout,
                    .listener = std::move(listener),
                    .tag = tag,
                    .fallback = event.fallback && !state_.is_verified(event.topic),
                    .optimistic = event.optimistic,
                    .borrowed = event.borrowed ? event.payload : Bytes()};
  const BatchEntry entry{
      .run = state_.run,
      .number = next_number(),
      .sender = state_.options.self,
      .topic = event.topic,
      .name = event.name,
      .client_id = event.client_id,
      .copy_timestamp = call.fallback || call.optimistic ? holdback_.next_timestamp() : 0,
      .payload = event.borrowed ? Bytes() : event.payload};
  call.body = body_of(entry, state_.memory);
  std::shared_ptr<LentOutcome> lender;
  if (call.optimistic && event.borrowed) {
    lender = std::make_shared<LentOutcome>();
    lender->listener = std::exchange(call.listener, lender);
  }
  if (call.optimistic) broadcast_copy(StampKind::tentative, call, {.tag = tag, .lender = lender});
  add_call(owner, entry.number, std::move(call));
  return {};
}

// Returns the groups that may store this name. Sequencers that have left may only be restarting.
std::vector<GroupId> Publisher::groups_with(std::string_view name) const {
  std::map<GroupId, TopicList> known = state_.directory.groups(state_.now.at);
  for (const auto& [id, group] : state_.groups) {
    if (!group.retired) known.emplace(id, group.topics);
  }
  const std::string_view prefix = name.substr(std::min(name.size(), reservation_name.size()));
  std::vector<GroupId> groups;
  for (const auto& [id, topics] : known) {
    if (!name.starts_with(reservation_name) ||
        matched_prefix_length(topics, prefix).value_or(SIZE_MAX) < prefix.size())
      groups.push_back(id);
  }
  return groups;
}

std::expected<void, std::string> Publisher::commit(std::string_view name,
                                                   const std::optional<Cursor>& cursor,
                                                   std::shared_ptr<OutcomeListener> listener,
                                                   std::uint64_t tag) {
  if (name.empty() || name.size() > consumer_name_bytes_max) {
    return std::unexpected("a consumer name must have 1 to " +
                           std::to_string(consumer_name_bytes_max) + " bytes");
  }
  if (cursor && name.starts_with(reservation_name))
    return std::unexpected("a consumer name must not begin with " + in_quotes(reservation_name));
  std::map<GroupId, std::optional<Position>> commits;
  if (cursor) {
    for (const auto& [group, position] : *cursor) {
      // 0-0 is also the text of an empty cursor, whose group need not exist.
      const bool placeholder = position == Position{} && !state_.groups.contains(group);
      if (group != GroupId::local && !placeholder) commits[group] = position;
    }
  } else {
    for (const GroupId group : groups_with(name)) commits[group];
    if (commits.empty() && name.starts_with(reservation_name))
      return std::unexpected("no sequencer with a shorter prefix is known; start it first");
  }
  // A commit with nothing to store ends at the next poll.
  if (commits.empty()) commits[GroupId::local];
  const auto outcomes = std::make_shared<CommitOutcomes>();
  outcomes->listener = std::move(listener);
  outcomes->left = commits.size();
  for (const auto& [group, position] : commits) {
    const Duration timeout = group == GroupId::local ? Duration::zero() : default_timeout;
    Client::Call call{.kind = Request::Kind::commit,
                      .deadline = state_.now.at + timeout,
                      .patience = timeout,
                      .listener = outcomes,
                      .tag = tag};
    append_fields(Commit{name, position}, call.body);
    add_call(group, ++last_number_, std::move(call));
  }
  return {};
}

void Publisher::broadcast(Stamp stamp, commands::UserEvent event, OrderState::Broadcast pending) {
  stamp.sender = state_.options.self;
  // A tentative event and its withdrawal have the run of their submission.
  if (stamp.kind <= StampKind::time) {
    stamp.run = state_.run;
    pending.topic = hash_topic(stamp.topic);
  }
  if (stamp.kind <= StampKind::causal) stamp.number = ++last_fifo_number_;
  stamp_.clear();
  append_fields(stamp, stamp_);
  event.stamp = stamp_;
  event.auxiliary = stamp.kind > StampKind::time;
  state_.broadcast(event, std::move(pending));
}

void Publisher::broadcast_copy(StampKind kind, const Client::Call& call,
                               OrderState::Broadcast pending) {
  const BatchEntry entry = entry_of(call);
  commands::UserEvent event{.name = entry.name};
  if (kind != StampKind::withdrawn) {
    event.payload = entry.payload;
    event.borrowed_payload = call.borrowed;
  }
  broadcast({.kind = kind,
             .topic = entry.topic,
             .run = entry.run,
             .timestamp = entry.copy_timestamp,
             .fallback = kind == StampKind::fifo},
            event, std::move(pending));
}

void Publisher::on_broadcast_done(const events::Done& done) {
  OrderState::Broadcast pending = std::move(state_.broadcasts.front());
  state_.broadcasts.pop_front();
  (pending.of_sequencer ? state_.sequencer_bytes : state_.publication_bytes) -= pending.bytes;
  const bool ok = done.result == CommandResult::ok;
  if (ok && pending.topic) history_.add(*pending.topic, done.event);
  if (pending.lender) pending.lender->on_outcome(pending.tag, {});
  if (!pending.listener) {
    if (!ok || done.number == 0) return;
    return state_.host.log(Host::Severity::warning, "order-serf",
                           "Serf members will not receive the event: members=" +
                               std::to_string(done.number) + " reason=" + std::string(done.text));
  }
  ++(ok ? state_.counters.published : state_.counters.publish_failures);
  if (ok) {
    pending.outcome.serf_members_missed = done.number;
  } else {
    pending.outcome.error = done.text.empty() ? to_text(done.result) : done.text;
  }
  pending.listener->on_outcome(pending.tag, pending.outcome);
}

TopicsResponse Publisher::topics_for(const TopicsRequest& request) const {
  if (!state_.host.is_own_log(request.run, request.first + request.count)) return {request.id};
  // The member's other log has no ordered event.
  if (LogId{.run = request.run}.is_fleet() != state_.host.in_fleet()) return {request.id, true};
  const TopicHistory::Range events{request.first, request.first + request.count};
  LostTopics topics = history_.topics_in(events);
  if (!topics) return {request.id};
  // A peer can miss the start of an event that the engine has not yet completed.
  for (const OrderState::Broadcast& pending : state_.broadcasts) {
    if (history_.end() >= events.end || topics->size() > TopicsResponse::topics_max) break;
    if (pending.topic && std::ranges::find(*topics, *pending.topic) == topics->end())
      topics->push_back(*pending.topic);
  }
  if (topics->size() > TopicsResponse::topics_max) return {request.id};
  return {request.id, true, std::move(*topics)};
}

void Publisher::add_call(std::optional<GroupId> group, std::uint64_t number, Client::Call call) {
  state_.publication_bytes += call.bytes() + call_overhead_bytes;
  if (!group || !waiting_.empty()) return waiting_.push_back({group, number, std::move(call)});
  clients_.try_emplace(*group, state_, *group).first->second.add(number, std::move(call));
}

// After a revert of this member's memory, a new event must not pass for the retry of an old one.
std::uint64_t Publisher::next_number() {
  if (std::exchange(numbered_at_, state_.now.at) != state_.now.at)
    last_number_ += Rng(nanoseconds_of(state_.now.at)).next() % number_step_max;
  return ++last_number_;
}

// A sequencer takes a number that the run has passed for a sign of a revert.
std::uint64_t Publisher::renumber(Client::Call& call) {
  const std::uint64_t number = next_number();
  if (call.kind != Request::Kind::submit) return number;
  BatchEntry entry = entry_of(call);
  entry.number = number;
  state_.publication_bytes -= call.bytes();
  call.body = body_of(entry, state_.memory);
  state_.publication_bytes += call.bytes();
  return number;
}

// The random numbers were reverted too, but the time was not, to the nanosecond.
void Publisher::begin_run() {
  state_.run =
      make_run(state_.options.self, Rng(state_.rng.next() ^ nanoseconds_of(state_.now.at)).next());
  last_fifo_number_ = 0;
}

void Publisher::submit_again(GroupId group, Client::Call call) {
  BatchEntry entry = entry_of(call);
  if (entry.run == state_.run) begin_run();
  if (call.optimistic) broadcast_copy(StampKind::withdrawn, call, {});
  entry.run = state_.run;
  entry.number = ++last_number_;
  call.body = body_of(entry, state_.memory);
  call.forget_attempts();
  add_call(group, entry.number, std::move(call));
}

// The owner of a reserved prefix may be restarting, so its events wait for it. Later ones wait with
// them, because they could otherwise reach the owner first.
Instant Publisher::route_waiting() {
  const Instant now = state_.now.at;
  std::map<std::string, GroupId> refusing;  // by reserved prefix
  const bool retries =
      std::ranges::any_of(waiting_, [now](const Waiting& each) { return each.retry_at <= now; });
  for (Waiting& each : waiting_) {
    if (retries) each.retry_at = Instant::max();
    if (each.retry_at != Instant::max()) refusing.insert(each.refusal);
  }
  // A refused event returns behind those that were published in the meantime.
  if (!std::ranges::is_sorted(waiting_, {}, &Waiting::number))
    std::ranges::sort(waiting_, {}, &Waiting::number);
  Instant due = Instant::max();
  std::vector<std::pair<Client::Call, std::size_t>> expired;
  for (Waiting& next : std::exchange(waiting_, {})) {
    std::size_t reserved = 0;
    if (next.call.kind == Request::Kind::submit && (!next.group || !refusing.empty())) {
      const std::string_view topic = entry_of(next.call).topic;
      if (!next.group) next.group = state_.directory.owner(topic, now);
      for (const auto& [prefix, group] : refusing) {
        if (next.group == group && topic.starts_with(prefix)) reserved = prefix.size();
      }
      if (reserved > 0) next.group.reset();
    }
    if (next.group) {
      Client& client = clients_.try_emplace(*next.group, state_, *next.group).first->second;
      const std::uint64_t number = renumber(next.call);
      client.add(number, std::move(next.call));
    } else if (next.call.deadline <= now) {
      expired.emplace_back(std::move(next.call), reserved);
    } else {
      due = std::min({due, next.call.deadline, next.retry_at});
      waiting_.push_back(std::move(next));
    }
  }
  for (auto& [call, reserved] : expired) {
    const Response refusal{.status = Response::Status::elsewhere,
                           .position = {.counter = reserved}};
    on_end(GroupId::local, call, reserved > 0 ? &refusal : nullptr);
  }
  return expired.empty() || waiting_.empty() ? due : now;
}

// Returns false unless the call now waits for the owner of a reserved prefix.
bool Publisher::await_owner(GroupId group, std::uint64_t number, Client::Call& call,
                            const Response* response) {
  if (response == nullptr || response->status != Response::Status::elsewhere ||
      response->position.counter == 0 || call.kind != Request::Kind::submit)
    return false;
  const std::string_view topic = entry_of(call).topic;
  if (state_.directory.owner(topic, state_.now.at).value_or(group) != group) return false;
  std::pair refusal(std::string(topic.substr(0, response->position.counter)), group);
  call.forget_attempts();
  waiting_.push_back({std::nullopt, number, std::move(call), std::move(refusal),
                      state_.now.at + reserved_retry_interval});
  return true;
}

std::string Publisher::error_of(GroupId id, const Client::Call& call,
                                const Response* response) const {
  if (response == nullptr) {
    if (id == GroupId::local)
      return "no sequencer serves the topic; start an agent with -sequencer";
    const Group* const group = state_.find_group(id);
    if (group == nullptr) return "timed out: no sequencer is serving; check the sequencers' logs";
    if (call.kind == Request::Kind::commit &&
        !state_.directory.groups(state_.now.at).contains(id)) {
      return "timed out: the sequencers for " + in_quotes(list_text(group->topics)) +
             " have left; start one, or if they are retired, run 'starling topics -skip' with one "
             "of their topics";
    }
    if (call.was_queued) {
      return "timed out in the queue to sequencer " + group->leader +
             "; publish more slowly, or raise the timeout";
    }
    return "timed out waiting for sequencer " + group->leader +
           ": it is unreachable, or its journal is unavailable";
  }
  switch (response->status) {
    case Response::Status::ok:
    case Response::Status::duplicate:
      return {};
    case Response::Status::too_large:
      return "ordered event exceeds the journal's limit of " +
             std::to_string(response->position.counter) + " bytes";
    case Response::Status::elsewhere:
      if (id != GroupId::local)
        return "the topic has moved to another sequencer; publish the event again";
      return "the topic is reserved for a sequencer that is gone; start it, or release its topics "
             "with 'starling topics -delete-consumer " +
             std::string(reservation_name)
                 .append(entry_of(call).topic.substr(0, response->position.counter)) +
             "'";
    case Response::Status::expired:
      return "the sequencer no longer retains the time of the first attempt";
    case Response::Status::denied:
      return "Command denied by policy: see the log of the sequencer";
    case Response::Status::too_many_consumers:
      return "the sequencer has too many durable consumers; delete unused ones";
    case Response::Status::journal_full:
      return "the journal is full; see the log of the sequencer";
    case Response::Status::stale_run:
      return "the first attempt was not stored, and later events have been sequenced; publish the "
             "event again";
    case Response::Status::unknown_consumer:
      return "invalid response from the sequencer";
  }
  std::unreachable();
}

// `group` is GroupId::local for a call that had no group.
void Publisher::on_end(GroupId group, Client::Call& call, const Response* response) {
  state_.publication_bytes -= call.bytes() + call_overhead_bytes;
  const bool is_commit = call.kind == Request::Kind::commit;
  if (!is_commit && response != nullptr && response->status == Response::Status::stale_run) {
    // If the later event is this publisher's own, there was no revert: the response to the first
    // attempt was lost. The event must not follow its successor.
    const std::uint64_t later = response->position.counter;
    if (later == 0 || !clients_.at(group).may_have_had(later))
      return submit_again(group, std::move(call));
  }
  const std::string error =
      is_commit && group == GroupId::local ? "" : error_of(group, call, response);
  Outcome outcome{.error = error, .order = Order::total, .group = group};
  if (response == nullptr) {
    outcome.uncertain = call.sent_after.has_value();
  } else if (error.empty()) {
    outcome.position = response->position;
    outcome.serf_members_missed = response->serf_members_missed;
    outcome.duplicate = response->status == Response::Status::duplicate;
  } else {
    // An earlier attempt may wait in the sequencer's queue.
    outcome.uncertain = response->status == Response::Status::expired ||
                        response->status == Response::Status::journal_full;
  }
  if (is_commit) return call.listener->on_outcome(call.tag, outcome);

  const bool too_large = response != nullptr && response->status == Response::Status::too_large;
  const bool denied = response != nullptr && response->status == Response::Status::denied;
  if (!error.empty() && call.fallback && !too_large && !denied) {
    ++state_.counters.fallbacks;
    const BatchEntry entry = entry_of(call);
    return broadcast_copy(StampKind::fifo, call,
                          {.listener = std::move(call.listener),
                           .tag = call.tag,
                           .outcome = {.order = Order::fifo, .timestamp = entry.copy_timestamp}});
  }
  if (call.optimistic && (outcome.duplicate || (!error.empty() && !outcome.uncertain))) {
    broadcast_copy(StampKind::withdrawn, call, {});
  }
  ++(error.empty() ? state_.counters.published : state_.counters.publish_failures);
  call.listener->on_outcome(call.tag, outcome);
}

void Publisher::on_frame(const ReplyTo& from, const Frame& frame) {
  for (auto& [group, client] : clients_) client.on_frame(from, frame);
}

Instant Publisher::poll() {
  for (auto& [group, client] : clients_) {
    client.finish_calls(
        [this](GroupId id, std::uint64_t number, Client::Call& call, const Response* response) {
          if (!await_owner(id, number, call, response)) on_end(id, call, response);
        });
  }
  Instant due = route_waiting();
  for (auto& [group, client] : clients_) due = std::min(due, client.flush());
  std::erase_if(clients_, [](const auto& entry) { return entry.second.idle(); });
  return due;
}

std::size_t Publisher::size() const {
  std::size_t count = waiting_.size();
  for (const auto& [group, client] : clients_) count += client.size();
  return count;
}

}  // namespace starling::order
