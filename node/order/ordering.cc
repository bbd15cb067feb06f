#include "node/order/ordering.h"

#include <algorithm>
#include <list>

#include "core/swim/versions.h"
#include "node/order/election.h"
#include "node/order/publisher.h"
#include "node/order/subscriber.h"

namespace starling::order {

namespace {

constexpr std::size_t publication_bytes_max = 4u << 20;
constexpr std::size_t topics_max = 4'096;
// The memory that a recent batch needs beyond its entries.
constexpr std::size_t recent_overhead_bytes = batch_header_bytes + 256;
constexpr Duration leader_silence_max = 3 * OrderState::heartbeat_interval;
// About this many members inform a leader whose epoch is too low.
constexpr std::uint32_t notice_senders = 16;
constexpr Duration notice_interval = std::chrono::milliseconds(500);
// Rounds per poll() in which a sequencer and the clients on the same member exchange messages.
constexpr int poll_rounds_max = 8;

LocalEventPtr gap_for(GroupId group, const Batch& batch) {
  auto gap = std::make_shared<LocalEvent>(Delivery{.kind = Delivery::Kind::gap,
                                                   .order = Order::total,
                                                   .group = group,
                                                   .position = batch.end(),
                                                   .after = batch.previous,
                                                   .missed = batch.count});
  std::vector<TopicHash>& topics = gap->lost_topics.emplace();
  for (Reader in(batch.entries); in.left() > 0;) topics.push_back(hash_topic(read_entry(in).topic));
  return gap;
}

// Returns true if the member has received other events under the first id of `batch`.
bool reuses_ids(const Group& group, const Batch& batch) {
  const auto known = group.recent.upper_bound(batch.previous);
  if (batch.count == 0 || known == group.recent.end()) return false;
  const Batch& other = known->second.batch;
  return other.epoch == batch.epoch && other.previous.counter <= batch.previous.counter &&
         !std::ranges::equal(other.entries, batch.entries);
}

}  // namespace

class Ordering::Impl {
 public:
  Impl(OrderOptions options, const Keyring& keyring, Host& host, Now now)
      : state(std::move(options), keyring, host, now) {
    if (state.options.journal != nullptr) election.emplace(state, sequencer.emplace(state));
    deliver_to_member();  // has nothing to deliver yet, and enables the subscriber's callback
  }

  // Records an input's time, and requests the poll that processes the input.
  void on_input(Instant now) {
    state.now.at = std::max(state.now.at, now);
    state.request_poll();
  }
  void set_time(Now now) {
    state.now = {std::max(state.now.at, now.at), state.host.cluster_us(now)};
  }
  // Runs a request of a client, if the host admits it.
  std::expected<void, Error> accept(Now now, const auto& request) {
    if (Error error = state.host.admit(); !error.empty()) return std::unexpected(std::move(error));
    set_time(now);
    state.request_poll();
    if (const auto valid = request(); !valid)
      return std::unexpected(Error{ErrorCode::invalid, valid.error()});
    return {};
  }

  void count_peer(const events::Member& member);
  std::expected<ReceivedBatch, std::string_view> verify_batch(const BatchStamp& stamp, Bytes bytes);
  bool make_space_for(GroupId id);
  void on_batch(const events::User& event);
  void on_stamped(const events::User& event);
  void dispatch(const ReplyTo& from, Bytes message);
  Instant poll_parts();
  void deliver_to_member();
  void trim();
  std::string leader_of(GroupId id, Instant now) const;

  OrderState state;
  LocalLog log{state};
  HoldbackQueue holdback{state, log};
  Publisher publisher{state, holdback};
  Subscribers subscribers{state, log};
  Subscriber own{subscribers,
                 {.topic = "", .on_ready = [this] { deliver_to_member(); }},
                 Subscriber::Role::member};
  std::optional<Sequencer> sequencer;
  std::optional<Election> election;

  enum class Peer : std::uint8_t { none, live, live_serf, failed };
  std::vector<Peer> peers;  // by events::Member::number
  bool joined = state.options.resumed && state.options.resumed->joined_at;
  std::uint64_t passed = 0;
  bool refused_for_space = false;

  struct TopicTotals {
    std::string name;
    Delivery last;  // only the fields of the id are set
    std::uint64_t events = 0;
  };
  std::list<TopicTotals> topics;  // the most recently used first
  std::map<std::string_view, std::list<TopicTotals>::iterator> topics_by_name;
};

void Ordering::Impl::count_peer(const events::Member& member) {
  Peer kind = Peer::none;
  if (member.change == MemberEventKind::reap) {
    // The member's number is free again.
  } else if (member.status == MemberStatus::alive) {
    kind = speaks_extensions(member.versions) ? Peer::live : Peer::live_serf;
  } else if (member.status == MemberStatus::failed) {
    kind = Peer::failed;
  }
  if (member.number >= peers.size()) peers.resize(member.number + 1);
  const Peer before = std::exchange(peers[member.number], kind);
  const auto update = [&](std::uint32_t& count, auto counted) {
    count = count + counted(kind) - counted(before);
  };
  update(state.live_peers, [](Peer peer) { return peer == Peer::live || peer == Peer::live_serf; });
  update(state.live_serf_peers, [](Peer peer) { return peer == Peer::live_serf; });
  update(state.failed_peers, [](Peer peer) { return peer == Peer::failed; });
  if (state.live_peers > 0 && !std::exchange(joined, true)) holdback.on_join();
  if (sequencer && kind == Peer::live && before != kind) sequencer->on_peer_joined();
}

// Returns the batch in storage of its own, or why it is invalid.
std::expected<ReceivedBatch, std::string_view> Ordering::Impl::verify_batch(const BatchStamp& stamp,
                                                                            Bytes bytes) {
  // The leader's own journal is as good as an HMAC, but a policy may distrust the leader.
  const StoredBatch* const stored =
      sequencer && !state.options.sequencer_trust && state.options.signing_key.empty()
          ? sequencer->own_batch(stamp, bytes)
          : nullptr;
  // The rest of the record does not count towards the retention, so it must be small.
  if (stored != nullptr && stored->storage->size() <= bytes.size() + bytes.size() / 8)
    return ReceivedBatch{stored->storage, stored->batch};
  if (stored == nullptr && !state.has_valid_token(TokenKeys::Purpose::broadcast, stamp, bytes))
    return std::unexpected("invalid token");
  Decoded<Batch> batch = decode_batch(bytes);
  if (!batch) return std::unexpected("malformed");
  if (auto owner = state.take_payload(bytes))
    return ReceivedBatch{.storage = std::move(owner), .batch = *batch, .shareable = true};
  // The host may keep a weak pointer to a large batch for longer than `state.memory` exists.
  auto copy = needs_digest(bytes) ? std::make_shared<std::pmr::string>(as_text(batch->entries))
                                  : state.make_shared<std::pmr::string>(as_text(batch->entries));
  batch->entries = as_bytes(*copy);
  return ReceivedBatch{std::move(copy), *batch};
}

// A list that a sequencer advertises replaces one that none does. It takes the one that was heard
// last, because forged lists are newer than those that consumers may still resume.
bool Ordering::Impl::make_space_for(GroupId id) {
  const std::map<GroupId, TopicList> advertised = state.directory.groups(state.now.at);
  if (!advertised.contains(id)) return false;
  const auto chosen = std::ranges::max_element(state.groups, {}, [&](const auto& each) {
    return std::pair(!advertised.contains(each.first), each.second.heard_at);
  });
  const auto& [victim, group] = *chosen;
  if (advertised.contains(victim)) return false;
  state.host.log(Host::Severity::warning, "order-groups",
                 "Too many topic lists, forgetting one without a sequencer: topics=" +
                     in_quotes(list_text(group.topics)) + "; consumers receive a gap");
  log.append(std::make_shared<LocalEvent>(Delivery{.kind = Delivery::Kind::gap,
                                                   .order = Order::total,
                                                   .group = victim,
                                                   .position = group.head,
                                                   .after = group.first}));
  subscribers.forget(victim);
  state.groups.erase(chosen);
  return true;
}

// A rejected batch is not lost: the next valid one shows the hole, and the member fetches it.
void Ordering::Impl::on_batch(const events::User& event) {
  const Decoded<BatchStamp> stamp = read_message<BatchStamp>(event.stamp);
  if (!stamp || stamp->leader.empty()) return state.reject("batch", "malformed");
  const auto reject = [&](std::string_view why) {
    state.reject("sequencer=" + in_quotes(stamp->leader) + " topics=" + in_quotes(stamp->topics),
                 why);
  };
  auto received = verify_batch(*stamp, event.payload);
  if (!received) return reject(received.error());
  const Batch* const batch = &received->batch;
  if (batch->epoch > state.epoch_limit()) return reject("epoch above the limit");
  const GroupId id = group_of(stamp->topics);
  if (!state.groups.contains(id)) {
    // A repeated batch may be old. The leader's own follows at once.
    if (stamp->repeated) return;
    if (state.groups.size() >= OrderState::groups_max && !make_space_for(id)) {
      if (batch->count > 0) log.append(gap_for(id, *batch));
      return reject("too many topic lists");
    }
    TopicList list = parse_topic_list(stamp->topics);
    // Another spelling of the list would have another id.
    if (list_text(list) != stamp->topics) return reject("malformed");
    state.groups.emplace(id, Group{.topics = std::move(list),
                                   .first = batch->previous,
                                   .recent = decltype(Group::recent)(&state.memory)});
  }
  Group& group = state.groups.at(id);
  if (stamp->repeated) {
    // The batch's epoch is not the leader's.
  } else if (reuses_ids(group, *batch)) {
    state.host.log(Host::Severity::warning, "order-reverted",
                   "Sequencer has reused ids: sequencer=" + in_quotes(stamp->leader) +
                       "; its memory was restored from a snapshot, so consumers receive a gap");
    ++group.reverts;
    ++state.arrivals;
    return;
  } else if (batch->epoch >= group.head.epoch) {
    group.leader = stamp->leader;
    group.heard_at = state.now.at;
    group.retired = false;
  } else if (state.now.at >= group.next_notice) {
    group.next_notice = state.now.at + notice_interval;
    std::array<std::byte, message_header_bytes_max> buffer;
    Writer out(buffer);
    write_fields(HeadNotice{id, group.head}, out);
    if (state.rng.next() % (state.live_peers + 1) < notice_senders) {
      state.send(stamp->leader, out.written());
    }
  }
  group.head = std::max(group.head, batch->end());
  received->arrival = ++state.arrivals;
  received->time = event.time;
  if (batch->end() == batch->previous || !group.recent.emplace(batch->end(), *received).second)
    return;
  group.recent_bytes += batch->entries.size() + recent_overhead_bytes;
  for (Reader in(batch->entries); batch->has_copies && in.left() > 0;) {
    if (const BatchEntry entry = read_entry(in); entry.copy_timestamp != 0) log.settle(entry);
  }
}

void Ordering::Impl::on_stamped(const events::User& event) {
  const Decoded<Stamp> stamp = read_message<Stamp>(event.stamp);
  if (!stamp) return state.reject("name=" + in_quotes(event.name), "malformed");
  if (stamp->kind <= StampKind::time) return holdback.add(*stamp, event);
  if (stamp->kind == StampKind::withdrawn) return log.withdraw(stamp->run, stamp->timestamp);
  auto tentative = std::make_shared<LocalEvent>(Delivery{.kind = Delivery::Kind::tentative,
                                                         .order = Order::total,
                                                         .topic = stamp->topic,
                                                         .sender = stamp->sender,
                                                         .name = event.name,
                                                         .payload = event.payload,
                                                         .timestamp = stamp->timestamp},
                                                std::pmr::new_delete_resource(),
                                                state.take_payload(event.payload));
  tentative->run = stamp->run;
  log.append(std::move(tentative));
}

// Requests may come from any address. A response counts only if it echoes this node's cookie.
void Ordering::Impl::dispatch(const ReplyTo& from, Bytes message) {
  if (const Decoded<Frame> frame = read_message<Frame>(message)) {
    if (frame->from_server) {
      publisher.on_frame(from, *frame);
      subscribers.on_frame(from, *frame);
    } else if (sequencer) {
      sequencer->on_frame(from, *frame);
    }
  } else if (const Decoded<HeadNotice> notice = read_message<HeadNotice>(message)) {
    if (sequencer) sequencer->on_head_notice(*notice);
  } else if (const auto gap = read_message<TopicsRequest>(message)) {
    state.reply(from, as_bytes(encode_fields(publisher.topics_for(*gap))));
  } else if (const auto lost = read_message<TopicsResponse>(message)) {
    if (from.proven) holdback.on_topics(*lost);
  } else if (const auto asked = read_message<EarlierTopicsRequest>(message)) {
    log.earlier.on_request(from, *asked);
  } else if (const auto earlier = read_message<EarlierTopicsResponse>(message)) {
    log.earlier.on_response(from, *earlier);
  } else if (const auto request = read_message<FailedRequest>(message)) {
    const auto known = state.directory.failed(parse_topic_list(request->topics), state.now.at);
    state.reply(from, as_bytes(encode_fitting(FailedResponse{}, known, direct_message_bytes_max)));
  } else if (const auto failed = read_message<FailedResponse>(message)) {
    if (election && from.proven) election->on_failed(failed->sequencers.to_vector());
  }
}

void Ordering::Impl::deliver_to_member() {
  while (const Delivery* const delivery = own.next()) {
    if (delivery->kind == Delivery::Kind::progress) continue;
    if (delivery->kind == Delivery::Kind::event) {
      ++state.counters.delivered;
      if (topics.empty() || topics.front().name != delivery->topic) {
        const auto known = topics_by_name.find(delivery->topic);
        if (known != topics_by_name.end()) {
          topics.splice(topics.begin(), topics, known->second);
        } else {
          topics.push_front({.name = std::string(delivery->topic), .last = {}});
          topics_by_name.emplace(topics.front().name, topics.begin());
        }
        if (topics.size() > topics_max) {
          topics_by_name.erase(topics.back().name);
          topics.pop_back();
        }
      }
      ++topics.front().events;
      Delivery& last = topics.front().last;
      last.order = delivery->order;
      last.group = delivery->group;
      last.position = delivery->position;
      last.timestamp = delivery->timestamp;
    } else if (delivery->sequenced()) {
      std::string line = "Ordered events lost: after=";
      append_id(delivery->group, delivery->after, line);
      append_id(*delivery, line += " until=");
      state.host.log(Host::Severity::warning, "order-gap",
                     line +
                         "; unless a denial precedes this line, the journal or the sequencer was "
                         "restored or replaced, or journal_retention is too small");
    }
    state.host.deliver(*delivery);
  }
}

// Runs after the consumers have had their turn, so that a burst is no loss for those that keep up.
void Ordering::Impl::trim() {
  log.trim();
  for (auto& [id, group] : state.groups) {
    while (group.recent_bytes > state.options.retention_bytes && group.recent.size() > 1) {
      group.recent_bytes -=
          group.recent.begin()->second.batch.entries.size() + recent_overhead_bytes;
      group.recent.erase(group.recent.begin());
    }
  }
}

Instant Ordering::Impl::poll_parts() {
  for (std::size_t left = state.loopback.size(); left > 0; --left, state.loopback.pop_front()) {
    dispatch({.at = {}, .proven = true}, as_bytes(state.loopback.front()));
  }
  Instant due = publisher.poll();
  if (state.publication_bytes < publication_bytes_max / 2 &&
      std::exchange(refused_for_space, false)) {
    state.host.on_space();
  }
  if (sequencer) due = std::min({due, election->poll(), sequencer->poll()});
  due = std::min({due, holdback.poll(), log.expire_copies(), log.earlier.poll()});
  due = std::min(due, subscribers.poll());
  return state.poll_requested || !state.loopback.empty() ? state.now.at : due;
}

std::string Ordering::Impl::leader_of(GroupId id, Instant now) const {
  const Group* const group = state.find_group(id);
  return group != nullptr && now < group->heard_at + leader_silence_max ? group->leader : "";
}

Ordering::Ordering(OrderOptions options, const Keyring& keyring, Host& host, Now now)
    : impl_(std::make_unique<Impl>(std::move(options), keyring, host, now)) {}
Ordering::~Ordering() = default;

void Ordering::on_member(Instant now, const events::Member& member, bool hosted) {
  impl_->on_input(now);
  if (!hosted) impl_->count_peer(member);
  const Directory::Change change = impl_->state.directory.learn(member, impl_->state.now.at);
  if (impl_->election && !hosted) impl_->election->on_sequencer_change(member.name, change);
}

void Ordering::count_peer(Instant now, const events::Member& member) {
  impl_->on_input(now);
  impl_->count_peer(member);
}

void Ordering::on_event(Instant now, const events::User& event) {
  impl_->on_input(now);
  const StampKind kind = stamp_kind(event.stamp);
  if (kind == StampKind::batch || kind == StampKind::repeated_batch) return impl_->on_batch(event);
  if (kind != StampKind::serf_copy) impl_->on_stamped(event);
}

void Ordering::on_gap(Instant now, const events::Gap& gap) {
  impl_->on_input(now);
  impl_->holdback.add_gap(gap);
}

void Ordering::on_revert() {
  impl_->state.request_poll();
  impl_->publisher.begin_run();
  if (impl_->sequencer) impl_->sequencer->on_revert();
}

void Ordering::on_direct_message(Instant now, const ReplyTo& from, Bytes message) {
  if (from.at.port == 0) return;  // reserved for this member's own messages
  impl_->on_input(now);
  impl_->dispatch(from, message);
}

void Ordering::on_broadcast_done(const events::Done& done) {
  impl_->state.request_poll();
  if (const std::optional<Position> event = impl_->state.broadcasts.front().copy_of)
    impl_->sequencer->on_copied(*event, done);
  impl_->publisher.on_broadcast_done(done);
}

void Ordering::rekey(const Keyring& keyring) {
  impl_->state.keys.rekey(keyring);
  if (impl_->sequencer) impl_->state.options.journal->rekey(keyring);
}

Instant Ordering::poll(Now now) {
  impl_->set_time(now);
  impl_->state.polling = true;
  impl_->state.reader_waits = false;
  Instant due = impl_->state.now.at;
  for (int round = 0; round < poll_rounds_max && due <= impl_->state.now.at; ++round) {
    impl_->state.poll_requested = false;
    due = impl_->poll_parts();
  }
  impl_->state.polling = false;
  if (impl_->state.reader_waits) return due;
  impl_->passed = impl_->holdback.passed();
  impl_->trim();
  return due;
}

bool Ordering::drained() const {
  return impl_->state.publication_bytes == 0;
}

bool Ordering::awaits_sequencer() const {
  return impl_->publisher.size() > 0;
}

bool Ordering::has_space() {
  const bool full = impl_->state.publication_bytes >= publication_bytes_max;
  impl_->refused_for_space |= full;
  return !full;
}

std::expected<void, Error> Ordering::publish(Now now, const Publication& publication,
                                             std::shared_ptr<OutcomeListener> listener,
                                             std::uint64_t tag) {
  return impl_->accept(
      now, [&] { return impl_->publisher.publish(publication, std::move(listener), tag); });
}

std::expected<void, Error> Ordering::commit(Now now, std::string_view name,
                                            const std::optional<Cursor>& cursor,
                                            std::shared_ptr<OutcomeListener> listener,
                                            std::uint64_t tag) {
  auto accepted = impl_->accept(
      now, [&] { return impl_->publisher.commit(name, cursor, std::move(listener), tag); });
  if (accepted && cursor) impl_->subscribers.on_commit(name, *cursor);
  return accepted;
}

std::expected<std::unique_ptr<Consumer>, std::string> Ordering::subscribe(
    Now now, Subscription subscription) {
  if (subscription.topic.size() > topic_bytes_max) {
    return std::unexpected("topic exceeds limit of " + std::to_string(topic_bytes_max) + " bytes");
  }
  if (subscription.name.size() > consumer_name_bytes_max) {
    return std::unexpected("consumer name exceeds limit of " +
                           std::to_string(consumer_name_bytes_max) + " bytes");
  }
  if (subscription.name.starts_with(reservation_name))
    return std::unexpected("a consumer name must not begin with " + in_quotes(reservation_name));
  impl_->set_time(now);
  return std::make_unique<Subscriber>(impl_->subscribers, std::move(subscription),
                                      Subscriber::Role::client);
}

bool Ordering::skip(std::string_view topic) {
  OrderState& state = impl_->state;
  state.request_poll();
  bool skipped = impl_->subscribers.skip_unknown_groups(topic);
  const std::map<GroupId, TopicList> advertised = state.directory.groups(state.now.at);
  std::optional<std::size_t> longest;
  for (const auto& [id, group] : state.groups)
    longest = std::max(longest, matched_prefix_length(group.topics, topic));
  for (auto& [id, group] : state.groups) {
    const bool retires = !advertised.contains(id) && longest &&
                         matched_prefix_length(group.topics, topic) == longest;
    if (retires) skipped |= !std::exchange(group.retired, true);
    if (retires || state.directory.may_order(group.topics, topic, state.now.at)) {
      skipped |= impl_->subscribers.skip(id);
    }
  }
  return skipped;
}

std::uint64_t Ordering::accepted() const {
  return impl_->holdback.accepted();
}

std::uint64_t Ordering::passed() const {
  return impl_->passed;
}

std::uint64_t Ordering::local_entries() const {
  return impl_->log.end();
}

void Ordering::release_held() {
  impl_->holdback.release();
}

SavedOrder Ordering::take_changes() {
  Cursor cursor = impl_->own.cursor();
  cursor.erase(GroupId::local);
  return {.runs = impl_->holdback.take_changes(),
          .cursor = std::move(cursor),
          .local_topics = impl_->log.earlier.take_new(),
          .late_below = impl_->holdback.late_below()};
}

SequencerState Ordering::sequencer_state() const {
  return impl_->election ? impl_->election->sequencer_state() : SequencerState::none;
}

OrderStatus Ordering::status(Instant now) const {
  const OrderState& state = impl_->state;
  OrderStatus status;
  status.counters = state.counters;
  for (const auto& [id, topics] : state.directory.groups(now)) {
    const Group* const group = state.find_group(id);
    status.groups.push_back({id, list_text(topics), impl_->leader_of(id, now),
                             group == nullptr ? Position() : group->head});
  }
  for (const auto& [name, totals] : impl_->topics_by_name) {
    OrderStatus::Topic& topic = status.topics.emplace_back();
    topic.name = name;
    topic.events = totals->events;
    append_id(totals->last, topic.last);
    if (const auto owner = state.directory.owner(name, now)) {
      topic.sequencer = impl_->leader_of(*owner, now);
    }
  }
  status.held_back = impl_->holdback.size();
  status.pending = impl_->publisher.size();
  impl_->subscribers.add_status(status);
  status.sequencer = sequencer_state();
  if (impl_->sequencer) {
    status.sequencer_detail = impl_->election->detail();
    impl_->sequencer->add_status(status);
  }
  return status;
}

}  // namespace starling::order
