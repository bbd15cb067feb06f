#include "order/kv_replica.h"

#include <cmath>

namespace starling::order {

namespace {

using std::chrono::milliseconds;

constexpr Duration map_burst = milliseconds(50);
constexpr Duration forget_deleted_interval = std::chrono::minutes(1);
// Used while catching up, or until enough peers have responded.
constexpr Duration quick_ask_interval = milliseconds(100);
// Two replicas can differ for a long time if one is full or if a wrong clock expires tombstones
// early. After every failed_requests_free comparisons that find a difference but add no entry, the
// pause between comparisons grows by one ask_interval, up to pause_intervals_max intervals.
constexpr std::uint32_t failed_requests_free = 8;
constexpr std::uint32_t pause_intervals_max = 16;
// An empty replica rarely compares, so that an unused store costs almost nothing.
constexpr std::uint32_t pause_intervals_empty = 30;
// Updates beyond this are left to anti-entropy.
constexpr std::size_t kv_updates_max = 16'384;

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

KvReplica::KvReplica(LwwMap& map, DirectSender& post, const Options& options, OnChange on_change,
                     Instant start)
    : map_(map),
      post_(post),
      options_(options),
      on_change_(std::move(on_change)),
      rng_(options.seed),
      budget_({.bytes_per_second = options.bytes_per_second, .burst = map_burst}, start),
      forget_at_(start + forget_deleted_interval),
      ask_at_(start) {
  CHECK(options.bytes_per_second >= bytes_per_second_min);
}

void KvReplica::set_members(std::size_t members, Instant now) {
  if (members_ <= 1 && members > 1) {
    others_ = {};
    failed_requests_ = 0;
    ask_at_ = now;
  }
  members_ = members;
  // No peers are left to push to. Anti-entropy updates those that return.
  if (members_ <= 1) updates_.clear();
}

std::expected<MapEntry, std::string> KvReplica::write(const LwwMap::Write& write, Time time) {
  auto entry = map_.write(write, time.clock);
  if (!entry) return entry;
  pass_on(*entry, time.now);
  on_change_(*entry);
  return entry;
}

void KvReplica::take(const ReplyTo& from, Bytes message, Time time) {
  const auto decoded = decode_kv_message(message);
  if (!decoded) {
    ++counters_.direct_messages_malformed;
    return;
  }
  std::visit([&](const auto& kind) { apply(from, kind, time); }, *decoded);
}

Instant KvReplica::poll(Time time) {
  if (time.now >= forget_at_) {
    map_.forget_deleted(time.clock);
    forget_at_ = time.now + forget_deleted_interval;
  }
  if (!updates_.empty() && time.now >= push_at_) push_updates(time.now);
  if (members_ > 1 && time.now >= ask_at_) send_request(time.now);
  return next_deadline();
}

Instant KvReplica::next_deadline() const {
  Instant next = forget_at_;
  if (!updates_.empty()) next = std::min(next, push_at_);
  if (members_ > 1) next = std::min(next, ask_at_);
  return next;
}

// ---- push ---------------------------------------------------------------------------------------

// The fan-out: ln(n) + 3 reaches all members with a probability of 95 %, at any cluster size.
std::size_t KvReplica::copies() const {
  const double growing = std::ceil(std::log(static_cast<double>(members_)));
  return std::min(members_, static_cast<std::size_t>(growing) + 3);
}

void KvReplica::pass_on(const MapEntry& entry, Instant now) {
  if (members_ <= 1) return;
  ask_at_ = std::min(ask_at_, now + options_.ask_interval);  // an empty replica had a long pause
  if (updates_.size() == kv_updates_max) updates_.pop_front();
  updates_.push_back({.key = std::string(entry.key), .hlc = entry.hlc});
}

// An isolated update is sent immediately. Those that follow shortly after are batched.
void KvReplica::push_updates(Instant now) {
  push_at_ = now + options_.gather;
  while (!updates_.empty()) {
    KvMessageBytes bytes;
    Writer out(bytes);
    begin_kv_message(DirectMessageKind::kv_entries, true, out);
    const std::size_t head_bytes = out.size();
    std::size_t packed = 0;
    for (; packed < updates_.size(); ++packed) {
      const auto entry = map_.find(updates_[packed].key);
      // A superseded entry is either later in the queue or need not be pushed.
      if (!entry || entry->hlc != updates_[packed].hlc) continue;
      const std::size_t before = out.size();
      put_map_entry(*entry, out);
      if (out.ok()) continue;
      out.rewind(before);
      break;
    }
    if (out.size() > head_bytes) {
      const std::size_t bytes_out = copies() * out.size();
      if (budget_.allowance(now) < bytes_out) return;
      budget_.spend(bytes_out);
      for (std::size_t i = 0; i < copies(); ++i) post_.send_to_random_peer(out.written());
      counters_.direct_messages_sent += copies();
      counters_.bytes_out += bytes_out;
    }
    updates_.erase(updates_.begin(), updates_.begin() + static_cast<std::ptrdiff_t>(packed));
  }
}

// ---- anti-entropy -------------------------------------------------------------------------------

void KvReplica::send_request(Instant now) {
  const Duration pause = pause_after_request();
  ask_at_ = now + std::chrono::duration_cast<Duration>(pause * (0.75 + rng_.uniform() / 2));
  differs_ = learnt_ = false;
  KvMessageBytes bytes;
  Writer out(bytes);
  put_map_sums({.is_request = true, .total = map_.total(), .parts = {}}, out);
  budget_.spend(out.size());
  post_.send_to_random_peer(out.written());
  ++counters_.direct_messages_sent;
  counters_.bytes_out += out.size();
}

// The pause depends on the outcome of the last comparison.
Duration KvReplica::pause_after_request() {
  const bool is_new = others_.answers < responses_min;
  failed_requests_ = is_new || (differs_ && !learnt_) ? failed_requests_ + 1 : 0;
  if (is_new ? failed_requests_ <= failed_requests_free : differs_ && learnt_) {
    return quick_ask_interval;
  }
  if (is_new) return options_.ask_interval;
  if (!differs_ && map_.total() == 0) return options_.ask_interval * pause_intervals_empty;
  return options_.ask_interval *
         std::min(1 + failed_requests_ / failed_requests_free, pause_intervals_max);
}

bool KvReplica::respond(const ReplyTo& to, Bytes message, Instant now) {
  if (budget_.allowance(now) < message.size()) return false;
  budget_.spend(message.size());
  post_.reply(to, message);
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
  if (sums.is_request) return send_sums(from, {.total = map_.total(), .parts = {}}, time.now);
  if (!from.proven) return;
  if (sums.parts) return show_difference(from, *sums.parts, time.now);
  ++others_.answers;
  others_.have_entries = others_.have_entries || sums.total != 0;
  if (sums.total == map_.total()) return;
  differs_ = true;
  send_sums(from, {.total = map_.total(), .parts = map_.parts()}, time.now);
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
  ResponseWriter key_requests(*this, from, time.now, DirectMessageKind::key_request);
  const auto want = [&](const KeyVersion& version) {
    key_requests.add([&](Writer& out) { put_key_request(version.number, out); });
  };
  const bool has_space = map_.has_space();
  message.for_each([&](const MapRange& theirs) {
    std::size_t next = 0;
    const auto want_unknown = [&](auto is_before) {
      for (; next < theirs.size() && is_before(theirs[next]); ++next) {
        if (has_space) want(theirs[next]);
      }
    };
    map_.visit(theirs.keys, [&](const KeyVersion& ours, const MapEntry& entry) {
      want_unknown([&](const KeyVersion& their) { return their.number < ours.number; });
      if (next == theirs.size() || theirs[next].number != ours.number) {
        if (!message.full) entries.add(entry);
        return;
      }
      const KeyVersion their = theirs[next++];
      if (their == ours) return;
      if (ours.hlc >= their.hlc) entries.add(entry);
      if (their.hlc >= ours.hlc) want(their);
    });
    want_unknown([](const KeyVersion&) { return true; });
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
    const LwwMap::Merged merged = map_.merge(entry, time.clock);
    if (merged == LwwMap::Merged::refused) ++counters_.entries_refused;
    if (merged != LwwMap::Merged::stored) return;
    ++counters_.entries_in;
    if (entries.is_update) {
      pass_on(entry, time.now);
    } else {
      learnt_ = true;
    }
    on_change_(entry);
  });
}

}  // namespace starling::order
