#include "node/order/subscriber.h"
#include "core/api/cluster_time.h"
#include "core/api/events.h"

#include <algorithm>
#include <ranges>

namespace starling::order {

namespace {

constexpr Duration progress_interval = std::chrono::seconds(1);
// The pause after a fetch that returned nothing, as a deposed leader's does.
constexpr Duration fetch_retry_interval = std::chrono::milliseconds(100);
constexpr Duration registration_retry_interval = std::chrono::seconds(1);
constexpr Duration name_warning_delay = std::chrono::seconds(5);
// As many as a journal stores. A name that is forgotten only receives a needless gap.
constexpr std::size_t committed_names_max = 1'024;

}  // namespace

// ---- Subscribers --------------------------------------------------------------------------------

void Subscribers::on_frame(const ReplyTo& from, const Frame& frame) {
  for (auto& [group, client] : clients_) client.on_frame(from, frame);
}

void Subscribers::on_fetched(GroupId group, std::uint64_t number, const Client::Call& call,
                             const Response& response) {
  // A subscriber cancels its fetches before it ends.
  Subscriber& subscriber = *all_.at(call.tag);
  Subscriber::Place& place = subscriber.places_.at(group);
  CHECK(place.fetch == number);
  place.fetch = 0;
  place.fetch_at = state_.now.at + fetch_retry_interval;
  ++state_.arrivals;
  if (response.status == Response::Status::unknown_consumer) {
    if (place.name == Subscriber::Name::unasked) place.name = Subscriber::Name::absent;
    return;
  }
  if (response.status == Response::Status::journal_full) {
    place.fetch_at = state_.now.at + registration_retry_interval;
    return state_.host.log(Host::Severity::warning, "order-consumers",
                           "Consumer waits for space in the journal: name=" +
                               in_quotes(subscriber.subscription_.name) +
                               "; see the log of the sequencer");
  }
  if (response.status == Response::Status::too_many_consumers) {
    place.fetch_at = state_.now.at + registration_retry_interval;
    return state_.host.log(Host::Severity::warning, "order-consumers",
                           "Sequencer has too many named consumers: waiting=" +
                               in_quotes(subscriber.subscription_.name) +
                               "; delete unused ones with 'starling topics -delete-consumer'");
  }
  Unverified received{group, number, call.tag, {}, response.body};
  // The connection's buffer may have grown for other responses, which this one must not retain.
  Buffer taken = needs_digest(response.body) ? clients_.at(group).take_response() : Buffer();
  if (!taken.empty() && taken.capacity() <= 2 * response.body.size()) {
    received.storage = state_.host.share(std::move(taken));
  } else {
    auto copy = std::make_shared<std::string>(as_text(response.body));
    received.body = as_bytes(*copy);
    received.storage = std::move(copy);
  }
  place.fetch = number;
  if (!try_verify(received)) unverified_.push_back(std::move(received));
}

// Returns false if the response has to wait. Its fetch may have been canceled meanwhile.
bool Subscribers::try_verify(const Unverified& response) {
  const auto found = all_.find(response.subscriber);
  if (found == all_.end() || found->second->places_.at(response.group).fetch != response.fetch)
    return true;
  Reader in(response.body);
  read_sized(in, stamp_bytes_max);
  if (!state_.host.may_verify_response(response.storage, in.rest())) return false;
  verify(response, *found->second);
  return true;
}

void Subscribers::verify(const Unverified& response, Subscriber& subscriber) {
  const GroupId group = response.group;
  Subscriber::Place& place = subscriber.places_.at(group);
  place.fetch = 0;
  const std::uint64_t arrival = ++state_.arrivals;
  Reader in(response.body);
  const Decoded<BatchStamp> stamp = read_message<BatchStamp>(read_sized(in, stamp_bytes_max));
  if (!stamp || stamp->topics != list_text(state_.groups.at(group).topics) ||
      !state_.has_valid_token(TokenKeys::Purpose::fetch, *stamp, in.rest())) {
    return state_.reject("response", "invalid token");
  }
  const Decoded<Fetched> fetched = read_message<Fetched>(in.rest());
  if (!fetched) return state_.reject("response", "malformed");
  std::deque<ReceivedBatch> batches;
  Position position = fetched->start;
  for (const Bytes bytes : fetched->batches) {
    const Decoded<Batch> batch = decode_batch(bytes);
    if (!batch || !batch->contains(position)) return state_.reject("response", "malformed");
    position = batch->end();
    batches.push_back({.storage = response.storage,
                       .batch = *batch,
                       .arrival = arrival,
                       .shareable = &bytes.back() == &response.body.back(),
                       .fetched = true});
  }
  if (std::max(position, fetched->head).epoch > state_.epoch_limit())
    return state_.reject("response", "epoch above the limit");
  Position& head = state_.groups.at(group).head;
  head = std::max(head, fetched->head);
  place.response_bytes = response.body.size();
  subscriber.apply_fetched(group, place, *fetched, std::move(batches));
  if (subscriber.subscription_.on_fetched) subscriber.subscription_.on_fetched();
}

Instant Subscribers::poll() {
  std::erase_if(unverified_, [this](const Unverified& response) { return try_verify(response); });
  // Further responses wait at their sequencers, because they can arrive faster than they are
  // verified.
  const bool may_read = unverified_.empty();
  for (auto& [group, client] : clients_) {
    if (!may_read) break;
    // A fetch has no deadline, so it always has a response.
    client.finish_calls(
        [this](GroupId id, std::uint64_t number, Client::Call& call, const Response* response) {
          on_fetched(id, number, call, *response);
        });
  }
  // A callback may create and destroy subscribers, including its own.
  for (auto at = all_.begin(); at != all_.end();) {
    const auto [number, subscriber] = *at;
    if (subscriber->idle_since_ &&
        (*subscriber->idle_since_ != state_.arrivals || state_.now.at >= subscriber->wake_at_)) {
      subscriber->idle_since_.reset();
      if (const auto on_ready = subscriber->subscription_.on_ready) on_ready();
    }
    at = all_.upper_bound(number);
  }
  Instant due = unverified_.empty() ? Instant::max() : state_.now.at;
  for (const auto& [number, subscriber] : all_) {
    if (subscriber->idle_since_) due = std::min(due, subscriber->wake_at_);
  }
  for (auto& [group, client] : clients_) due = std::min(due, client.flush());
  return due;
}

bool Subscribers::skip(GroupId id) {
  bool skipped = false;
  for (const auto& [number, subscriber] : all_) {
    if (!subscriber->waits_for(id)) continue;
    const Group& group = state_.groups.at(id);
    Subscriber::Place& place = subscriber->places_.at(id);
    clients_.at(id).cancel(std::exchange(place.fetch, 0));
    if (place.name == Subscriber::Name::unasked) place.name = Subscriber::Name::absent;
    const auto next = group.recent.upper_bound(place.position);
    const bool has_next = place.located && next != group.recent.end();
    subscriber->set_gap(id, place, place.position,
                        has_next ? next->second.batch.previous : group.head, 0);
    skipped = true;
  }
  ++state_.arrivals;
  return skipped;
}

bool Subscribers::skip_unknown_groups(std::string_view topic) {
  bool skipped = false;
  for (const auto& [number, subscriber] : all_) {
    const bool waits = !subscriber->unknown_.empty() ||
                       std::ranges::count(subscriber->places_ | std::views::values,
                                          Subscriber::Name::absent, &Subscriber::Place::name) > 0;
    if (!waits || !subscriber->matches(topic)) continue;
    skipped = subscriber->skips_unknown_ = true;
  }
  ++state_.arrivals;
  return skipped;
}

void Subscribers::forget(GroupId group) {
  for (const auto& [number, subscriber] : all_) {
    auto place = subscriber->places_.extract(group);
    if (place && subscriber->delivery_.group == group) subscriber->forgotten_ = std::move(place);
    subscriber->groups_seen_ = 0;
  }
  std::erase_if(unverified_, [group](const Unverified& each) { return each.group == group; });
  clients_.erase(group);
}

void Subscribers::on_commit(std::string_view name, const Cursor& cursor) {
  const auto local = cursor.find(GroupId::local);
  if (local == cursor.end() || local->second.epoch != local_epoch()) return;
  committed_[std::string(name)] = std::min(local->second.counter, log_.end());
  if (committed_.size() > committed_names_max)
    committed_.erase(
        std::ranges::min_element(committed_, {}, [](const auto& each) { return each.second; }));
}

void Subscribers::add_status(OrderStatus& status) const {
  for (const auto& [number, subscriber] : all_) {
    status.waiting += !subscriber->unknown_.empty() ||
                      std::ranges::any_of(subscriber->places_, [](const auto& place) {
                        return place.second.fetch != 0 || !place.second.located;
                      });
    if (subscriber->role_ == Subscriber::Role::member) continue;
    ++status.consumers;
    status.consumer_lag = std::max(status.consumer_lag, subscriber->lag());
  }
}

// ---- Subscriber ---------------------------------------------------------------------------------

Subscriber::Subscriber(Subscribers& owner, Subscription subscription, Role role)
    : owner_(owner),
      state_(owner.state_),
      subscription_(std::move(subscription)),
      role_(role),
      number_(++owner.last_number_),
      started_at_(role == Role::member && state_.options.resumed
                      ? state_.options.resumed->saved_at
                      : state_.now.at - subscription_.age.value_or(Duration::zero())),
      local_index_(subscription_.oldest && subscription_.name.empty() ? owner.log_.begin()
                                                                      : owner.log_.end()) {
  owner_.all_.emplace(number_, this);
  if (subscription_.after && !subscription_.total_only) {
    const auto local = subscription_.after->find(GroupId::local);
    if (local != subscription_.after->end()) {
      local_in_cursor_ = true;
      local_lost_ =
          local->second.epoch != owner.local_epoch() || local->second.counter > local_index_;
      if (!local_lost_) local_index_ = local->second.counter;
    }
  }
  // A journal stores no local position, and a cursor has one only after its topic's first local
  // event.
  if (!local_in_cursor_ && !subscription_.total_only) {
    local_in_cursor_ = owner.log_.has_had(0, subscription_.topic) ||
                       owner.log_.earlier.contains(subscription_.topic);
    const bool resumes = subscription_.after || !subscription_.name.empty();
    const auto read = owner.committed_.find(subscription_.name);
    if (read != owner.committed_.end()) {
      local_lost_ = owner.log_.has_had(read->second, subscription_.topic);
    } else {
      local_lost_ = resumes && local_in_cursor_;
      awaits_earlier_ = resumes && !local_in_cursor_;
    }
  }
  if (subscription_.checkpointed && state_.options.resumed) {
    awaits_earlier_ = false;
    if (std::exchange(local_lost_, false)) local_index_ = 0;
  }
  unknown_ = subscription_.after.value_or(Cursor());
  unknown_.erase(GroupId::local);
  add_places(true);
}

Subscriber::~Subscriber() {
  for (const auto& [id, place] : places_) {
    if (place.fetch != 0) owner_.clients_.at(id).cancel(place.fetch);
  }
  owner_.all_.erase(number_);
}

// Chooses the start in each group that is new to this subscriber.
void Subscriber::add_places(bool at_start) {
  groups_seen_ = state_.groups.size();
  const std::string& topic = subscription_.topic;
  for (const auto& [id, group] : state_.groups) {
    unknown_.erase(id);
    if (places_.contains(id) || (!topic.empty() && !matched_prefix_length(group.topics, topic))) {
      continue;
    }
    Place& place = places_[id];
    place.reverts = group.reverts;
    const std::optional<SavedOrder>& resumed = state_.options.resumed;
    if (role_ == Role::member && resumed && resumed->cursor.contains(id)) {
      place.position = resumed->cursor.at(id);
    } else if (role_ == Role::member) {
      place.position = group.first;
      // The group may have begun during the downtime.
      if (resumed && (resumed->joined_at || state_.live_peers == 0) && group.first.counter > 0)
        place.start = Fetch::Start::age;
    } else if (subscription_.oldest) {
      place.start = Fetch::Start::oldest;
    } else if (subscription_.age) {
      place.position = group.first;
      place.start = Fetch::Start::age;
    } else if (!subscription_.after) {
      // The leader's clock may be wrong, so it can only move the start back.
      place.position = at_start ? group.head : group.first;
      if (!at_start) place.start = Fetch::Start::age;
      if (!subscription_.name.empty()) place.name = Name::unasked;
    } else if (subscription_.after->contains(id)) {
      place.position = subscription_.after->at(id);
    } else if (!topic.empty() && !state_.directory.may_order(group.topics, topic, state_.now.at)) {
      // An event's id is a sufficient cursor for its topic, although a group with a shorter prefix
      // also matches. Otherwise the group began after the cursor, and the start is 0-0.
      place.start = Fetch::Start::oldest;
    }
    place.located = place.start == Fetch::Start::after && subscription_.name.empty();
    if (place.located && !subscription_.after) {
      moved_ = true;
      progress_at_ = {};
    }
  }
}

bool Subscriber::waits_for(GroupId id) const {
  const auto place = places_.find(id);
  return place != places_.end() && place->second.fetch != 0;
}

// A progress record guarantees to a named consumer that every known group has stored its start.
bool Subscriber::has_progress() const {
  if (!moved_ || subscription_.name.empty()) return moved_;
  return !places_.empty() &&
         std::ranges::all_of(places_, [](const auto& place) { return place.second.located; });
}

// A name that one group stores reads the other groups from their beginning, like a cursor that
// lacks them. It is new only if no group has it, including those known only from the sequencers'
// tags.
void Subscriber::settle_name(GroupId id, Place& place) {
  const std::string& topic = subscription_.topic;
  const Instant now = state_.now.at;
  const auto places = places_ | std::views::values;
  if (std::ranges::count(places, Name::settled, &Place::name) > 0) {
    const bool orders =
        topic.empty() || state_.directory.may_order(state_.groups.at(id).topics, topic, now);
    place.start = orders ? Fetch::Start::after : Fetch::Start::oldest;
    place.position = {};
    place.name = Name::settled;
    return;
  }
  if (awaited_list()) return;
  for (Place& each : places) each.name = Name::settled;
}

// Returns the topics of a group that may store the name, and has not responded. Sequencers that
// have left may only be restarting.
std::optional<TopicList> Subscriber::awaited_list() const {
  const std::map<GroupId, TopicList> advertised = state_.directory.groups(state_.now.at);
  for (const auto& [id, place] : places_) {
    const Group& group = state_.groups.at(id);
    if (places_.size() > 1 && place.name == Name::unasked &&
        (!group.retired || advertised.contains(id)))
      return group.topics;
  }
  const std::string& topic = subscription_.topic;
  for (const auto& [id, topics] : advertised) {
    if (!skips_unknown_ && !places_.contains(id) &&
        (topic.empty() || matched_prefix_length(topics, topic)))
      return topics;
  }
  return std::nullopt;
}

void Subscriber::start_fetch(GroupId id, Place& place) {
  if (place.fetch != 0) return;
  if (!place.located && place.name != Name::settled) settle_name(id, place);
  if (!place.located && place.name == Name::absent) {
    if (state_.now.at >= std::max(place.fetch_at, started_at_ + name_warning_delay)) {
      place.fetch_at = state_.now.at + registration_retry_interval;
      state_.host.log(Host::Severity::warning, "order-consumers",
                      "Named consumer waits for a sequencer that may know it: name=" +
                          in_quotes(subscription_.name) +
                          " topics=" + in_quotes(list_text(*awaited_list())) +
                          "; start it, or run 'starling topics -skip' with one of its topics");
    }
    wake_at_ = std::min(wake_at_, state_.now.at + registration_retry_interval);
    return;
  }
  if (state_.now.at < place.fetch_at) {
    wake_at_ = std::min(wake_at_, place.fetch_at);
    return;
  }
  // A start before this run stems from the wall clock, which a vote may have found slow since.
  const std::chrono::microseconds elapsed(state_.now.wall_us -
                                          std::min(state_.now.wall_us, created_.wall_us));
  const Duration step = elapsed - (state_.now.at - created_.at);
  const bool was_slow = started_at_ < created_.at && step > clock_tolerance;
  Client::Call call{.kind = Request::Kind::fetch,
                    .age_from = was_slow ? started_at_ - step : started_at_,
                    .tag = number_};
  append_fields(Fetch{.start = place.located || place.name == Name::settled ? place.start
                                                                            : Fetch::Start::stored,
                      .after = place.position,
                      .topic = subscription_.topic,
                      .name = place.located ? std::string_view() : subscription_.name},
                call.body);
  place.fetch = ++owner_.last_number_;
  owner_.clients_.try_emplace(id, state_, id).first->second.add(place.fetch, std::move(call));
  ++state_.counters.fetches;
  state_.request_poll();
}

void Subscriber::set_gap(GroupId id, Place& place, Position after, Position end,
                         std::uint64_t missed) {
  place.gap = {.kind = Delivery::Kind::gap,
               .order = Order::total,
               .topic = subscription_.topic,
               .group = id,
               .position = end,
               .after = after,
               .missed = missed};
  place.position = after;
  place.start = Fetch::Start::after;
  place.located = true;
}

void Subscriber::apply_fetched(GroupId id, Place& place, const Fetched& fetched,
                               std::deque<ReceivedBatch> batches) {
  if (!batches.empty()) place.fetch_at = {};
  if (!place.located) place.name = Name::settled;
  place.fetched = std::move(batches);
  if (fetched.gap_after)
    return set_gap(id, place, *fetched.gap_after, fetched.start, fetched.missed);
  if (!place.located) progress_at_ = {};
  moved_ |= !place.located || place.position != fetched.start;
  place.position = fetched.start;
  place.start = Fetch::Start::after;
  place.located = true;
}

// Returns true if the place has a gap or an entry to deliver.
bool Subscriber::prepare(GroupId id, Place& place) {
  while (!place.gap && place.entries.left() == 0) {
    const Group& group = state_.groups.at(id);
    const auto recent = group.recent.upper_bound(place.position);
    if (std::exchange(place.reverts, group.reverts) != group.reverts && place.located) {
      set_gap(id, place, place.position, place.position, 0);
    } else if (!place.fetched.empty()) {
      place.current = std::move(place.fetched.front());
      place.fetched.pop_front();
    } else if (place.located && recent != group.recent.end() &&
               recent->second.batch.contains(place.position)) {
      place.current = recent->second;
      if (place.fetch != 0) owner_.clients_.at(id).cancel(std::exchange(place.fetch, 0));
    } else {
      place.current = {};
      if (!place.located || place.position != group.head) start_fetch(id, place);
      return false;
    }
    if (place.gap) break;
    const Batch& batch = place.current.batch;
    place.entries = Reader(batch.entries);
    for (auto counter = batch.previous.counter; counter < place.position.counter; ++counter) {
      read_entry(place.entries);
    }
    if (place.entries.left() == 0) {
      place.position = batch.end();
      moved_ = true;
    }
  }
  return true;
}

bool Subscriber::may_read(const Place& place, const BatchEntry& entry) {
  const bool live = role_ == Role::member || !place.current.fetched;
  if (state_.host.may_read_entry(place.current.storage,
                                 matches(entry.topic) ? entry.payload : Bytes(), live))
    return true;
  postponed_ = true;
  wake_at_ = state_.now.at;
  state_.reader_waits |= live;
  return false;
}

// Returns nullptr for an event that is postponed, denied or of another topic.
const Delivery* Subscriber::read_place(GroupId id, Place& place) {
  if (place.gap) {
    delivery_ = *std::exchange(place.gap, std::nullopt);
    place.position = delivery_.position;
    return &delivery_;
  }
  const Batch& batch = place.current.batch;
  Reader rest = place.entries;
  const BatchEntry entry = read_entry(rest);
  if (!may_read(place, entry)) return nullptr;
  place.entries = rest;
  const Position before = std::exchange(place.position, {batch.epoch, place.position.counter + 1});
  moved_ = true;
  if (!matches(entry.topic)) return nullptr;
  if (role_ == Role::client && entry.name == events::benchmark_name) return nullptr;
  // A sequencer is trusted only for the topics of its group.
  if (id != GroupId::all && !matched_prefix_length(state_.groups.at(id).topics, entry.topic)) {
    state_.reject("topic=" + in_quotes(entry.topic), "outside the sequencer's topics");
    return nullptr;
  }
  delivery_ = {.order = Order::total,
               .topic = entry.topic,
               .sender = entry.sender,
               .name = entry.name,
               .payload = entry.payload,
               .time = place.current.time,
               .group = id,
               .position = place.position,
               .timestamp = batch.timestamp,
               .tentative_id = entry.copy_timestamp};
  if (place.current.shareable && may_share(batch, entry))
    delivery_.payload_owner = &place.current.storage;
  if (const auto& authorize = state_.options.authorize) {
    // The sequencer has acknowledged the event, perhaps under an earlier policy.
    if (!authorize({Authorization::Stage::read, entry.client_id}, delivery_).empty()) {
      set_gap(id, place, before, place.position, 1);
      return nullptr;
    }
  }
  if (entry.copy_timestamp != 0) unresolved_.erase({entry.run, entry.copy_timestamp});
  if (role_ == Role::member && entry.copy_timestamp != 0) {
    delivery_.already_delivered = owner_.log_.settle(entry);
  }
  return &delivery_;
}

const Delivery* Subscriber::read_local() {
  const LocalLog& log = owner_.log_;
  moved_ |= local_in_cursor_;
  if (local_lost_ || local_index_ < log.begin()) {
    const bool lost =
        std::exchange(local_lost_, false) ||
        (!subscription_.total_only && log.has_dropped(local_index_, subscription_.topic));
    local_index_ = std::max(local_index_, log.begin());
    if (!lost) return nullptr;
    delivery_ = {.kind = Delivery::Kind::gap, .order = Order::fifo, .topic = subscription_.topic};
    return &delivery_;
  }
  local_event_ = log.at(local_index_++);
  delivery_ = local_event_->delivery;
  if (role_ == Role::client && delivery_.name == events::benchmark_name) return nullptr;
  if (delivery_.kind == Delivery::Kind::gap) delivery_.topic = subscription_.topic;
  const bool wanted = delivery_.order == Order::total
                          ? subscription_.optimistic || delivery_.sequenced()
                          : !subscription_.total_only;
  // The sequenced event may precede the cursor, and nothing would then resolve the tentative one.
  if (!wanted || !local_event_->concerns(subscription_.topic) || local_event_->confirmed)
    return nullptr;
  local_in_cursor_ |= delivery_.kind == Delivery::Kind::event;
  const std::pair key(local_event_->run, delivery_.timestamp);
  unresolved_.erase(key);
  if (delivery_.kind == Delivery::Kind::tentative) {
    Delivery voided = delivery_;
    voided.kind = Delivery::Kind::voided;
    voided.payload = {};
    const Instant due = state_.now.at + optimistic_time_max;
    unresolved_[key] = {due, std::make_shared<LocalEvent>(voided)};
    void_at_ = std::min(void_at_, due);
  }
  return &delivery_;
}

// The member's log does not resolve a tentative event whose sequenced event precedes the cursor or
// lies in a gap. A slow consumer may also have missed the void event.
const Delivery* Subscriber::void_expired() {
  if (state_.now.at < void_at_) return nullptr;
  Instant next = Instant::max();
  for (auto at = unresolved_.begin(); at != unresolved_.end(); ++at) {
    next = std::min(next, at->second.first);
    if (next > state_.now.at) continue;
    local_event_ = std::move(unresolved_.extract(at).mapped().second);
    return &(delivery_ = local_event_->delivery);
  }
  void_at_ = next;
  return nullptr;
}

// The member cannot distinguish a topic list that is no longer used from one whose sequencers are
// unreachable. The subscriber therefore keeps its position until the operator skips the group.
const Delivery* Subscriber::skip_unknown_group() {
  if (!skips_unknown_ || unknown_.empty()) return nullptr;
  const auto group = unknown_.extract(unknown_.begin());
  return &(delivery_ = {.kind = Delivery::Kind::gap,
                        .order = Order::total,
                        .topic = subscription_.topic,
                        .group = group.key(),
                        .position = group.mapped(),
                        .after = group.mapped()});
}

// Reads the logs in order of arrival, so that a tentative event precedes the sequenced one.
const Delivery* Subscriber::read_any() {
  const LocalLog& log = owner_.log_;
  while (true) {
    std::uint64_t first = UINT64_MAX;
    if (local_lost_ || local_index_ < log.end()) {
      first = local_lost_ || local_index_ < log.begin() ? 0 : log.at(local_index_)->arrival;
    }
    std::pair<const GroupId, Place>* chosen = nullptr;
    for (auto& entry : places_) {
      if (!prepare(entry.first, entry.second)) continue;
      const std::uint64_t arrival = entry.second.gap ? 0 : entry.second.current.arrival;
      if (arrival >= first) continue;
      first = arrival;
      chosen = &entry;
    }
    if (first == UINT64_MAX) return void_expired();
    const Delivery* const delivery =
        chosen != nullptr ? read_place(chosen->first, chosen->second) : read_local();
    if (delivery != nullptr || std::exchange(postponed_, false)) return delivery;
  }
}

const Delivery* Subscriber::next() {
  const Instant now = state_.now.at;
  idle_since_.reset();
  wake_at_ = Instant::max();
  if (groups_seen_ != state_.groups.size()) add_places(false);
  if (awaits_earlier_ && owner_.log_.earlier.contains(subscription_.topic)) {
    awaits_earlier_ = false;
    local_in_cursor_ = local_lost_ = true;
  }
  // Otherwise void_expired() could precede the log's own void event.
  if (now >= void_at_) owner_.log_.expire_copies();
  // A new start is reported before any event, so that the client can store it.
  const bool started = progress_at_ == Instant{} && has_progress();
  const Delivery* delivery = started ? nullptr : skip_unknown_group();
  if (delivery == nullptr && !started) delivery = read_any();
  if (delivery == nullptr && has_progress() && (started || now >= progress_at_)) {
    delivery_ = {.kind = Delivery::Kind::progress, .topic = subscription_.topic};
    delivery = &delivery_;
  }
  if (delivery == nullptr) {
    idle_since_ = state_.arrivals;
    wake_at_ = std::min(wake_at_, void_at_);
    if (has_progress()) wake_at_ = std::min(wake_at_, progress_at_);
    // The application may call next() outside poll(), which must then learn of the new time.
    if (wake_at_ != Instant::max()) state_.request_poll();
    return nullptr;
  }
  moved_ = false;
  progress_at_ = now + progress_interval;
  state_.counters.gaps += delivery->kind == Delivery::Kind::gap;
  return delivery;
}

std::uint64_t Subscriber::local_read() {
  const LocalLog& log = owner_.log_;
  if (!log.has_dropped(local_index_, subscription_.topic))
    local_index_ = std::max(local_index_, log.begin());
  while (local_index_ >= log.begin() && local_index_ < log.end() &&
         !log.at(local_index_)->concerns(subscription_.topic))
    ++local_index_;
  return local_index_;
}

const Delivery* Subscriber::next_local() {
  while (local_lost_ || local_index_ < owner_.log_.end()) {
    if (const Delivery* const delivery = read_local()) return delivery;
  }
  return nullptr;
}

void Subscriber::fill_cursor(auto& cursor) const {
  // Keeps the positions in groups that this member has not heard of yet.
  if (subscription_.after) cursor.insert(subscription_.after->begin(), subscription_.after->end());
  std::erase_if(cursor, [this](const auto& entry) {
    const GroupId id = entry.first;
    return id != GroupId::local && !state_.groups.contains(id) && !unknown_.contains(id);
  });
  for (const auto& [id, place] : places_) {
    if (place.located) cursor[id] = place.position;
  }
  if (!local_in_cursor_) {
    cursor.erase(GroupId::local);
  } else if (!local_lost_) {
    cursor[GroupId::local] = {owner_.local_epoch(), local_index_};
  }
}

Cursor Subscriber::cursor() const {
  Cursor cursor;
  fill_cursor(cursor);
  return cursor;
}

void Subscriber::append_cursor(std::string& out) const {
  std::pmr::map<GroupId, Position> cursor(&state_.memory);
  fill_cursor(cursor);
  order::append_cursor(cursor, out);
}

bool Subscriber::cursor_is_id() const {
  if (!delivery_.sequenced() || local_in_cursor_ || places_.size() != 1) return false;
  if (!places_.contains(delivery_.group)) return false;
  const std::optional<Cursor>& after = subscription_.after;
  return !after || after->size() == after->count(delivery_.group);
}

std::uint64_t Subscriber::lag() const {
  std::uint64_t lag = subscription_.total_only ? 0 : owner_.log_.end() - local_index_;
  for (const auto& [id, place] : places_) {
    const std::uint64_t head = state_.groups.at(id).head.counter;
    if (place.located) lag += head - std::min(head, place.position.counter);
  }
  return lag;
}

std::size_t Subscriber::fetched_bytes() const {
  std::size_t bytes = 0;
  for (const auto& [id, place] : places_) {
    if (place.current.fetched || !place.fetched.empty()) bytes += place.response_bytes;
  }
  return bytes;
}

}  // namespace starling::order
