#include "node/kv/kv_replica.h"

#include <algorithm>
#include <utility>

#include "wire/stamp.h"

namespace starling::kv {

namespace {

using std::chrono::milliseconds;

// The rate limit of direct messages.
constexpr std::uint64_t map_bytes_per_second = 1'000'000;
constexpr Duration map_burst = milliseconds(50);
constexpr Duration ask_interval = std::chrono::seconds(1);
// Used while catching up, and until the replica is ready.
constexpr Duration quick_ask_interval = milliseconds(100);
// Two replicas can differ for a long time if one is full, and a replica may have no peer with a
// store. After every failed_requests_free comparisons that neither find equality nor add an entry,
// the pause between comparisons grows by one ask_interval, up to pause_intervals_max intervals.
constexpr std::uint32_t failed_requests_free = 8;
constexpr std::uint32_t pause_intervals_max = 16;
// An empty replica rarely compares, so that an unused store costs almost nothing.
constexpr std::uint32_t pause_intervals_empty = 30;
// Finds a replica in most comparisons if one member in thirty has a store.
constexpr std::size_t fanout_max = 32;
// At most 256 KiB of writes wait in the engine.
constexpr std::size_t broadcast_bytes_max = 16 << 10;
constexpr std::size_t broadcasts_max = 16;
constexpr Duration unchanged_save_interval_max = std::chrono::hours(1);
// A signed write has its client's time, so it could not replace an entry from the future.
constexpr std::uint64_t admitted_skew_us_max = 30'000'000;

// The file's age; zero if the clock was set back.
Duration age_of(const MapFile& file, Timestamp clock) {
  const std::uint64_t us = to_number(clock) - to_number(std::min(clock, file.header().written));
  constexpr std::uint64_t us_max = 3 * lifetime_max / std::chrono::microseconds(1);
  return std::chrono::microseconds(std::min(us, us_max));
}

using KvMessageBytes = std::array<std::byte, direct_message_bytes_max>;

}  // namespace

// Packs items of one kind for one peer into as few messages as possible.
class KvReplica::ResponseWriter {
 public:
  ResponseWriter(KvReplica& sync, const ReplyTo& to, Instant now, DirectMessageKind kind,
                 bool flag = false)
      : sync_(sync), to_(to), now_(now), kind_(kind), flag_(flag) {
    begin();
  }
  // `put` appends to a Writer. It may be called twice and must write the same bytes.
  template <std::invocable<Writer&> Put>
  void add(Put put) {
    const std::size_t before = out_.size();
    put(out_);
    if (out_.ok()) return;
    out_.rewind(before);
    flush();
    put(out_);
    CHECK(out_.ok());
  }
  void add(const MapEntry& entry) {
    if (is_open_) add([&entry](Writer& out) { put_map_entry(entry, out); });
  }
  void flush() {
    if (out_.size() > head_bytes_ && is_open_) is_open_ = sync_.respond(to_, out_.written(), now_);
    begin();
  }
  std::size_t space() const { return out_.space(); }
  // False once the rate limit is reached; further items would be dropped.
  bool is_open() const { return is_open_; }

 private:
  void begin() {
    out_.rewind(0);
    begin_kv_message(kind_, flag_, out_);
    head_bytes_ = out_.size();
  }

  KvReplica& sync_;
  const ReplyTo& to_;
  const Instant now_;
  const DirectMessageKind kind_;
  const bool flag_;
  KvMessageBytes bytes_;
  Writer out_{bytes_};
  std::size_t head_bytes_ = 0;
  bool is_open_ = true;
};

KvReplica::KvReplica(Options options, DirectSender& sender, Delegate& delegate,
                     std::optional<MapFile> file, Time start)
    : options_(std::move(options)),
      sender_(sender),
      started_(start.clock),
      map_(options_.limits),
      rng_(options_.seed),
      budget_({.bytes_per_second = map_bytes_per_second, .burst = map_burst}, start.now),
      expects_join_(options_.expects_join),
      file_(std::move(file)),
      ask_at_(start.now) {
  advance(start.now);
  if (file_ && age_of(*file_, start.clock) <= options_.limits.tombstone_lifetime) {
    merge_file(start.clock, false);
  }
  if (!expects_join_ && file_) settle_at_ = start.now + settle_time;
  ready_ = !expects_join_ && !file_;
  delegate_ = &delegate;
}

void KvReplica::set_members(std::size_t members, Instant now, bool has_replica) {
  if (members_ <= 1 && members > 1) {
    failed_requests_ = 0;
    ask_at_ = now;
    if (!ready_) settle_at_ = now + settle_time;
  }
  has_replica_ = members > 1 && has_replica;
  if (has_replica_ && unshared_from_) {
    map_.visit(all_keys, [&](const KeyVersion&, const MapEntry& entry) {
      if (entry.timestamp >= *unshared_from_) unsent_.emplace(entry.key);
    });
    unshared_from_.reset();
  }
  members_ = members;
  if (awaits_cluster_ || (members_ <= 1 && expects_join_)) settle_at_ = Instant::max();
}

void KvReplica::await_cluster(bool awaits, Instant now) {
  if (ready_ || std::exchange(awaits_cluster_, awaits) == awaits) return;
  settle_at_ = awaits || members_ <= 1 ? Instant::max() : now + settle_time;
}

void KvReplica::on_founded(Instant now) {
  await_cluster(false, now);
  if (ready_ || !std::exchange(expects_join_, false)) return;
  settle_at_ = std::min(settle_at_, now + settle_time);
}

void KvReplica::take(const ReplyTo& from, Bytes message, Time time) {
  const auto decoded = decode_kv_message(message);
  if (!decoded) {
    ++counters_.messages_malformed;
    return;
  }
  advance(time.now);
  std::visit([&](const auto& kind) { apply(from, kind, time); }, *decoded);
}

Instant KvReplica::poll(Time time) {
  advance(time.now);
  if (time.now >= settle_at_) become_ready(time.clock);
  if (ready_ && history_ == HistoryId::none && map_.total() != 0) {
    history_ = HistoryId{to_number(time.clock)};
    unsaved_ = true;
  }
  while (can_broadcast()) broadcast_writes();
  if (members_ > 1 && time.now >= ask_at_) send_requests(time.now);
  return next_deadline();
}

Instant KvReplica::next_deadline() const {
  if (can_broadcast()) return Instant{};
  return std::min({settle_at_, map_.next_deadline(), members_ > 1 ? ask_at_ : Instant::max()});
}

void KvReplica::advance(Instant now) {
  map_.advance(now, [this](const MapEntry& entry) { changed(entry); });
}

bool KvReplica::merge(MapEntry entry, Timestamp clock) {
  const Timestamp limit =
      options_.admit ? Timestamp{to_number(clock) + admitted_skew_us_max} : timestamp_limit(clock);
  if (entry.timestamp > limit) {
    ++counters_.timestamps_rejected;
    return false;
  }
  if (options_.admit && (map_.find(entry.key) == entry || !options_.admit(entry))) return false;
  const LwwMap::Merged merged = map_.merge(entry);
  if (merged == LwwMap::Merged::refused) ++counters_.entries_refused;
  if (merged != LwwMap::Merged::stored) return false;
  ++counters_.entries_in;
  changed(entry);
  return true;
}

void KvReplica::changed(const MapEntry& entry) {
  unsaved_ = true;
  ask_at_ = std::min(ask_at_, map_.now() + 2 * ask_interval);  // an empty replica had a long pause
  if (delegate_ != nullptr) delegate_->on_change(entry);
}

// ---- readiness and the file ---------------------------------------------------------------------

void KvReplica::become_ready(Timestamp clock) {
  if (file_) merge_file(clock, false);
  ready_ = true;
  settle_at_ = Instant::max();
  delegate_->on_ready();
}

Error KvReplica::not_ready() const {
  return {ErrorCode::not_ready,
          std::string("the KV replica is not ready: ") +
              (settle_at_ == Instant::max() ? "the agent has not joined its cluster"
                                            : "it is synchronizing with its peers")};
}

std::expected<void, Error> KvReplica::prepare_read(Instant now) {
  advance(now);
  if (!ready_) return std::unexpected(not_ready());
  return {};
}

// Unconfirmed entries are this member's own writes that may never have reached a peer.
void KvReplica::merge_file(Timestamp clock, bool only_unconfirmed) {
  const Duration age = age_of(*file_, clock);
  confirmed_ = file_->header().confirmed;
  file_->entries().for_each([&](MapEntry entry) {
    const bool unconfirmed = entry.writer == options_.name && entry.timestamp >= confirmed_;
    if (only_unconfirmed && !unconfirmed) return;
    if (entry.lifetime != Duration{}) {
      entry.lifetime -= age;
      if (entry.lifetime <= Duration{} && !entry.deleted) {
        entry.value = {};
        entry.deleted = true;
        // The clock may be ahead, so this version stays live on peers where it has not expired.
        entry.timestamp = Timestamp{std::max<std::uint64_t>(to_number(entry.timestamp), 2) - 1};
        entry.lifetime += options_.limits.tombstone_lifetime;
      }
      if (entry.lifetime <= Duration{}) return;
    }
    has_unconfirmed_ |= unconfirmed;
    merge(entry, std::max(clock, file_->header().written));  // the clock may not be set yet
  });
  file_.reset();
}

bool KvReplica::needs_saving(Instant now) const {
  const Duration interval =
      std::min(unchanged_save_interval_max, options_.limits.tombstone_lifetime / 4);
  return !file_ && (unsaved_ || now >= saved_at_ + interval);
}

std::string KvReplica::snapshot(Time time) {
  advance(time.now);
  unsaved_ = false;
  saved_at_ = time.now;
  // The next start checks the entries against `written`, so a slow clock must not lower it too far.
  Timestamp written = time.clock;
  if (options_.admit) {
    map_.visit(all_keys, [&written](const KeyVersion&, const MapEntry& entry) {
      if (to_number(entry.timestamp) > to_number(written) + admitted_skew_us_max)
        written = Timestamp{to_number(entry.timestamp) - admitted_skew_us_max};
    });
  }
  return write_map_file(map_, {.written = written, .history = history_, .confirmed = confirmed_});
}

// ---- writes -------------------------------------------------------------------------------------

std::expected<MapEntry, Error> KvReplica::write(LwwMap::Write write, Time time) {
  advance(time.now);
  if (unsent_.size() >= unsent_keys_max && can_broadcast()) broadcast_writes();
  if (write.timestamp == Timestamp{}) write.writer = options_.name;
  const auto entry = [&]() -> std::expected<MapEntry, Error> {
    if (!ready_ && (write.deletes || file_)) return std::unexpected(not_ready());
    if (unsent_.size() < unsent_keys_max) return map_.write(write, time.clock);
    return std::unexpected(Error{
        ErrorCode::busy, "the KV store is busy: earlier writes await their broadcast; retry"});
  }();
  if (!entry) {
    const ErrorCode code = entry.error().code;
    if (code == ErrorCode::full || code == ErrorCode::busy || code == ErrorCode::not_ready)
      ++counters_.writes_refused;
    return entry;
  }
  has_unconfirmed_ = true;
  confirmed_ = std::min(confirmed_, entry->timestamp);  // the clock may have been set back
  if (members_ > 1) unsent_.emplace(write.key);
  if (!has_replica_)
    unshared_from_ = std::min(entry->timestamp, unshared_from_.value_or(entry->timestamp));
  changed(*entry);
  return entry;
}

bool KvReplica::can_broadcast() const {
  return !unsent_.empty() && broadcasts_ < broadcasts_max;
}

// Broadcasts the current entries of as many unsent keys as fit in one event.
void KvReplica::broadcast_writes() {
  std::array<std::byte, broadcast_bytes_max> bytes;
  Writer out(bytes);
  begin_kv_message(DirectMessageKind::kv_entries, false, out);
  while (!unsent_.empty() && out.space() >= direct_message_bytes_max) {
    if (const auto entry = map_.find(*unsent_.begin())) put_map_entry(*entry, out);
    unsent_.erase(unsent_.begin());
  }
  const std::array stamp{static_cast<std::byte>(StampKind::kv)};
  ++broadcasts_;
  delegate_->broadcast({.name = "kv",
                        .payload = out.written(),
                        .stamp = stamp,
                        .starling_only = true,
                        .auxiliary = true});
}

void KvReplica::on_broadcast_done(bool succeeded) {
  --broadcasts_;
  if (succeeded) return;
  ++counters_.broadcasts_failed;
  broadcast_failed_ = true;
}

void KvReplica::take_broadcast(Bytes payload, Time time) {
  const auto decoded = decode_kv_message(payload);
  const MapEntries* const entries = decoded ? std::get_if<MapEntries>(&*decoded) : nullptr;
  if (entries == nullptr) {
    ++counters_.messages_malformed;
    return;
  }
  advance(time.now);
  entries->for_each([&](const MapEntry& entry) { merge(entry, time.clock); });
}

// ---- anti-entropy -------------------------------------------------------------------------------

// Members without a store do not respond, so the fan-out adapts until about one peer does.
void KvReplica::send_requests(Instant now) {
  const Duration pause = pause_after_request();
  ask_at_ = now + std::chrono::duration_cast<Duration>(pause * (0.75 + rng_.uniform() / 2));
  if (responses_ == 0) fanout_ *= 2;
  if (responses_ > 1) fanout_ = (fanout_ + 1) / 2;
  fanout_ = std::min({fanout_, fanout_max, members_ - 1});
  request_sums(fanout_);
}

void KvReplica::request_sums(std::size_t random_peers, const ReplyTo* known_peer) {
  responses_ = 0;
  differs_ = learnt_ = false;
  KvMessageBytes bytes;
  Writer out(bytes);
  MapSums request = own_sums();
  request.is_request = true;
  put_map_sums(request, out);
  for (std::size_t i = 0; i < random_peers; ++i) sender_.send_to_random_peer(out.written());
  if (known_peer != nullptr) sender_.reply(*known_peer, out.written());
  const std::size_t sent = random_peers + (known_peer != nullptr ? 1 : 0);
  budget_.spend(sent * out.size());
  counters_.direct_messages_sent += sent;
  counters_.bytes_out += sent * out.size();
}

bool KvReplica::offer(Instant now) {
  advance(now);
  if (!departure_) {
    departure_ = Departure{};
    map_.visit(all_keys, [&keys = departure_->keys](const KeyVersion& version, const MapEntry&) {
      keys.insert(keys.end(), version.number);
    });
  }
  if (departure_->keys.empty()) return true;
  // The last peer has received the most entries.
  const std::optional<ReplyTo> peer = std::exchange(departure_->peer, std::nullopt);
  peer ? request_sums(0, &*peer) : request_sums(1);
  return false;
}

// `except` is sorted.
void KvReplica::end_custody(KeyRange range, std::span<const KeyNumber> except) {
  std::set<KeyNumber>& keys = departure_->keys;
  for (auto key = keys.lower_bound(range.from); key != keys.end() && *key <= range.to;)
    key = std::ranges::binary_search(except, *key) ? std::next(key) : keys.erase(key);
}

// The pause depends on the outcome of the last comparison.
Duration KvReplica::pause_after_request() {
  if (!ready_) return quick_ask_interval;
  failed_requests_ = responses_ == 0 || (differs_ && !learnt_) ? failed_requests_ + 1 : 0;
  if (learnt_ || (responses_ == 0 && failed_requests_ <= failed_requests_free)) {
    return quick_ask_interval;
  }
  if (!differs_ && map_.total() == 0) return ask_interval * pause_intervals_empty;
  return ask_interval * std::min(1 + failed_requests_ / failed_requests_free, pause_intervals_max);
}

MapSums KvReplica::own_sums() const {
  return {.is_ready = ready_,
          .departs = departure_.has_value(),
          .total = map_.total(),
          .history = history_,
          .parts = {}};
}

bool KvReplica::respond(const ReplyTo& to, Bytes message, Instant now) {
  if (budget_.allowance(now) < message.size()) return false;
  budget_.spend(message.size());
  sender_.reply(to, message);
  ++counters_.direct_messages_sent;
  counters_.bytes_out += message.size();
  return true;
}

void KvReplica::send_sums(const ReplyTo& to, const MapSums& sums, Instant now) {
  KvMessageBytes bytes;
  Writer out(bytes);
  put_map_sums(sums, out);
  respond(to, out.written(), now);
}

void KvReplica::apply(const ReplyTo& from, const MapSums& sums, Time time) {
  // The response is as long as the request, so it may go to an unverified address.
  if (sums.is_request) return send_sums(from, own_sums(), time.now);
  if (!from.proven || (departure_ && sums.departs)) return;
  MapSums with_parts = own_sums();
  with_parts.parts = map_.parts();
  if (departure_ && sums.total == map_.total()) end_custody(all_keys);
  if (sums.parts) {
    if (sums.departs) send_sums(from, with_parts, time.now);
    if (!departure_) return show_difference(from, *sums.parts, time.now);
    for (std::size_t part = 0; part < map_parts; ++part) {
      if ((*sums.parts)[part] == map_.parts()[part]) end_custody(range_of_part(part));
    }
    return;  // the rate limit is left to the entries that the peer's versions call for
  }
  ++responses_;
  if (file_ && sums.history != HistoryId::none && sums.history == file_->header().history) {
    delegate_->on_file_discarded();
    merge_file(time.clock, true);
  }
  if (sums.total == map_.total()) return on_equal(sums, time.clock);
  if (std::exchange(differs_, true)) return;  // one exchange per comparison
  if (departure_) {
    departure_->peer = from;
    departure_->staying.insert(from.at);
  }
  send_sums(from, with_parts, time.now);
}

void KvReplica::on_equal(const MapSums& peer, Timestamp clock) {
  confirmed_ = clock;
  broadcast_failed_ = false;
  unsaved_ |= std::exchange(has_unconfirmed_, false);
  if (peer.history != HistoryId::none && (history_ == HistoryId::none || peer.history < history_)) {
    history_ = peer.history;
    unsaved_ = true;
  }
  if (!ready_ && peer.is_ready && !file_ && !awaits_cluster_) become_ready(clock);
}

void KvReplica::show_difference(const ReplyTo& to, const MapParts& theirs, Instant now) {
  ResponseWriter entries(*this, to, now, DirectMessageKind::kv_entries);
  ResponseWriter versions_out(*this, to, now, DirectMessageKind::key_versions, !map_.has_space());
  std::vector<KeyVersion> versions;
  // Start at a random part, so that the rate limit does not starve the same parts every time.
  const std::size_t first = rng_.below(map_parts);
  for (std::size_t i = 0; i < map_parts && versions_out.is_open(); ++i) {
    const std::size_t part = (first + i) % map_parts;
    if (part == 0) versions_out.flush();  // ranges must ascend within a message
    if (theirs[part] == map_.parts()[part]) continue;
    KeyRange keys = range_of_part(part);
    if (theirs[part] == 0) {
      // The peer's part is empty, as on a new member, so send the entries directly.
      map_.visit(keys, [&](const KeyVersion&, const MapEntry& entry) { entries.add(entry); });
      continue;
    }
    const KeyNumber end = keys.to;
    versions.clear();
    map_.visit(keys, [&versions](const KeyVersion& version, const MapEntry&) {
      versions.push_back(version);
    });
    std::span<const KeyVersion> left = versions;
    while (true) {
      auto fit = key_versions_in(versions_out.space());
      if (!fit || (*fit == 0 && !left.empty())) {
        versions_out.flush();
        fit = key_versions_in(versions_out.space());
      }
      const auto some = left.first(std::min(left.size(), fit.value()));
      left = left.subspan(some.size());
      // Keys with the same hash never span two ranges; any that do not fit are omitted.
      while (!left.empty() && left.front().number == some.back().number) left = left.subspan(1);
      keys.to = left.empty() ? end : some.back().number;
      versions_out.add([&](Writer& out) { put_map_range(keys, some, out); });
      if (left.empty()) break;
      keys.from = KeyNumber{to_number(keys.to) + 1};
    }
  }
  versions_out.flush();
  entries.flush();
}

void KvReplica::apply(const ReplyTo& from, const KeyVersions& message, Time time) {
  if (!from.proven) return;
  ResponseWriter entries(*this, from, time.now, DirectMessageKind::kv_entries);
  if (departure_ && message.full) departure_->peer.reset();  // try another peer
  ResponseWriter key_requests(*this, from, time.now, DirectMessageKind::key_request);
  const auto want = [&](const KeyVersion& version) {
    key_requests.add([&](Writer& out) { put_key_request(version.number, out); });
  };
  const bool has_space = map_.has_space();
  std::vector<KeyNumber> lacking;  // at the peer
  message.for_each([&](const MapRange& theirs) {
    std::size_t next = 0;
    lacking.clear();
    const auto want_unknown = [&](auto is_before) {
      for (; next < theirs.size() && is_before(theirs[next]); ++next) {
        if (has_space) want(theirs[next]);
      }
    };
    map_.visit(theirs.keys, [&](const KeyVersion& ours, const MapEntry& entry) {
      want_unknown([&](const KeyVersion& their) { return their.number < ours.number; });
      if (next == theirs.size() || theirs[next].number != ours.number) {
        lacking.push_back(ours.number);
        if (!message.full) entries.add(entry);
        return;
      }
      const KeyVersion their = theirs[next++];
      if (their == ours) return;
      if (ours.timestamp >= their.timestamp) {
        lacking.push_back(ours.number);
        entries.add(entry);
      }
      if (their.timestamp >= ours.timestamp) want(their);
    });
    want_unknown([](const KeyVersion&) { return true; });
    if (departure_ && departure_->staying.contains(from.at)) end_custody(theirs.keys, lacking);
  });
  key_requests.flush();
  entries.flush();
}

void KvReplica::apply(const ReplyTo& from, const KeyRequestMessage& requested, Time time) {
  if (!from.proven) return;
  ResponseWriter entries(*this, from, time.now, DirectMessageKind::kv_entries);
  for (std::size_t i = 0; i < requested.size() && entries.is_open(); ++i) {
    map_.visit({requested[i], requested[i]},
               [&](const KeyVersion&, const MapEntry& entry) { entries.add(entry); });
  }
  entries.flush();
}

void KvReplica::apply(const ReplyTo&, const MapEntries& entries, Time time) {
  entries.for_each([&](const MapEntry& entry) {
    if (!merge(entry, time.clock)) return;
    learnt_ = true;
    // Newer entries do not count, or continuous writes could postpone readiness forever.
    if (settle_at_ != Instant::max() && entry.timestamp < started_) {
      settle_at_ = time.now + settle_time;
    }
  });
}

}  // namespace starling::kv
