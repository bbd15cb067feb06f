#include "node/kv/kv_replica.h"

#include <algorithm>
#include <utility>

#include "core/api/cluster_time.h"
#include "wire/stamp.h"

namespace starling::kv {

namespace {

using std::chrono::milliseconds;

// The rate limit of direct messages.
constexpr std::uint64_t map_bytes_per_second = 1'000'000;
constexpr Duration map_burst = milliseconds(50);
// One address leaves a fifth of the rate to the others.
constexpr TokenBucket::Rate map_share{map_bytes_per_second / 5 * 4, map_burst};
constexpr std::size_t map_shares = 16;
constexpr Duration ask_interval = std::chrono::seconds(1);
// Used after a lost probe, and until the replica is ready.
constexpr Duration quick_ask_interval = milliseconds(100);
// Two replicas can differ for a long time if one is full, and a replica may have no peer with a
// store. After every failed_requests_free comparisons that neither find equality nor add an entry,
// the pause between comparisons grows by one ask_interval, up to pause_intervals_max intervals.
constexpr std::uint32_t failed_requests_free = 8;
constexpr std::uint32_t pause_intervals_max = 16;
// An empty replica rarely compares, so that an unused store costs almost nothing.
constexpr std::uint32_t pause_intervals_empty = 30;
// A cold start asks this many replicas per round.
constexpr std::size_t holders_asked_max = 64;
// One loaded holder suffices, so the first rounds list only a sample.
constexpr std::size_t holders_sampled = 2 * holders_asked_max, sampled_rounds_max = 8;
// A page may hold a single entry. The responses to a window must fit in the peer's burst.
constexpr std::uint32_t map_paged_entries_max = 32, map_pull_window = 32;
// At most 256 KiB of writes wait in the engine.
constexpr std::size_t broadcast_bytes_max = 16 << 10;
constexpr std::size_t broadcasts_max = 16;
constexpr Duration unchanged_save_interval_max = std::chrono::hours(1);

// The file's age; zero if the clock was set back.
Duration age_of(const MapFile& file, Timestamp clock) {
  const std::uint64_t us = to_number(clock) - to_number(std::min(clock, file.header().written));
  constexpr std::uint64_t us_max = 3 * lifetime_max / std::chrono::microseconds(1);
  return std::chrono::microseconds(std::min(us, us_max));
}

// Returns the time at `past`, if the clock has not stepped since.
Timestamp time_at(Instant past, KvReplica::Time time) {
  const auto age_us = static_cast<std::uint64_t>((time.now - past) / std::chrono::microseconds(1));
  return Timestamp{to_number(time.clock) - std::min(to_number(time.clock), age_us)};
}

// A response may come from another address than the one asked, so it repeats this token.
std::uint32_t token_of_holder(const ReplyTo& holder) {
  const std::uint64_t seed = 2U * holder.at.port + (holder.fleet ? 1 : 0);
  return std::max(static_cast<std::uint32_t>(hash_bytes(holder.at.address.bytes(), seed)), 1U);
}

}  // namespace

KvReplica::KvReplica(Options options, DirectSender& sender, Delegate& delegate,
                     std::optional<MapFile> file, Time start)
    : options_(std::move(options)),
      sender_(sender),
      map_(options_.limits),
      rng_(options_.seed),
      budget_({.bytes_per_second = map_bytes_per_second, .burst = map_burst}, start.now),
      shares_(map_shares, TokenBucket(map_share, start.now)),
      file_(std::move(file)),
      ask_at_(start.now) {
  advance(start);
  if (file_ && age_of(*file_, wall_clock(start.clock)) <= options_.limits.tombstone_lifetime) {
    if (!options_.expects_join) clock_.restored = file_->header().history;
    merge_file(start.clock);
  }
  if (options_.expects_join || file_) loading_ = Loading{};
  if (!loading_) clock_.cold_start = start.now;
  delegate_ = &delegate;
}

void KvReplica::set_members(std::size_t members, Instant now, bool has_replica) {
  if (members_ <= 1 && members > 1) {
    failed_requests_ = 0;
    ask_at_ = now;
  }
  has_replica_ = members > 1 && has_replica;
  if (has_replica_ && unshared_from_) {
    map_.for_each([&](const MapEntry& entry) {
      if (entry.timestamp >= *unshared_from_) unsent_.emplace(entry.key);
    });
    unshared_from_.reset();
  }
  members_ = members;
}

void KvReplica::take(const ReplyTo& from, Bytes message, Time time) {
  const auto decoded = read_message<KvMessage>(message);
  if (!decoded) {
    ++counters_.messages_malformed;
    return;
  }
  advance(time);
  const auto& body = decoded->body;
  if (from.proven || std::holds_alternative<MapProbe>(body) ||
      std::holds_alternative<MapOffer>(body))
    std::visit([&](const auto& kind) { apply(from, kind, time); }, body);
}

Instant KvReplica::poll(Time time) {
  advance(time);
  continue_pull(time);
  if ((members_ > 1 || loading_) && time.now >= ask_at_) compare(time);
  if (ready() && history_ == HistoryId::none && map_.total() != 0) {
    history_ = HistoryId{to_number(time.clock)};
    unsaved_ = true;
  }
  while (can_broadcast()) broadcast_writes();
  return next_deadline();
}

Instant KvReplica::next_deadline() const {
  if (can_broadcast()) return Instant{};
  return std::min({pull_.next_due(), map_.next_deadline(),
                   members_ > 1 || loading_ ? ask_at_ : Instant::max()});
}

void KvReplica::advance(Instant now) {
  map_.advance(now, [this](const MapEntry& entry) { changed(entry); });
}

void KvReplica::advance(Time time) {
  using std::chrono::microseconds;
  advance(time.now);
  const auto clock_us = static_cast<std::int64_t>(to_number(time.clock));
  const std::int64_t lead_us = clock_us - time.now.time_since_epoch() / microseconds(1);
  const microseconds step(lead_us - std::exchange(clock_.lead_us, lead_us).value_or(lead_us));
  const microseconds wall_step =
      step -
      microseconds(time.correction_us - std::exchange(clock_.correction_us, time.correction_us));
  const bool moved = std::chrono::abs(step) > clock_tolerance;
  // After a suspend, the wall clock steps forward too, and the earlier writes had the right time.
  const bool was_set = static_cast<std::uint64_t>(clock_us - step.count()) >= set_clock_us_min;
  if (wall_step > clock_tolerance && was_set && !clock_.went_back)
    clock_.doubtful_from = Instant::max();
  clock_.highest_lead_us = std::max(clock_.highest_lead_us, lead_us);
  clock_.lowest_lead_us = std::min(clock_.lowest_lead_us, lead_us);
  clock_.confirmed = time.confirmed && !loading_ && !clock_.restored;
  clock_.needs_correction |= moved || !clock_.confirmed;
  if (clock_.confirmed) last_confirmed_ = time;
  // No vote alone may make a signed entry yield.
  const bool verified = options_.admit && clock_.confirmed && time.correction_us == 0;
  map_.set_verified_time(verified ? std::optional(time.clock) : std::nullopt);

  LwwMap::Correction correction{
      .clock = time.clock,
      .confirmed = clock_.confirmed,
      .doubtful_from = clock_.doubtful_from,
      .fast_us = static_cast<std::uint64_t>(clock_.highest_lead_us - lead_us),
      .went_forward = microseconds(lead_us - clock_.lowest_lead_us) > clock_tolerance,
      .only_local = options_.admit != nullptr};
  if (clock_.confirmed && clock_.needs_correction) {
    if (clock_.cold_start) correction.restart = time_at(*clock_.cold_start, time);
    correct(correction);
    clock_ = {.confirmed = true,
              .correction_us = time.correction_us,
              .lead_us = lead_us,
              .highest_lead_us = lead_us,
              .lowest_lead_us = lead_us,
              .needs_correction = false};
  } else if (moved && std::chrono::abs(wall_step) <= clock_tolerance &&
             counters_.direct_messages_sent == 0) {
    // The node has adopted the time of the cluster that it joins, and no peer has seen its writes.
    correct(correction);
  }
  // A majority that goes back may be that of one side of a partition, or may return.
  clock_.went_back |= step < -clock_tolerance;
  if (!clock_.confirmed || clock_.went_back)
    clock_.doubtful_from = std::min(clock_.doubtful_from, time.now);
}

void KvReplica::correct(const LwwMap::Correction& correction) {
  map_.correct(correction, [this](const MapEntry& entry, bool is_local) {
    unsaved_ = true;
    counters_.timestamps_lowered += map_.past(entry.key).lowered_from != Timestamp{};
    if (!is_local) return;
    has_unconfirmed_ = true;
    confirmed_ = std::min(confirmed_, entry.timestamp);
    if (members_ > 1) unsent_.emplace(entry.key);
    if (unshared_from_) unshared_from_ = std::min(*unshared_from_, entry.timestamp);
  });
  if (!correction.confirmed || !options_.admit || delegate_ == nullptr) return;
  map_.for_each([&](const MapEntry& entry) {
    if (entry.timestamp > merge_limit(correction.clock, true)) delegate_->on_future_entry(entry);
  });
}

Timestamp KvReplica::wall_clock(Timestamp clock) const {
  return Timestamp{to_number(clock) - static_cast<std::uint64_t>(clock_.correction_us)};
}

// A signed write has its client's time, so it could not replace an entry from the future.
Timestamp KvReplica::merge_limit(Timestamp clock, bool confirmed) const {
  return options_.admit || confirmed ? Timestamp{to_number(clock) + timestamp_skew_us_max}
                                     : timestamp_limit(clock);
}

bool KvReplica::merge(MapEntry entry, Timestamp limit, bool from_file) {
  if (entry.timestamp > limit) {
    ++counters_.timestamps_rejected;
    ++rejected_;
    return false;
  }
  if (options_.admit && map_.find(entry.key) == entry) return false;
  if (options_.admit && !options_.admit(entry, from_file)) {
    ++rejected_;
    return false;
  }
  const LwwMap::Merged merged = map_.merge(entry);
  if (merged == LwwMap::Merged::refused) {
    ++counters_.entries_refused;
    ++rejected_;
  }
  if (merged != LwwMap::Merged::stored) return false;
  ++counters_.entries_in;
  changed(entry);
  return true;
}

bool KvReplica::merge_all(Bytes entries, Timestamp clock) {
  const auto valid = MapEntries::read(entries);
  const Timestamp limit = merge_limit(clock, clock_.confirmed);
  if (valid) valid->for_each([&](const MapEntry& entry) { merge(entry, limit); });
  counters_.messages_malformed += valid ? 0 : 1;
  return valid.has_value();
}

void KvReplica::changed(const MapEntry& entry) {
  changed_at_ = map_.now();
  if (options_.admit && members_ > 1) {
    Timestamp& shared = equal_at_[MapFile::any_peer];
    shared = std::max(shared, entry.timestamp);
  }
  unsaved_ = true;
  ask_at_ = std::min(ask_at_, map_.now() + 2 * ask_interval);  // an empty replica had a long pause
  if (delegate_ != nullptr) delegate_->on_change(entry);
}

// ---- readiness and the file ---------------------------------------------------------------------

void KvReplica::report_discarded(const MapFile& file, Timestamp clock) {
  const Duration age = age_of(file, wall_clock(clock));
  std::size_t count = 0;
  std::string_view first;
  file.entries().for_each([&](const MapEntry& entry) {
    const bool live = !entry.deleted && (entry.lifetime == Duration{} || entry.lifetime > age);
    const std::optional<MapEntry> loaded = map_.find(entry.key);
    const bool lacks = loaded ? wins(entry, *loaded) && (live || !loaded->deleted) : live;
    if (lacks && count++ == 0) first = entry.key;
  });
  if (count > 0) delegate_->on_writes_discarded(count, first);
}

void KvReplica::become_ready(Timestamp clock) {
  if (discarded_) report_discarded(*std::exchange(discarded_, std::nullopt), clock);
  if (file_) merge_file(clock);
  loading_.reset();
  delegate_->on_ready();
}

Awaits KvReplica::Loading::awaits_next() const {
  Awaits next = Awaits::nothing;
  for (const auto& [token, theirs] : pulled) {
    if (theirs.awaits == Awaits::file) return Awaits::cell_file;
    if (theirs.awaits == Awaits::cell_file) next = Awaits::remote_file;
  }
  return next;
}

void KvReplica::continue_loading(Timestamp clock) {
  const std::size_t local_max =
      loading_->sampled_rounds < sampled_rounds_max ? holders_sampled : SIZE_MAX;
  const std::optional<Holders> holders = delegate_->holders(local_max);
  const bool sampled = holders && holders->local.size() == local_max;
  loading_->sampled_rounds += sampled;
  // A cold start needs all holders, and must notice each one that leaves.
  if (std::exchange(loading_->sampled, sampled) || sampled) loading_->pulled.clear();
  std::vector<ReplyTo>& missing = loading_->missing;
  std::set<std::uint32_t> gone;
  for (const ReplyTo& holder : std::exchange(missing, {})) gone.insert(token_of_holder(holder));
  loading_->awaits = !holders                   ? Awaits::members
                     : !holders->remote.empty() ? Awaits::cells
                     : file_                    ? Awaits::file
                                                : Awaits::peers;
  if (!holders) return;
  loading_->awaits = std::min(loading_->awaits, loading_->limit);
  for (const Endpoint& at : holders->local) missing.push_back({.at = at});
  for (const Endpoint& at : holders->remote) missing.push_back({.at = at, .fleet = true});
  // A holder that has left may have handed its entries to one that this replica has already pulled.
  for (const ReplyTo& holder : missing) gone.erase(token_of_holder(holder));
  if (!gone.empty()) loading_->pulled.clear();
  std::erase_if(missing, [this](const ReplyTo& holder) {
    return loading_->pulled.contains(token_of_holder(holder));
  });
  if (missing.empty()) {
    // If most holders have entries from the future, the wrong clock is this one.
    int ahead = 0;
    for (const auto& [token, theirs] : loading_->pulled) ahead += theirs.ahead;
    loading_->clock_is_behind = ahead > 0;
    if (loading_->clock_is_behind) return loading_->pulled.clear();
    const Awaits next = loading_->awaits_next();
    if (file_ || next == Awaits::nothing) {
      clock_.cold_start = map_.now();
      return become_ready(clock);
    }
    // The holder of a stale file has waited for this bridge, which now waits for that file.
    loading_->awaits = loading_->limit = next;
    std::erase_if(loading_->pulled,
                  [next](const auto& holder) { return holder.second.awaits > next; });
  }
  for (std::size_t i = 0; i < std::min(missing.size(), holders_asked_max); ++i) {
    std::swap(missing[i], missing[i + rng_.below(missing.size() - i)]);
    send(missing[i], {MapProbe{summary(token_of_holder(missing[i]))}});
  }
}

std::string KvReplica::waits_for() const {
  if (!loading_) return {};
  if (loading_->clock_is_behind) return "its peers have entries from the future; check the clocks";
  if (pull_.running()) return "it is pulling from a peer";
  if (loading_->missing.empty()) return "the agent has not joined its cluster";
  return "no loaded peer has responded; check that UDP reaches all members: replicas_missing=" +
         std::to_string(loading_->missing.size());
}

std::optional<Endpoint> KvReplica::awaited_peer() const {
  if (pull_.running()) return source_.peer.at;
  if (!loading_ || loading_->missing.empty()) return std::nullopt;
  return loading_->missing.front().at;
}

Error KvReplica::not_ready() const {
  return {ErrorCode::not_ready, "the KV replica is not ready: " + waits_for()};
}

std::expected<void, Error> KvReplica::prepare_read(Instant now) {
  advance(now);
  if (!ready()) return std::unexpected(not_ready());
  return {};
}

// Omits the entries before `from`. Unconfirmed entries are this member's own writes that may never
// have reached a peer.
void KvReplica::merge_file(Timestamp clock, Timestamp from) {
  if (from == Timestamp{}) equal_at_ = file_->header().equal_at;
  const Duration age = age_of(*file_, wall_clock(clock));
  // The clock may not be set yet.
  const Timestamp limit = merge_limit(std::max(clock, file_->header().written), false);
  const Instant saved_at = map_.now() - age - std::chrono::microseconds(1);
  confirmed_ = file_->header().confirmed;
  file_->entries().for_each([&](MapEntry entry) {
    if (entry.timestamp < from) return;
    const bool unconfirmed = entry.writer == options_.name && entry.timestamp >= confirmed_;
    if (entry.lifetime != Duration{}) {
      entry.lifetime -= age;
      if (entry.lifetime <= Duration{} && !entry.deleted) {
        entry.value = {};
        entry.deleted = true;
        // The clock may be ahead, so this version stays live on peers where it has not expired.
        entry.timestamp = Timestamp{std::max<std::uint64_t>(to_number(entry.timestamp), 2) - 1};
        entry.lifetime += options_.limits.tombstone_lifetime;
      }
      if (entry.lifetime <= Duration{}) {
        if (from == Timestamp{} && entry.timestamp < confirmed_) return;
        entry.lifetime = options_.limits.tombstone_lifetime;  // peers may still have the old value
      }
    }
    has_unconfirmed_ |= unconfirmed;
    if (!merge(entry, limit, true)) return;
    map_.set_past(entry.key, file_->past(entry.key));
    if (unconfirmed) map_.mark_written(entry.key, saved_at);
  });
  clock_.needs_correction = true;
  file_.reset();
}

bool KvReplica::needs_saving(Instant now) const {
  const Duration interval =
      std::min(unchanged_save_interval_max, options_.limits.tombstone_lifetime / 4);
  // After a change, the peers confirm it one by one, so those saves back off exponentially.
  const bool equality_due = equality_unsaved_ && now - saved_at_ >= (saved_at_ - changed_at_) / 4;
  return !file_ && (unsaved_ || equality_due || now >= saved_at_ + interval);
}

std::string KvReplica::snapshot(Time time) {
  advance(time);
  unsaved_ = equality_unsaved_ = false;
  saved_at_ = time.now;
  // The next start checks the entries against `written`, so a slow clock must not lower it too far.
  Timestamp written = wall_clock(time.clock);
  if (options_.admit) {
    map_.for_each([&written](const MapEntry& entry) {
      if (to_number(entry.timestamp) > to_number(written) + timestamp_skew_us_max)
        written = Timestamp{to_number(entry.timestamp) - timestamp_skew_us_max};
    });
  }
  return write_map_file(
      map_,
      {.written = written, .history = history_, .confirmed = confirmed_, .equal_at = equal_at_});
}

// ---- writes -------------------------------------------------------------------------------------

std::expected<MapEntry, Error> KvReplica::write(LwwMap::Write write, Time time) {
  advance(time);
  if (unsent_.size() >= unsent_keys_max && can_broadcast()) broadcast_writes();
  if (write.timestamp == Timestamp{}) write.writer = options_.name;
  const auto is_ahead = [&](Timestamp timestamp) {
    return last_confirmed_ && time_at(last_confirmed_->now, {time.now, timestamp}) >
                                  merge_limit(last_confirmed_->clock, true);
  };
  const auto entry = [&]() -> std::expected<MapEntry, Error> {
    if (loading_) return std::unexpected(not_ready());
    // The peers would reject the write, and its timestamp cannot be corrected.
    if (is_ahead(write.timestamp)) {
      return std::unexpected(
          Error{ErrorCode::denied,
                "the signed write is ahead of the last time that peers have confirmed; check the "
                "clocks, and restart this member if its peers are gone"});
    }
    // No peer can confirm the time of a lone replica. But if its last peer went before this time,
    // none holds the entries from the future, so none can bring them back.
    const auto is_past = [&](const auto& peer) { return peer.second <= time.clock; };
    if (options_.admit && members_ <= 1 && time.correction_us == 0 &&
        std::ranges::all_of(equal_at_, is_past))
      map_.set_verified_time(time.clock);  // until the next advance()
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
  broadcast_failed_ |= is_ahead(entry->timestamp);      // peers ack such a write, but may reject it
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
  advance(time);
  merge_all(payload, time.clock);
}

// ---- anti-entropy -------------------------------------------------------------------------------

void KvReplica::compare(Time time) {
  const Duration pause = pause_after_request();
  ask_at_ = time.now + std::chrono::duration_cast<Duration>(pause * (0.75 + rng_.uniform() / 2));
  if (is_pulling(time.now) && source_.chosen) return;
  if (pull_.running() && turn_token_ == 0) turn_token_ = 1 + rng_.below(UINT32_MAX);
  asked_at_ = time.now;
  answered_ = differs_ = learnt_ = false;
  // The first response starts the pull, which counts for a holder only with its token.
  if (loading_) continue_loading(time.clock);
  if (members_ <= 1) return;
  // The bridges may refuse entries that this replica accepts. A cell's other members therefore
  // together compare with other cells as often as one member compares.
  std::optional<ReplyTo> to;
  const std::optional<Endpoint> contact = loading_ ? std::nullopt : delegate_->contact();
  if (contact && rng_.below(members_) == 0) to = ReplyTo{.at = *contact, .fleet = true};
  send(to, {MapProbe{summary(turn_token_)}});
}

// The pause depends on the outcome of the last comparison.
Duration KvReplica::pause_after_request() {
  if (loading_)
    return members_ > 1 && !loading_->clock_is_behind ? quick_ask_interval : ask_interval;
  failed_requests_ = !answered_ || (differs_ && !learnt_) ? failed_requests_ + 1 : 0;
  if (!answered_ && failed_requests_ <= failed_requests_free) return quick_ask_interval;
  if (!differs_ && map_.total() == 0) return ask_interval * pause_intervals_empty;
  return ask_interval * std::min(1 + failed_requests_ / failed_requests_free, pause_intervals_max);
}

bool KvReplica::offer(Instant now, std::optional<Endpoint> contact) {
  advance(now);
  if (!departure_) departure_ = Departure{.token = 1 + rng_.below(UINT32_MAX)};
  // An empty replica may still receive the write of a peer that leaves too.
  if (map_.total() == 0 || departure_->custody == Custody::taken) return true;
  std::optional<ReplyTo> to;
  if (contact && ++departure_->offers % 3 == 0) to = ReplyTo{.at = *contact, .fleet = true};
  send(to, {MapOffer{summary(departure_->token)}});
  return false;
}

MapSummary KvReplica::summary(std::uint32_t token) const {
  return {loading_ ? loading_->awaits : Awaits::nothing, map_.total(), history_, token};
}

std::size_t KvReplica::send(std::optional<ReplyTo> to, const KvMessage& message) {
  std::array<std::byte, direct_message_bytes_max> bytes;
  Writer out(bytes);
  write_fields(message, out);
  CHECK(out.ok());
  const auto* const step = std::get_if<PullStep>(&message.body);
  if (to && step != nullptr) to->narrow = is_narrow_request(step->id);
  to ? sender_.reply(*to, out.written()) : sender_.send_to_random_peer(out.written());
  budget_.spend(out.size());
  ++counters_.direct_messages_sent;
  counters_.bytes_out += out.size();
  return out.size();
}

// Each second, other addresses share the bucket of one that floods.
TokenBucket& KvReplica::share_of(const ReplyTo& peer, Instant now) {
  const auto second = static_cast<std::uint64_t>(now.time_since_epoch() / std::chrono::seconds(1));
  return shares_[hash_bytes(peer.at.address.bytes(), second) % shares_.size()];
}

std::uint64_t KvReplica::allowance_for(const ReplyTo& peer, Instant now) {
  return std::min(budget_.allowance(now), share_of(peer, now).allowance(now));
}

void KvReplica::respond(const ReplyTo& to, const KvMessage& message, Instant now) {
  share_of(to, now).spend(send(to, message));
}

void KvReplica::apply(const ReplyTo& from, const MapProbe& probe, Time time) {
  if (probe.total == map_.total() && equal_at_.contains(token_of_holder(from)))
    note_equal(from, time);
  MapState state{summary(probe.token)};
  // For other cells, a bridge stands for its own cell, so it must have pulled that first.
  if (from.fleet && state.awaits == Awaits::cells) {
    if (loading_->clock_is_behind || loading_->sampled ||
        !std::ranges::all_of(loading_->missing, &ReplyTo::fleet)) {
      state.awaits = Awaits::members;
    } else if (file_ || loading_->awaits_next() == Awaits::cell_file) {
      state.awaits = Awaits::cell_file;
    }
  }
  if (allowance_for(from, time.now) >= sizeof state) respond(from, {state}, time.now);
}

void KvReplica::apply(const ReplyTo& from, const MapOffer& offer, Time time) {
  if (!departure_) apply(from, MapProbe{offer}, time);
}

void KvReplica::apply(const ReplyTo& from, const MapState& state, Time time) {
  if (departure_ && state.token == departure_->token) {
    if (state.total == map_.total()) departure_->custody = Custody::taken;
    if (departure_->custody == Custody::taken || time.now < departure_->invited_until) return;
    departure_->invited_until = time.now + stall_time() / 2;
    return void(send(from, {MapInvitation{summary(state.token)}}));
  }
  if (!std::exchange(answered_, true)) round_trip_ = std::min(time.now - asked_at_, ask_interval);
  differs_ |= state.total != map_.total();
  const auto is_sender = [&](const ReplyTo& each) { return token_of_holder(each) == state.token; };
  const bool chosen = (state.token != 0 && state.token == turn_token_) ||
                      (loading_ && std::ranges::any_of(loading_->missing, is_sender));
  pull_from({.peer = from, .summary = state, .chosen = chosen}, time);
}

void KvReplica::apply(const ReplyTo& from, const MapInvitation& invitation, Time time) {
  pull_from({from, invitation, true}, time);
}

void KvReplica::apply(const ReplyTo&, const MapTaken& taken, Time) {
  if (!departure_ || taken.token != departure_->token) return;
  departure_->custody =
      std::max(departure_->custody, taken.full ? Custody::refused : Custody::taken);
}

void KvReplica::apply(const ReplyTo& from, const PullStep& step, Time time) {
  MapSet set(map_, [this, clock = time.clock](Bytes entries) {
    const std::uint64_t before = counters_.entries_in;
    const bool valid = merge_all(entries, clock);
    learnt_ |= counters_.entries_in > before;
    if (counters_.entries_in > before) turn_ends_ = Instant::max();
    return valid;
  });
  std::visit(
      [&]<class Body>(const Body& body) {
        if constexpr (std::is_same_v<Body, SumsResponse> || std::is_same_v<Body, PageResponse>) {
          if (!pull_.running()) return;
          pull_.on_response(time.now, step.id, body, set);
          pull_.running() ? continue_pull(time) : on_pulled(source_, time);
        } else {
          if (departure_) departure_->invited_until = time.now + stall_time() / 2;
          if (allowance_for(from, time.now) < direct_message_bytes_max) return;
          if constexpr (std::is_same_v<Body, SumsRequest>) {
            respond(from, {PullStep{step.id, SumsResponse{set.sums(body)}}}, time.now);
          } else {
            MapSet::PageBuffer buffer;
            respond(from, {PullStep{step.id, set.page(body, buffer, options_.may_serve)}},
                    time.now);
          }
        }
      },
      step.body);
}

// After this long without a message, the peer of a pull may have exited, and another replaces it.
Duration KvReplica::stall_time() const {
  return 3 * quick_ask_interval + 4 * round_trip_;
}

bool KvReplica::is_pulling(Instant now) const {
  return pull_.running() && now < pull_.heard_at() + stall_time();
}

void KvReplica::pull_from(Source source, Time time) {
  const MapSummary& theirs = source.summary;
  if (file_ && theirs.history != HistoryId::none && theirs.history == file_->header().history) {
    delegate_->on_file_discarded();
    discarded_ = file_;
    // This peer may have been behind a partition, so equality with another proves nothing.
    const MapFile::Header& header = file_->header();
    const auto equal = header.equal_at.find(token_of_holder(source.peer));
    const std::uint64_t before = counters_.entries_in;
    merge_file(time.clock, equal == header.equal_at.end()
                               ? header.confirmed
                               : std::min(header.confirmed, equal->second));
    counters_.stale_entries_kept += counters_.entries_in - before;
  }
  if (const auto restored = std::exchange(clock_.restored, std::nullopt);
      restored && theirs.history != HistoryId::none) {
    const Timestamp began{std::to_underlying(theirs.history)};
    if (theirs.history == restored || began < time_at(*clock_.cold_start - clock_tolerance, time))
      clock_.cold_start.reset();
  }
  source.rejected_before = rejected_;
  source.before = counters_;
  const bool equal = theirs.total == map_.total();
  if (!equal && is_pulling(time.now)) {
    if (source_.chosen || !source.chosen) return;
    turn_ends_ = std::min(turn_ends_, time.now + Pull::silence_max);
    if (time.now < turn_ends_) return;
  }
  if (source.chosen) {
    turn_token_ = 0;
    turn_ends_ = Instant::max();
  }
  if (equal) return on_pulled(source, time);
  source_ = source;
  pull_.begin(time.now,
              {.peer_entries = entries_in(theirs.total),
               .paged_entries_max = map_paged_entries_max,
               .round_trip = round_trip_,
               .window = map_pull_window,
               .first_id = rng_.below(UINT32_MAX)},
              MapSet(map_));
  continue_pull(time);
}

void KvReplica::continue_pull(Time time) {
  if (!pull_.running()) return;
  while (const auto request = pull_.next_request(time.now, MapSet(map_))) {
    std::visit(
        [&](const auto& body) {
          send(source_.peer, {PullStep{request->id, body}});
        },
        request->body);
  }
  // A full store has taken all that it can, and its limit is reported.
  if (pull_.state() == Pull::State::exhausted &&
      counters_.entries_refused > source_.before.entries_refused)
    on_pulled(source_, time);
}

void KvReplica::note_equal(const ReplyTo& peer, Time time) {
  const Timestamp before = std::exchange(equal_at_[token_of_holder(peer)], time.clock);
  equality_unsaved_ |= before <= time_at(changed_at_, time);
  if (equal_at_.size() > MapFile::peers_max)
    equal_at_.erase(
        std::ranges::min_element(equal_at_, {}, [](const auto& each) { return each.second; }));
}

void KvReplica::on_pulled(const Source& source, Time time) {
  const MapSummary& theirs = source.summary;
  if (theirs.total == map_.total()) {
    confirmed_ = time.clock;
    broadcast_failed_ = false;
    unsaved_ |= std::exchange(has_unconfirmed_, false);
    note_equal(source.peer, time);
  } else if (!source.invited) {
    send(source.peer, {MapInvitation{summary()}});
  }
  const bool has_all = rejected_ == source.rejected_before;
  const bool full = counters_.entries_refused > source.before.entries_refused;
  if ((has_all || full) && source.invited && theirs.token != 0 && !departure_)
    send(source.peer, {MapTaken{theirs.token, full}});
  if (has_all && theirs.history != HistoryId::none &&
      (history_ == HistoryId::none || theirs.history < history_)) {
    history_ = theirs.history;
    unsaved_ = true;
  }
  if (!loading_) return;
  // Unless the peers and the wall clock agree on the time, the entries may be right.
  const bool from_future = !(time.confirmed && time.correction_us == 0) &&
                           counters_.timestamps_rejected > source.before.timestamps_rejected;
  if (theirs.awaits == Awaits::nothing && !file_ && !from_future) return become_ready(time.clock);
  if (theirs.awaits > loading_->awaits) return;
  const auto is_source = [&](const ReplyTo& holder) {
    return token_of_holder(holder) == theirs.token;
  };
  if (std::erase_if(loading_->missing, is_source) == 0) return;
  loading_->pulled[theirs.token] = {theirs.awaits, from_future ? 1 : theirs.total != 0 ? -1 : 0};
  ask_at_ = std::min(ask_at_, time.now + quick_ask_interval / 10);
}

}  // namespace starling::kv
