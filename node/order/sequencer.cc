#include "node/order/sequencer.h"

#include <algorithm>

namespace starling::order {

namespace {

using std::chrono::milliseconds;

// A batch grows beyond this only for a single event.
constexpr std::size_t batch_bytes_target = 512u << 10;
// Commits and replies per record. With Archive::consumers_max and the DroppedMarks, they fit in the
// reserve.
constexpr std::size_t batch_names_max = 64, batch_replies_max = 16'384;
constexpr std::size_t record_reserve_bytes = 192u << 10;
// The sequencer reads no requests while this much waits for the journal or for the broadcast.
constexpr std::size_t unfinished_bytes_max = 2u << 20;
constexpr std::size_t fetch_bytes_max = 256u << 10;
static_assert(fetch_bytes_max / batch_header_bytes < Fetched::batches_max);
// Bytes that one connection may read in a turn, and may have unsent before it reads more.
constexpr std::size_t turn_bytes = 128u << 10;
// Publishers that wait for their replies fall into groups that take turns, and each append costs
// a shared journal a consensus round. With this many requests in progress, the next append
// therefore waits for those that were just answered (a commit delay).
constexpr std::size_t commit_group_min = 8, commit_group_max = 1'024;
constexpr Duration commit_delay_max = milliseconds(2);
constexpr Duration peer_silence_max = std::chrono::seconds(10);
constexpr Duration waiting_notice_interval = milliseconds(500);
constexpr Duration journal_retry_interval = milliseconds(500);
constexpr Duration prompt_heartbeat_interval = milliseconds(100);
constexpr int copy_burst = 256;
constexpr Duration copy_interval = milliseconds(20);
// A copy that flow control holds for longer counts as missed, so that its publisher does not time
// out.
constexpr Duration copy_wait_max = milliseconds(500);
// Epochs count microseconds, and their limit rises by this much in half a second.
constexpr std::uint32_t epoch_step_max = 500'000;
// Allows for the time that a request has spent in transit.
constexpr Duration transit_time = milliseconds(250);
constexpr std::uint64_t age_max_us = std::uint64_t{1} << 50;
constexpr Duration head_sample_interval = milliseconds(100);
constexpr std::size_t head_samples_max = 36'000;

[[gnu::flatten]] void put_response(const Response& response, Writer& out) {
  write_fields(response, out);
}

}  // namespace

Sequencer::Sequencer(OrderState& state)
    : state_(state),
      journal_(*state.options.journal),
      topics_(parse_topic_list(state.options.sequencer_topics)),
      topics_text_(list_text(topics_)),
      group_(group_of(topics_text_)) {}

// ---- the journal --------------------------------------------------------------------------------

void Sequencer::open() {
  reopen_at_ = Instant::max();
  journal_.open(*this);
}

void Sequencer::close() {
  journal_.close();
  archive_.reset();
  pending_.clear();
  durable_.clear();
  serf_members_missed_.clear();
  peers_.clear();
  addresses_.clear();
  holder_ = {};
  error_.clear();
  last_ = {};
  pending_bytes_ = 0;
  append_ = Append::idle;
  append_at_ = {};
  reopen_at_ = heartbeat_at_ = Instant::max();
}

void Sequencer::set_error(std::string_view error) {
  state_.counters.journal_errors += !error.empty();
  error_ = error;
  state_.request_poll();
}

// Publishers resend the events that were not durable, to whichever sequencer opens the journal.
void Sequencer::reopen_later(std::string_view error) {
  close();
  set_error(error);
  reopen_at_ = state_.now.at + journal_retry_interval;
}

void Sequencer::on_open(std::vector<Journal::Record> records) {
  auto archive = Archive::load(std::move(records));
  if (!archive) return reopen_later(archive.error());
  archive_ = std::move(*archive);
  holder_ = {};
  ++state_.counters.elections;
  set_error("");
}

void Sequencer::on_waiting(const Journal::Holder& holder, std::string_view error) {
  holder_ = holder;
  set_error(error);
}

void Sequencer::on_appended(Journal::Result result, std::string_view error) {
  if (result == Journal::Result::failed) return reopen_later(error);
  const bool durable = result == Journal::Result::durable;
  append_ = durable ? Append::durable : Append::idle;
  if (!durable) append_at_ = state_.now.at + journal_retry_interval;
  set_error(durable ? "" : error);
}

void Sequencer::on_lost(std::string_view why) {
  reopen_later(why);
}

// The clock and the random step only make it unlikely that two journals, such as one that was
// restored from a backup and its original, use the same epoch.
void Sequencer::begin_epoch_above(std::uint64_t epoch) {
  const std::uint64_t next =
      std::max(epoch, state_.now.wall_us) + 1 + state_.rng.next() % epoch_step_max;
  add_pending(next);
  last_.epoch = next;
}

void Sequencer::witness(Position head) {
  if (head <= last_ || head.epoch > state_.epoch_limit()) return;
  state_.host.log(Host::Severity::warning, "sequencer-epoch",
                  "A member has seen a later sequencer: topics=" + topics_text_ +
                      "; if this repeats, check that all sequencers use the same journal");
  begin_epoch_above(head.epoch);
}

void Sequencer::on_revert() {
  if (last_.epoch != 0) begin_epoch_above(last_.epoch);
}

void Sequencer::reserve_for(const TopicList& others) {
  for (const std::string& prefix : others) {
    if (matched_prefix_length(topics_, prefix).value_or(SIZE_MAX) >= prefix.size() ||
        prefix.size() > topic_bytes_max)
      continue;
    if (last_.epoch == 0) {
      if (!journal_.shared() && unreserved_.size() < Archive::consumers_max)
        unreserved_.insert(prefix);
      continue;
    }
    const std::string name = std::string(reservation_name) + prefix;
    if (archive_->consumers().contains(name)) continue;
    if (archive_->commit({name, Position{}})) {
      pending_with_space(0).names.insert(name);
      state_.host.log(Host::Severity::info, "sequencer-consumers",
                      "Reserved another sequencer's topics: prefix=" + in_quotes(prefix));
    } else {
      state_.host.log(Host::Severity::warning, "sequencer-reservation",
                      "Failed to reserve another sequencer's topics: prefix=" + in_quotes(prefix) +
                          "; the journal has too many named consumers, so delete unused ones");
    }
  }
}

// Returns 0 unless a reserved prefix matches the topic better than this sequencer's list.
std::size_t Sequencer::reserved_prefix_length(std::string_view topic) const {
  const auto& names = archive_->consumers();
  std::size_t longest = 0;
  for (auto at = names.lower_bound(reservation_name);
       at != names.end() && at->first.starts_with(reservation_name); ++at) {
    const std::string_view prefix = std::string_view(at->first).substr(reservation_name.size());
    if (topic.starts_with(prefix)) longest = std::max(longest, prefix.size());
  }
  return longest > 0 && longest > matched_prefix_length(topics_, topic) ? longest : 0;
}

void Sequencer::add_pending(std::uint64_t epoch) {
  spare_record_.resize(record_header_bytes);
  spare_replies_.clear();
  pending_.push_back({.batch = {.previous = last_, .epoch = epoch, .entries = {}},
                      .record = std::exchange(spare_record_, {}),
                      .replies = std::exchange(spare_replies_, {})});
}

Sequencer::Pending& Sequencer::pending_with_space(std::size_t bytes) {
  const auto fits = [&](const Pending& last) {
    return !last.content && last.names.size() < batch_names_max &&
           last.replies.size() < batch_replies_max &&
           (last.batch.count == 0 || bytes == 0 ||
            last.record.size() + bytes <= batch_bytes_target);
  };
  if (pending_.empty() || !fits(pending_.back())) add_pending(last_.epoch);
  return pending_.back();
}

void Sequencer::start_append() {
  Pending& next = pending_.front();
  if (!next.content && next.batch.end() == next.batch.previous && next.names.empty()) {
    next.content = std::make_shared<const Buffer>();
  } else if (!next.content) {
    next.batch.timestamp = state_.now.wall_us;
    Writer header(next.record);
    header.u32(static_cast<std::uint32_t>(next.record.size() - sizeof(std::uint32_t)));
    put_batch_header(next.batch, header);
    next.needed = archive_->complete_record(next.record, std::move(next.names),
                                            state_.options.journal_retention_bytes);
    next.content = std::make_shared<const Buffer>(next.record);
    spare_record_ = std::move(next.record);
    if (spare_record_.capacity() > 2 * batch_bytes_target) spare_record_ = Buffer();
  }
  append_ = Append::running;
  commit_delay_ = {};
  append_at_ = state_.now.at;
  if (next.content->empty()) return journal_.confirm();
  journal_.append({archive_->next_number(), next.content}, next.needed);
}

void Sequencer::finish_append() {
  Pending done = std::move(pending_.front());
  pending_.pop_front();
  append_ = Append::idle;
  if (!done.content->empty()) publish_record(done);
  for (Reply& reply : done.replies) {
    durable_.empty() && serf_members_missed_.empty()
        ? send_reply(reply)
        : durable_.push_back({state_.now.at + copy_wait_max, std::move(reply)});
  }
  spare_replies_ = std::move(done.replies);
}

// Adds a durable record to the archive, and broadcasts its batch.
void Sequencer::publish_record(const Pending& done) {
  ++state_.counters.appends;
  state_.counters.sequenced += done.batch.count;
  state_.counters.append_nanoseconds +=
      static_cast<std::uint64_t>((state_.now.at - append_at_).count());
  const std::size_t group =
      done.replies.size() + (pending_.empty() ? 0 : pending_.front().replies.size());
  if (journal_.shared() && group >= commit_group_min && group <= commit_group_max)
    commit_delay_ = {group, state_.now.at + std::min(state_.now.at - append_at_, commit_delay_max)};
  const Decoded<JournalRecord> record = decode_record(done.content);
  CHECK(record.has_value());  // execute() has validated each entry
  const Batch& batch = record->stored.batch;
  pending_bytes_ -= batch.entries.size();
  if (state_.now.at >= heads_.back().first + head_sample_interval) {
    heads_.emplace_back(state_.now.at, archive_->head());
    // The first sample stays, so a very old subscription starts at the opening.
    if (heads_.size() > head_samples_max) {
      heads_.erase(heads_.begin() + 1);
      heads_[1].second = heads_[0].second;
    }
  }
  archive_->add(*record, done.needed);
  if (batch.end() != batch.previous) broadcast(record->stored.bytes, false);
  broadcast_serf_copies(batch);
}

void Sequencer::on_copied(Position event, const events::Done& done) {
  const auto copy = serf_members_missed_.find(event);
  if (copy == serf_members_missed_.end()) return;  // no reply waits for it
  copy->second = done.result == CommandResult::ok ? static_cast<std::uint32_t>(done.number)
                                                  : state_.live_serf_peers;
}

// Returns when to call it again.
Instant Sequencer::send_durable_replies() {
  for (; !durable_.empty(); durable_.pop_front()) {
    auto& [due, reply] = durable_.front();
    Response& response = reply.response;
    if (const auto copy = serf_members_missed_.find(response.position);
        copy != serf_members_missed_.end()) {
      if (!copy->second && state_.now.at < due) return due;
      response.serf_members_missed =
          serf_members_missed_.extract(copy).mapped().value_or(state_.live_serf_peers);
      if (response.serf_members_missed > 0) last_missed_by_serf_ = response.position;
    }
    send_reply(reply);
  }
  return Instant::max();
}

// ---- broadcasts ---------------------------------------------------------------------------------

Buffer Sequencer::stamp_for(TokenKeys::Purpose purpose, Bytes content, bool repeated) {
  BatchStamp stamp{
      .repeated = repeated, .leader = state_.options.self, .topics = topics_text_, .token = {}};
  const Token token = state_.keys.make(purpose, stamp, content);
  stamp.key = token.key;
  stamp.token = token.view();
  Buffer buffer;
  append_fields(stamp, buffer);
  return buffer;
}

void Sequencer::broadcast(Bytes batch, bool repeated) {
  const Buffer stamp = stamp_for(TokenKeys::Purpose::broadcast, batch, repeated);
  state_.broadcast({.name = {}, .payload = batch, .stamp = stamp, .auxiliary = true},
                   {.of_sequencer = true});
  if (repeated) return;
  broadcast_at_ = state_.now.at;
  heartbeat_at_ = broadcast_at_ + OrderState::heartbeat_interval;
}

// Without Serf members, copies serve only replay at a join and traces, so the sequencer sends no
// more than the engine's budget admits. Otherwise the engine must see each one, to report those it
// omits.
void Sequencer::broadcast_serf_copies(const Batch& batch) {
  static constexpr std::array stamp{std::byte{std::to_underlying(StampKind::serf_copy)}};
  Reader in(batch.entries);
  for (std::uint32_t i = 0; i < batch.count; ++i) {
    const Instant now = state_.now.at;
    if (state_.live_serf_peers == 0 && copies_spent_until_ >= now + copy_burst * copy_interval)
      return;
    const BatchEntry entry = read_entry(in);
    const Position position{batch.epoch, batch.previous.counter + i + 1};
    // A larger event was published as starling_only, or while there was no Serf member.
    if (entry.name.size() + entry.payload.size() > state_.options.serf_event_bytes_max) {
      if (state_.live_serf_peers > 0) serf_members_missed_[position] = state_.live_serf_peers;
      continue;
    }
    if (state_.live_serf_peers == 0) {
      copies_spent_until_ = std::max(copies_spent_until_, now) + copy_interval;
    } else {
      serf_members_missed_[position] = std::nullopt;
    }
    state_.broadcast({.name = entry.name,
                      .payload = entry.payload,
                      .stamp = stamp,
                      .auxiliary = true,
                      .for_serf = true},
                     {.of_sequencer = true, .copy_of = position});
  }
}

void Sequencer::on_peer_joined() {
  if (heartbeat_at_ == Instant::max()) return;
  heartbeat_at_ =
      std::min(heartbeat_at_, std::max(state_.now.at, broadcast_at_) + prompt_heartbeat_interval);
}

void Sequencer::on_head_notice(const HeadNotice& notice) {
  if (last_.epoch != 0 && notice.group == group_ && has_space()) witness(notice.head);
}

// ---- requests -----------------------------------------------------------------------------------

void Sequencer::on_frame(const ReplyTo& from, const Frame& frame) {
  if (!is_serving() ||
      (frame.opening && frame.service != channel::Service{group_.high, group_.low}))
    return;
  const auto found = peers_.find(frame.connection);
  if (found != peers_.end() && found->second.connection.receive(state_.now.at, from, frame)) return;
  if (found != peers_.end() || !may_accept(from, frame)) return refuse(from, frame, send_);
  const std::string address(as_text(from.at.address.bytes()));
  if (peers_.size() >= connections_max && !evict_for(address)) return;
  const Addresses::iterator host = addresses_.try_emplace(address).first;
  ++host->second;
  peers_.try_emplace(frame.connection, state_.now.at, state_.server_budget,
                     channel::Connection::Options{from, frame.connection, state_.rng.next() | 1},
                     host);
}

// The address with the most connections makes room, so that one host cannot keep the others out.
// Within a fair share, only an unfinished handshake does, as in a SYN cache (RFC 4987).
bool Sequencer::evict_for(const std::string& address) {
  state_.host.log(Host::Severity::warning, "limit:sequencer_connections",
                  "Sequencer has too many connections; further members may wait: limit=" +
                      std::to_string(connections_max));
  const auto own = addresses_.find(address);
  const std::size_t held = own == addresses_.end() ? 0 : own->second;
  const auto may_evict = [held](const Peer& peer) {
    return peer.host->second >= held + (peer.connection.is_open() ? 2 : 0);
  };
  const auto first = std::ranges::min_element(peers_, {}, [&](const auto& each) {
    const Peer& peer = each.second;
    return std::tuple(!may_evict(peer), connections_max - peer.host->second,
                      peer.connection.is_open(), peer.connection.heard_at());
  });
  if (!may_evict(first->second)) return false;
  disconnect(first);
  return true;
}

Sequencer::Peers::iterator Sequencer::disconnect(Peers::iterator peer) {
  if (--peer->second.host->second == 0) addresses_.erase(peer->second.host);
  return peers_.erase(peer);
}

bool Sequencer::has_space() const {
  return pending_bytes_ + state_.sequencer_bytes < unfinished_bytes_max && pending_.size() < 8 &&
         durable_.size() < batch_replies_max;
}

// Connections take turns, so that a publisher that pipelines cannot starve the others.
void Sequencer::read_requests() {
  for (std::size_t idle = 0; idle < peers_.size() && (has_space() || is_full());) {
    auto next = peers_.upper_bound(last_read_);
    if (next == peers_.end()) next = peers_.begin();
    auto& [id, peer] = *next;
    last_read_ = id;
    std::size_t bytes = 0;
    while (bytes < turn_bytes && !peer.fetching && peer.connection.unsent_bytes() < turn_bytes) {
      const std::optional<Bytes> message = peer.connection.read();
      if (!message) break;
      bytes += message->size() + 1;
      if (!execute(id, peer, *message)) state_.reject("request", "malformed");
    }
    if (bytes > 0) peer.notice_at = Instant::max();
    idle = bytes == 0 ? idle + 1 : 0;
  }
}

// Returns false if the request is malformed.
bool Sequencer::execute(std::uint64_t connection, Peer& peer, Bytes message) {
  const Decoded<Request> request = decode_request(message);
  if (!request) return false;
  if (has_space()) witness(request->head);
  Reply reply{.connection = connection, .response = {}};
  std::string_view consumer;  // its position must be durable before the reply
  // Readers must not wait behind the writes that a full journal cannot take.
  const bool refuses_writes = is_full() && !has_space();
  const auto refuse_write = [&] {
    send_reply({connection, {request->number, Response::Status::journal_full}});
    return true;
  };
  Reader in(request->body);
  if (refuses_writes && request->kind != Request::Kind::fetch) return refuse_write();
  if (request->kind == Request::Kind::submit) {
    const BatchEntry entry = read_entry(in);
    if (!in.ok() || in.left() > 0) return false;
    const Position before = last_;
    reply.response = submit(peer, *request, entry);
    reply.repeated = reply.response.status <= Response::Status::duplicate && last_ == before;
  } else if (request->kind == Request::Kind::commit) {
    const Commit commit = read_fields<Commit>(in);
    if (!in.ok() || commit.name.empty()) return false;
    if (archive_->commit(commit)) {
      consumer = commit.name;
    } else {
      reply.response.status = Response::Status::too_many_consumers;
    }
  } else {
    const Decoded<Fetch> fetch = read_message<Fetch>(request->body);
    if (!fetch) return false;
    reply.response.number = request->number;
    const std::chrono::microseconds age(std::min(request->age_us, age_max_us));
    reply.subscribed_at = state_.now.at - age - transit_time;
    if (fetch->start == Fetch::Start::stored && !archive_->consumers().contains(fetch->name)) {
      reply.response.status = Response::Status::unknown_consumer;
      reply.reads_only = true;
      // Only the writer can be sure.
      is_full() ? send_reply(reply) : pending_with_space(0).replies.push_back(std::move(reply));
      return true;
    }
    const bool is_named = !fetch->name.empty();
    reply.reads_only =
        fetch->after <= archive_->head() && (!is_named || archive_->is_durable(fetch->name));
    if (refuses_writes && !reply.reads_only) return refuse_write();
    if (is_named && !archive_->consumers().contains(fetch->name)) {
      if (!archive_->register_consumer(*fetch, window_since(reply.subscribed_at))) {
        reply.response.status = Response::Status::too_many_consumers;
        send_reply(reply);
        return true;
      }
      consumer = fetch->name;
      state_.host.log(
          Host::Severity::info, "sequencer-consumers",
          "Registered a new consumer: name=" + in_quotes(consumer) + " topics=" + topics_text_);
    }
    append_fields(*fetch, reply.fetch);
    // A deposed leader lacks the newest events and commits. A read that depends on their absence
    // therefore waits for an append or a confirmation, which only the writer can complete.
    peer.fetching = is_named || fetch->start == Fetch::Start::age ||
                    fetch->after > archive_->head() || archive_->head().epoch != last_.epoch;
    if (!peer.fetching || (is_full() && reply.reads_only)) {
      send_reply(reply);
      return true;
    }
  }
  reply.response.number = request->number;
  Pending& pending = pending_with_space(0);
  if (!consumer.empty()) pending.names.emplace(consumer);
  pending.replies.push_back(std::move(reply));
  return true;
}

Response Sequencer::submit(Peer& peer, const Request& request, const BatchEntry& entry) {
  const std::size_t limit = journal_.record_bytes_max() - record_reserve_bytes;
  if (request.body.size() > limit) {
    return {.status = Response::Status::too_large, .position = {.counter = limit}};
  }
  // A connection ends when the journal closes, and a request on a later one is marked as a retry.
  // An event that is certainly new cannot keep a number that its run has passed.
  const std::uint64_t later = archive_->overtaken_by(entry);
  if (archive_->has_passed(entry) ? !request.retry_after || later != 0
                                  : peer.stale_run == entry.run) {
    peer.stale_run = entry.run;
    return {.status = Response::Status::stale_run,
            .position = {.counter = request.retry_after ? later : 0}};
  }
  if (const std::optional<Response> known = archive_->find(entry, request.retry_after)) {
    state_.counters.duplicates += known->status != Response::Status::expired;
    return *known;
  }
  if (const std::size_t reserved = reserved_prefix_length(entry.topic);
      reserved > 0 || !state_.directory.may_order(topics_, entry.topic, state_.now.at)) {
    return {.status = Response::Status::elsewhere, .position = {.counter = reserved}};
  }
  if (state_.options.authorize) {
    Delivery event{
        .order = Order::total, .topic = entry.topic, .name = entry.name, .payload = entry.payload};
    const Authorization submitted{Authorization::Stage::sequence, entry.client_id,
                                  entry.copy_timestamp != 0, archive_->dropped_us()};
    if (!state_.options.authorize(submitted, event).empty())
      return {.status = Response::Status::denied};
  }
  Pending& pending = pending_with_space(request.body.size());
  pending.record.insert(pending.record.end(), request.body.begin(), request.body.end());
  pending.batch.has_copies |= entry.copy_timestamp != 0;
  ++pending.batch.count;
  pending_bytes_ += request.body.size();
  ++last_.counter;
  archive_->remember(entry, last_);
  return {.position = last_};
}

// Returns a window that has every batch appended since `at`, without comparing two machines'
// clocks.
Archive::TimeWindow Sequencer::window_since(Instant at) const {
  const auto later =
      std::ranges::upper_bound(heads_, at, {}, [](const auto& head) { return head.first; });
  if (later != heads_.begin()) {
    // An append after `at` either has the next sample, or is within the interval of the last one.
    const auto& [sampled_at, head] = *std::prev(later);
    if (at < sampled_at + head_sample_interval) return {head};
    return {later == heads_.end() ? archive_->head() : later->second};
  }
  // The time precedes the opening. Another machine wrote its last batch at some time before that.
  const auto before_us = [&](Instant time) {
    return static_cast<std::uint64_t>((time - at) / std::chrono::microseconds(1));
  };
  const bool shared = journal_.shared();
  const std::uint64_t to = shared ? inherited_timestamp_ : state_.now.wall_us;
  const std::uint64_t span = before_us(shared ? heads_.front().first : state_.now.at);
  return {heads_.front().second, to - std::min(to, span), shared ? UINT64_MAX : to};
}

void Sequencer::send_reply(const Reply& reply) {
  const auto found = peers_.find(reply.connection);
  if (found == peers_.end()) return;  // the client retries on a new connection
  Buffer body;
  if (!reply.fetch.empty()) {
    found->second.fetching = false;
    Buffer content;
    const Archive::TimeWindow window = window_since(reply.subscribed_at);
    append_fields(archive_->read(*read_message<Fetch>(reply.fetch), window, fetch_bytes_max),
                  content);
    const Buffer stamp = stamp_for(TokenKeys::Purpose::fetch, content, false);
    append_encoded(body, 2 * stamp_bytes_max + content.size(), [&](Writer& out) {
      put_sized(stamp, out);
      out.put(content);
    });
  }
  std::array<std::byte, message_header_bytes_max> buffer;
  Writer header(buffer);
  Response response = reply.response;
  if (reply.repeated && response.position <= last_missed_by_serf_)
    response.serf_members_missed = state_.live_serf_peers;
  put_response(response, header);
  found->second.connection.write(header.written(), body);
}

// Sends the replies that had waited for an append when the journal became full.
void Sequencer::serve_readers() {
  for (Pending& pending : pending_) {
    std::erase_if(pending.replies, [this](const Reply& reply) {
      if (reply.reads_only) send_reply(reply);
      return reply.reads_only;
    });
  }
  // Members learn of a leader from its first batch, or else from this.
  if (heartbeat_at_ == Instant::max()) heartbeat_at_ = state_.now.at;
}

// Keeps a client from timing out while the journal works, and its requests wait for the broadcast,
// for other clients or for memory. Returns when the next notice is due.
Instant Sequencer::notify_waiting(Peer& peer) {
  const Instant now = state_.now.at;
  if (!peer.connection.has_waiting_input()) return peer.notice_at = Instant::max();
  if (now < peer.notice_at)
    return peer.notice_at = std::min(peer.notice_at, now + waiting_notice_interval);
  const bool journal_works =
      error_.empty() && (append_ != Append::running || now < append_at_ + waiting_notice_interval);
  if (journal_works && peer.connection.unsent_bytes() == 0) {
    peer.connection.write({}, as_bytes(encode_fields(Response{})));
    if (now >= std::exchange(delayed_at_, now) + peer_silence_max) {
      state_.host.log(Host::Severity::warning, "sequencer-busy",
                      "Sequencer is delaying requests: topics=" + topics_text_ +
                          "; publish less, or look for slow members and links");
    }
  }
  return peer.notice_at = now + waiting_notice_interval;
}

Instant Sequencer::flush_peers() {
  const Instant now = state_.now.at;
  Instant due = Instant::max();
  for (auto at = peers_.begin(); at != peers_.end();) {
    Peer& peer = at->second;
    const Instant silent_at = peer.connection.heard_at() + peer_silence_max;
    if (peer.connection.broken() || now >= silent_at) {
      at = disconnect(at);
      continue;
    }
    const bool was_full = peer.connection.unsent_bytes() >= turn_bytes;
    due = std::min({due, silent_at, notify_waiting(peer), peer.connection.flush(now, send_)});
    if (const auto warning = peer.connection.take_warning()) state_.host.warn({}, *warning);
    if (was_full && peer.connection.unsent_bytes() < turn_bytes) due = now;
    ++at;
  }
  return due;
}

Instant Sequencer::poll() {
  const Instant now = state_.now.at;
  if (now >= reopen_at_) open();
  if (!is_serving()) return reopen_at_;
  if (last_.epoch == 0) {
    // The previous leader may have ended before its last broadcast. Without this repetition, all
    // members would then fetch that batch.
    const StoredBatch* const last = archive_->last_events();
    if (last != nullptr) broadcast(last->bytes, true);
    last_missed_by_serf_ = last_ = archive_->head();
    heads_ = {{now, last_}};
    inherited_timestamp_ = last == nullptr ? UINT64_MAX : last->batch.timestamp;
    const Group* const seen = state_.find_group(group_);
    begin_epoch_above(std::max(last_.epoch, seen != nullptr ? seen->head.epoch : 0));
    // With a file journal, the directory also has the reports of peers, which no policy verifies.
    if (journal_.shared()) {
      for (const auto& [id, topics] : state_.directory.groups(now)) reserve_for(topics);
    }
    for (const std::string& prefix : std::exchange(unreserved_, {})) reserve_for({prefix});
  }
  if (append_ == Append::durable) finish_append();
  const Instant replies_due = send_durable_replies();
  if (is_full()) serve_readers();
  read_requests();
  const bool may_append = append_ == Append::idle && !pending_.empty();
  const bool gathers =
      pending_.size() == 1 && pending_.front().replies.size() < commit_delay_.requests;
  const Instant append_due = gathers ? commit_delay_.until : append_at_;
  if (may_append && now >= append_due) start_append();
  if (now >= heartbeat_at_) {
    heartbeat_at_ = now + OrderState::heartbeat_interval;
    std::array<std::byte, batch_header_bytes> buffer;
    Writer out(buffer);
    const Position head = archive_->head();
    put_batch_header({head, head.epoch, state_.now.wall_us, 0, false, {}}, out);
    if (state_.sequencer_bytes == 0) broadcast(out.written(), false);
  }
  const bool waits = may_append && append_ == Append::idle;
  return std::min({flush_peers(), replies_due, heartbeat_at_, waits ? append_due : Instant::max()});
}

void Sequencer::add_status(OrderStatus& status) const {
  if (!is_serving()) return;
  const std::uint64_t head = archive_->head().counter;
  status.journal_bytes = archive_->bytes();
  status.journal_events = head - archive_->start().counter;
  for (const auto& [name, committed] : archive_->consumers()) {
    const std::uint64_t lag = head - std::min(head, committed.position.counter);
    status.named_consumers.push_back(
        {name, committed.position, name.starts_with(reservation_name) ? 0 : lag});
  }
}

}  // namespace starling::order
