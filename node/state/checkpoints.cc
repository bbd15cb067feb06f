#include "node/state/checkpoints.h"

#include <algorithm>

#include "core/base/hash.h"
#include "node/member/base/format.h"
#include "node/member/base/go_text.h"
#include "wire/base/number.h"

namespace starling::node {

namespace {

using std::chrono::milliseconds;

// "time:" has identity_of() the member, the wall clock and the timeline at the last checkpoint, the
// join, and the cluster time. "log:SENDER:RUN" has the other fields of a LogPlace, and last
// its origin, if any. "head:SENDER:RUN" has those of the reader's place while the checkpoint trails
// it.
constexpr const char* timeline_key = "time:";
constexpr const char* dropped_key = "dropped:";  // present once a place has been dropped
// Has the hash of the member's name until the consumers have taken the gap of a move.
constexpr const char* lost_key = "lost:";
constexpr std::string_view place_prefix = "log:", head_prefix = "head:";
// The timeline's first value, and the longest time that it represents: 139 years.
constexpr std::uint64_t timeline_span_ms = std::uint64_t{1} << 42;
// The join of a member that has always been alone. It may yet join a cluster, whose past is not its
// own.
constexpr std::uint64_t never_joined_ms = UINT64_MAX;
// A second copy of a packet can appear younger by its time in transit, and the next run allows for
// an error of its clock.
constexpr std::uint64_t age_error_ms_max = 1'000 + clock_tolerance / milliseconds(1);
constexpr std::uint64_t step_ms_min = 100;
// Replaces the snapshot's tick.
constexpr Duration advance_interval_max = milliseconds(500);
constexpr Duration first_advance_interval = milliseconds(20);

// Returns how long ago `then_ms` was.
Duration timeline_age(std::uint64_t now_ms, std::uint64_t then_ms) {
  return milliseconds(std::min(now_ms - std::min(now_ms, then_ms), timeline_span_ms));
}

std::string head_key_of(const std::string& place_key) {
  return std::string(head_prefix) + place_key.substr(place_prefix.size());
}

constexpr std::size_t place_numbers = 8;  // without the origin

// The port, and then the address in words of 32 bits.
std::string origin_numbers(const Endpoint& origin) {
  if (origin.port == 0) return {};
  std::string text = member::format_text(" {}", origin.port);
  Reader address(origin.address.bytes());
  for (std::size_t i = 0; i < origin.address.bytes().size() / 4; ++i)
    text += member::format_text(" {}", address.u32());
  return text;
}

Endpoint origin_from(std::span<const std::uint64_t> numbers) {
  if (numbers.size() != 2 && numbers.size() != 5) return {};
  std::array<std::byte, 16> address{};
  Writer out(address);
  for (const std::uint64_t word : numbers.subspan(1)) out.u32(static_cast<std::uint32_t>(word));
  return {IpAddress(Bytes(address).first(4 * (numbers.size() - 1))),
          static_cast<std::uint16_t>(numbers[0])};
}

// Has 32 bits of the name's hash, 31 of the label's, and one that marks a cell.
std::uint64_t identity_of(std::string_view name, std::string_view label, bool in_cell) {
  return to_number(hash_name(name)) << 32 | to_number(hash_name(label)) >> 33 << 1 | in_cell;
}

std::string lost_value_of(std::string_view name) {
  return std::to_string(to_number(hash_name(name)));
}

// The member that has written a checkpoint. A disk image may have been copied to another one. After
// a move, the past of the new cell is not the member's own.
enum class Author : std::uint8_t { other, self_before_move, self };

Author author_of(std::uint64_t identity, const EngineOptions& options) {
  const std::uint64_t own = identity_of(options.name, options.label, !options.fleet_label.empty());
  if (identity >> 32 != own >> 32) return Author::other;
  const bool in_cells = ((identity | own) & 1) != 0;
  return in_cells && identity >> 1 != own >> 1 ? Author::self_before_move : Author::self;
}

struct SavedTimeline {
  std::uint64_t now_ms = 0, saved_ms = 0, joined_ms = 0;
  Downtime downtime = {};
  std::uint64_t cluster_offset_ms = 0;
};

std::optional<SavedTimeline> saved_timeline(const Recovered& earlier, const EngineOptions& options,
                                            Author author = Author::self) {
  const auto line = earlier.cursors.find(timeline_key);
  if (line == earlier.cursors.end()) return std::nullopt;
  const std::vector<std::uint64_t> numbers = numbers_in(line->second, ' ');
  if (numbers.size() != 5 || author_of(numbers[0], options) != author ||
      numbers[2] > timeline_span_ms << 16)
    return std::nullopt;
  const std::uint64_t wall_ms = earlier.wall_us / 1'000;
  const std::uint64_t down_ms = std::min(wall_ms - std::min(wall_ms, numbers[1]), timeline_span_ms);
  return SavedTimeline{numbers[2] + down_ms,
                       numbers[2],
                       numbers[3],
                       {milliseconds(down_ms), (numbers[4] + down_ms) * 1'000},
                       numbers[4] - numbers[2]};
}

}  // namespace

void resume_events(const Recovered& earlier, EngineOptions& options) {
  const auto moved = saved_timeline(earlier, options, Author::self_before_move);
  const auto lost = earlier.cursors.find(lost_key);
  options.events.downtime_lost =
      (moved && moved->joined_ms != never_joined_ms) ||
      (lost != earlier.cursors.end() && lost->second == lost_value_of(options.name));
  const std::optional<SavedTimeline> timeline = saved_timeline(earlier, options);
  if (!timeline) return;
  const auto before_start = [&](std::uint64_t ms) {
    return Instant{} - timeline_age(timeline->now_ms, ms);
  };
  if (timeline->joined_ms != never_joined_ms)
    options.events.joined_at = before_start(timeline->joined_ms);
  options.events.downtime = timeline->downtime;
  options.events.places_dropped = earlier.cursors.contains(dropped_key);
  for (const auto& [key, value] : earlier.cursors) {
    const bool is_head = key.starts_with(head_prefix);
    if (!is_head && !key.starts_with(place_prefix)) continue;
    std::vector<LogPlace>& places = is_head ? options.events.heads : options.events.places;
    const std::vector<std::uint64_t> id = numbers_in(key.substr(key.find(':') + 1), ':');
    const std::vector<std::uint64_t> at = numbers_in(value, ' ');
    if (id.size() != 2 || at.size() < place_numbers || (at[1] | at[2]) >> 48 != 0) continue;
    places.push_back({.log = {id[0], static_cast<std::uint32_t>(id[1])},
                      .epoch = at[0],
                      .position = {at[1], at[2]},
                      .offset = static_cast<std::uint16_t>(at[3]),
                      .taken = static_cast<std::uint16_t>(at[4]),
                      .appended_at = before_start(at[7]),
                      .nonce = static_cast<std::uint16_t>(at[5]),
                      .old = at[6] != 0,
                      .origin = origin_from(std::span(at).subspan(place_numbers))});
  }
  // A smaller table then keeps the most recent logs.
  std::ranges::stable_sort(options.events.places, {}, &LogPlace::appended_at);
}

Checkpoints::Checkpoints(member::Member& member, const Recovered& earlier, Snapshot* snapshot)
    : member_(member), snapshot_(snapshot), start_(member.context().host.now()) {
  member_.engine().events().track_places();
  watch(Stage::hashing, {[&large = member_.large_events()] {
          return Progress{large.accepted(), large.accepted() - large.holds()};
        }});
  if (snapshot_ == nullptr) {
    cursors_ = earlier.cursors;
    timer_.after(advance_interval_max);
  }
  const std::optional<SavedTimeline> timeline = saved_timeline(earlier, member_.engine().options());
  start_ms_ = timeline ? timeline->now_ms : timeline_span_ms;
  if (timeline) {
    has_had_peers_ = timeline->joined_ms != never_joined_ms;
    resumed_ = {.saved_at = from_timeline(timeline->saved_ms)};
    if (has_had_peers_) resumed_->joined_at = member_.engine().joined_at();
    downtime_ = timeline->downtime;
    cluster_offset_ms_ = timeline->cluster_offset_ms;
    if (has_had_peers_ && downtime_.length > log_head_lifetime) {
      member_.context()
          .log.refused("limit:partition_time")
          .warn(
              "agent: Last checkpoint is older than {} days; if this member was down for that "
              "long, it "
              "misses the older events without a gap",
              log_head_lifetime.count());
    }
    for (const auto& [id, at] : saved(place_prefix))
      note_activity(std::string(place_prefix) + id, at.size() < place_numbers ? 0 : at[7]);
    return;
  }
  Cursors obsolete;
  for (const auto& [key, value] : earlier.cursors) {
    if (key.contains(':') && !key.starts_with(signed_prefix)) obsolete[key];
  }
  // It sorts before timeline_key, so a torn write keeps one of them.
  if (member_.engine().options().events.downtime_lost)
    obsolete[lost_key] = lost_value_of(member_.name());
  store(obsolete);
}

void Checkpoints::on_gap(const events::Gap& gap) {
  if (gap.sender == events::Gap::any_sender && cursors().contains(lost_key))
    moved_[lost_key].clear();
}

std::map<std::string, std::vector<std::uint64_t>> Checkpoints::saved(
    std::string_view prefix) const {
  std::map<std::string, std::vector<std::uint64_t>> values;
  for (const auto& [key, value] : cursors()) {
    if (resumed_ && key.starts_with(prefix))
      values.emplace(key.substr(prefix.size()), numbers_in(value, ' '));
  }
  return values;
}

std::uint64_t Checkpoints::to_timeline(Instant time) const {
  const std::int64_t ms = std::chrono::floor<milliseconds>(time - start_).count();
  return static_cast<std::uint64_t>(
      std::max<std::int64_t>(static_cast<std::int64_t>(start_ms_) + ms, 0));
}

Instant Checkpoints::from_timeline(std::uint64_t ms) const {
  return start_ - timeline_age(start_ms_, ms);
}

void Checkpoints::note_activity(const std::string& key, std::uint64_t ms) {
  by_activity_.erase({std::exchange(active_at_[key], ms), key});
  by_activity_.emplace(ms, key);
  if (active_at_.size() <= member_.engine().options().places_max()) return;
  const auto [active_ms, oldest] = std::move(by_activity_.extract(by_activity_.begin()).value());
  active_at_.erase(oldest);
  store({{head_key_of(oldest), ""}, {dropped_key, "1"}});
  const std::uint64_t drift_ms = (by_activity_.rbegin()->first - active_ms) / age_drift_divisor;
  dropped_until_ms_ = std::max(dropped_until_ms_, active_ms + age_error_ms_max + drift_ms);
  if (cursors().contains(oldest) || (pending_ && pending_->changes.contains(oldest))) {
    moved_[oldest].clear();
  } else {
    moved_.erase(oldest);
  }
}

// Returns the changes as heads. Writes the start of each new log. The next run then needs no clock
// to tell its queued events from those before the join.
Cursors Checkpoints::take_places() {
  const auto key_of = [](const LogPlace& place) {
    return member::format_text("{}{}:{}", place_prefix, place.log.sender, place.log.run);
  };
  const auto value_of = [this](const LogPlace& place) {
    return member::format_text("{} {} {} {} {} {} {} {}{}", place.epoch, place.position.packet,
                               place.position.event, place.offset, place.taken, place.nonce,
                               place.old ? 1 : 0, to_timeline(place.appended_at),
                               origin_numbers(place.origin));
  };
  Cursors starts, heads;
  for (const LogPlace& place : member_.engine().events().first_places()) {
    const std::string key = key_of(place);
    std::vector<std::uint64_t> at =
        numbers_in(cursors().contains(key) ? cursors().at(key) : "", ' ');
    if (at.size() >= place_numbers && at[6] == 0) continue;  // the log has its start
    // A gap for older events may still be on its way to the consumers.
    if (!moved_.contains(key) && !(pending_ && pending_->changes.contains(key)))
      starts[key] = value_of(place);
  }
  if (!starts.empty()) write(starts);
  for (const LogPlace& place : member_.engine().events().take_places()) {
    const std::string key = key_of(place);
    const std::string value = value_of(place);
    if (!place.old) heads[head_key_of(key)] = value;
    if (!place.old || starts[key] != value) moved_[key] = value;
    note_activity(key, to_timeline(place.appended_at));
  }
  return heads;
}

bool Checkpoints::passes(Pending& pending) {
  for (; pending.stage < buffers_.size(); ++pending.stage, pending.marker.reset()) {
    const Buffer& buffer = buffers_[pending.stage];
    if (!buffer.progress) continue;
    const Progress progress = buffer.progress();
    if (!pending.marker) pending.marker = progress.accepted;
    if (progress.passed < *pending.marker) return false;
    if (buffer.save) buffer.save(pending.changes);
  }
  return true;
}

bool Checkpoints::store(const Cursors& changes) {
  if (snapshot_ != nullptr) return snapshot_->set_cursors(changes);
  bool changed = false;
  for (const auto& [key, value] : changes) {
    changed |= std::exchange(cursors_[key], value) != value;
    if (value.empty()) cursors_.erase(key);
  }
  return changed;
}

void Checkpoints::write(const Cursors& changes) {
  // The times come last, so a torn write of the first checkpoint leaves none.
  if (store(changes) || !cursors().contains(timeline_key)) write_times();
}

void Checkpoints::write_times() {
  member::FleetLink* const fleet = member_.context().fleet;
  member::Host& host = member_.context().host;
  const Instant joined_at =
      resumed_ && resumed_->joined_at ? *resumed_->joined_at : member_.engine().joined_at();
  const std::string label =
      fleet != nullptr ? fleet->cell_label() : member_.engine().options().label;
  const std::string times = member::format_text(
      "{} {} {} {} {}", identity_of(member_.name(), label, fleet != nullptr),
      host.wall_us() / 1'000, to_timeline(host.now()),
      has_had_peers_ ? std::max(to_timeline(joined_at), dropped_until_ms_) : never_joined_ms,
      cluster_offset_ms_ ? to_timeline(host.now()) + *cluster_offset_ms_
                         : member_.context().time().us / 1'000);
  store({{timeline_key, times}});
}

// A quiet member writes no checkpoint, but the next run must not inherit a time that was wrong.
bool Checkpoints::clocks_have_stepped() const {
  if (!cursors().contains(timeline_key)) return false;
  const std::vector<std::uint64_t> saved = numbers_in(cursors().at(timeline_key), ' ');
  const auto differs = [&](std::size_t clock, std::uint64_t offset_ms) {
    return saved[clock] - saved[2] - offset_ms + step_ms_min > 2 * step_ms_min;  // modulo 2^64
  };
  member::Host& host = member_.context().host;
  return saved.size() != 5 || differs(1, host.wall_us() / 1'000 - to_timeline(host.now())) ||
         (cluster_offset_ms_ && differs(4, *cluster_offset_ms_));
}

// As the engine does, so that the error does not pass to the next run.
void Checkpoints::correct_downtime() {
  member::Context& context = member_.context();
  const Duration uptime = context.host.now() - start_;
  const ClusterTime time = context.time();
  if (time.confirmed)
    deficit_until_ = std::min(deficit_until_, context.host.now() + Downtime::deficit_time);
  // If even the cluster time precedes the last checkpoint, the downtime may cover any unknown log.
  if (time.confirmed && context.host.now() < deficit_until_ && resumed_ && resumed_->joined_at &&
      downtime_.length == Duration::zero() &&
      downtime_.deficit(time.us, uptime - clock_tolerance) == Duration::zero())
    resumed_->joined_at = from_timeline(0);
  Duration deficit = downtime_.deficit(time.us, uptime);
  if (context.host.now() >= deficit_until_ && deficit > clock_tolerance) deficit = {};
  const auto excess = std::chrono::floor<milliseconds>(downtime_.excess(time.us, uptime) - deficit);
  // A small deficit matters too, because it moves the join past the first events.
  if (excess >= -milliseconds(2) && excess <= clock_tolerance / 2) return;
  const auto excess_ms = static_cast<std::uint64_t>(excess.count());
  downtime_ = {downtime_.length - excess, downtime_.end_us - excess_ms * 1'000};
  start_ms_ -= excess_ms;
  if (resumed_->joined_at) *resumed_->joined_at += std::min(excess, milliseconds(0));
  write_times();
}

void Checkpoints::advance() {
  if (snapshot_ == nullptr) timer_.after(advance_interval_max);
  correct_downtime();
  if (const ClusterTime time = member_.context().time(); time.confirmed) {
    // Within the tolerance, a new offset would let the errors of many runs add up.
    const std::uint64_t offset_ms = time.us / 1'000 - to_timeline(member_.context().host.now());
    constexpr std::uint64_t tolerance_ms = clock_tolerance / milliseconds(1);
    if (!cluster_offset_ms_ || offset_ms - *cluster_offset_ms_ + tolerance_ms / 2 > tolerance_ms)
      cluster_offset_ms_ = offset_ms;
  }
  member::FleetLink* const fleet = member_.context().fleet;
  const bool joins =
      !has_had_peers_ && (member_.mirror().size() > 1 + member_.context().host.hosted_count() ||
                          (fleet != nullptr && fleet->has_remote_peers()));
  has_had_peers_ |= joins;
  // The heads from before the join arrive now. Without them, the next run gives gaps for the past.
  if (has_had_peers_ &&
      member_.context().host.now() < member_.engine().joined_at() + advance_interval_max)
    timer_.after(first_advance_interval);
  const Cursors heads = take_places();
  if (!has_had_peers_ && active_at_.empty()) return;
  if (pending_) complete();
  if (!pending_) {
    pending_ = Pending{std::exchange(moved_, {})};
    complete();
  }
  // If all members crash, the heads turn the events that were still queued into a gap.
  if (pending_) write(heads);
  if (joins || clocks_have_stepped()) write_times();
}

void Checkpoints::complete() {
  if (!passes(*pending_)) return;
  const Cursors changes = std::exchange(pending_, std::nullopt)->changes;
  Cursors heads;
  for (const auto& [key, value] : changes) {
    if (key.starts_with(place_prefix) && !moved_.contains(key)) heads[head_key_of(key)];
  }
  write(changes);
  store(heads);
}

}  // namespace starling::node
