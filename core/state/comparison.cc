#include "core/state/comparison.h"

#include <algorithm>

#include "core/state/cookie.h"
#include "core/state/send.h"

namespace starling {
namespace {

using ComparisonBuffer = std::array<std::byte, sync_message_bytes_max>;
constexpr std::size_t compared_page_header_bytes = 31;  // including the CRC
constexpr std::size_t compared_page_entries_max = 2 * PageRequest::known_max;
// Each request costs the peer a scan.
constexpr std::uint32_t comparison_window = 16;
// A peer may have 8 million entries scanned per second, which takes about 4% of a core.
constexpr Duration scan_cost_per_entry = std::chrono::nanoseconds(125);
constexpr Duration scan_burst = std::chrono::milliseconds(200);
// After this many probe timeouts, or one without a response, another peer can replace a pull.
constexpr int pull_turn_timeouts = 4;
// Members that start together know equally little, so they survey each other only after this time.
constexpr Duration unsurveyed_silence = std::chrono::seconds(3);

}  // namespace

void Comparison::Scan::add(const Entry& entry, std::uint64_t rank) {
  if (rank < floor || !range.contains(entry.key)) return;
  sums[parts.part_of(entry.key)] += entry.term;
  if (count == lowest.size()) {
    if (count == 0 || entry.key >= lowest[0].key) return;
    std::ranges::pop_heap(lowest.first(count--), {}, &Entry::key);
  }
  lowest[count++] = entry;
  std::ranges::push_heap(lowest.first(count), {}, &Entry::key);
}

std::size_t Comparison::entry_bytes_max() const {
  return std::min(packet_payload_bytes(shard_), sizeof(ComparisonBuffer)) -
         compared_page_header_bytes;
}

RangeSums Comparison::sums(const SumsRequest& request, std::uint64_t floor,
                           const Peer& peer) const {
  Scan result{.range = request.range(), .floor = floor, .fleet = peer.fleet, .parts = request};
  scan(result);
  return result.sums;
}

std::span<Comparison::Entry> Comparison::lowest(KeyRange range, std::uint64_t floor,
                                                const Peer& peer, std::span<Entry> out) const {
  Scan result{.range = range, .floor = floor, .fleet = peer.fleet, .lowest = out};
  scan(result);
  std::ranges::sort_heap(out.first(result.count), {}, &Entry::key);
  return out.first(result.count);
}

std::size_t Comparison::list(KeyRange range, std::span<Known> out) const {
  std::array<Entry, PageRequest::known_max + 1> buffer;
  const auto entries =
      lowest(range, source_.floor, source_.peer, std::span(buffer).first(out.size()));
  std::ranges::transform(entries, out.begin(), [](const Entry& entry) {
    return Known{entry.key, entry.term};
  });
  return entries.size();
}

bool Comparison::merge(Bytes entries) {
  apply(entries, source_.peer);
  return true;
}

void Comparison::send(const Peer& to, const Body& body, std::uint64_t floor) {
  ComparisonBuffer buffer;
  Writer out(buffer);
  encode(cookie_for(shard_, to.at.address),
         ComparisonMessage{to.fleet ? ComparisonMessage::Set::fleet_heads : set_, to.cookie, floor,
                           body},
         out);
  CHECK(out.ok());
  // The CRC detects what UDP's checksum misses. Damage before the pull changes no entry.
  const auto* const step = std::get_if<PullStep>(&body);
  send_to_peer(shard_, to.at, out.written(),
               {.narrow = step != nullptr && is_narrow_request(step->id),
                .fleet = to.fleet,
                .with_crc = step != nullptr});
}

bool Comparison::may_scan(SyncCookie cookie) {
  // Each second, other peers share the budget of one that floods.
  const auto second = static_cast<std::uint64_t>(now_.time_since_epoch() / std::chrono::seconds(1));
  const std::uint64_t hash = hash_bytes(std::as_bytes(std::span(&cookie, 1)), second);
  Instant& spent_until = scans_spent_until_[hash % scans_spent_until_.size()];
  if (spent_until > now_ + scan_burst) return false;
  spent_until = std::max(spent_until, now_) + scan_cost_per_entry * size();
  return true;
}

void Comparison::survey(const Peer& peer) {
  surveys_ = true;
  send_probe(peer, true);
}

void Comparison::end_survey() {
  if (std::exchange(surveys_, false)) on_surveyed();
}

void Comparison::on_message(Instant now, const Peer& from, const ComparisonMessage& message) {
  now_ = now;
  const bool verified = message.echoed_cookie == cookie_for(shard_, from.at.address);
  if (verified && !may_scan(message.echoed_cookie)) return void(++shard_.counters.syncs_refused);
  const std::uint64_t common = std::max(message.floor, floor());
  if (const auto* const step = std::get_if<PullStep>(&message.body)) {
    if (verified) on_step(from, *step, message.floor);
  } else if (!may_respond(shard_)) {
    return;
  } else if (const auto* const root = std::get_if<SetRoot>(&message.body)) {
    if (verified) on_root(from, *root, common);
  } else if (const auto* const probe = std::get_if<SetProbe>(&message.body)) {
    if (!probe->wants_reply && message.echoed_cookie == SyncCookie{}) on_probe(message.floor);
    const bool stale = surveys_ && (shard_.options.events.joined_at || size() == 0);
    if (probe->wants_reply && stale && now < shard_.created + unsurveyed_silence) return;
    if (probe->checksum == checksum_for(from))
      return probe->wants_reply ? send(from, SetEquals{}) : void();
    if (verified) return send(from, SetRoot{sums({}, common, from)}, common);
    if (message.echoed_cookie == SyncCookie{}) send(from, SetDiffers{}, floor());
  } else if (std::holds_alternative<SetEquals>(message.body) && verified) {
    end_survey();
  } else if (std::holds_alternative<SetDiffers>(message.body) || surveys_) {
    // A root would get no response from a peer whose entries above the floor are equal.
    if (verified && surveys_) return send_probe(from, true);
    if (verified) return send(from, SetRoot{sums({}, common, from)}, common);
    // The peer may have responded from another of its addresses.
    if (now < unverified_spent_until_) return;
    unverified_spent_until_ = now + shard_.options.swim.probe_timeout;
    send_probe(from, surveys_);
  }
}

void Comparison::on_root(const Peer& from, SetRoot root, std::uint64_t floor) {
  const RangeSums ours = sums({}, floor, from);
  if (ours == root.sums) return end_survey();
  // A peer with more entries probably lacks none, which shows after the pull.
  if (entries_in(ours) >= entries_in(root.sums) && !std::exchange(root.last, true))
    send(from, SetRoot{ours, true}, floor);
  const Duration timeout = shard_.options.swim.probe_timeout;
  const bool responds = pull_ && pull_->running() && now_ < pull_->heard_at() + timeout;
  if (responds && from.at == source_.peer.at) return;
  // The order of the addresses is random for each turn, so more invitations or ports gain nothing.
  const auto place = [this](const Peer& peer) {
    return hash_bytes(peer.at.address.bytes(),
                      static_cast<std::uint64_t>(began_.time_since_epoch().count()));
  };
  if (!next_ || (from.at != source_.peer.at && place(from) <= place(next_->peer)))
    next_ = {from, root, floor};
  if (responds && now_ < began_ + pull_turn_timeouts * timeout) return;
  begin_pull(*std::exchange(next_, std::nullopt));
}

void Comparison::begin_pull(const Source& source) {
  source_ = source;
  began_ = now_;
  if (!pull_) pull_.emplace();
  pull_->begin(now_,
               {.round_trip = shard_.options.swim.probe_timeout / 25,
                .window = comparison_window,
                .first_id = static_cast<std::uint32_t>(rng_.next()),
                .peer_sums = source.root.sums},
               *this);
  continue_pull(now_);
}

void Comparison::on_step(const Peer& from, const PullStep& step, std::uint64_t floor) {
  if (const auto* const request = std::get_if<SumsRequest>(&step.body)) {
    if (may_respond(shard_))
      send(from, PullStep{step.id, SumsResponse{sums(*request, floor, from)}});
  } else if (const auto* const wanted = std::get_if<PageRequest>(&step.body)) {
    if (may_respond(shard_)) send_page(from, step.id, *wanted, floor);
  } else if (pull_ && pull_->running()) {
    if (const auto* const page = std::get_if<PageResponse>(&step.body)) {
      pull_->on_response(now_, step.id, *page, *this);
    } else {
      pull_->on_response(now_, step.id, std::get<SumsResponse>(step.body), *this);
    }
    continue_pull(now_);
  }
}

void Comparison::send_page(const Peer& to, std::uint32_t id, const PageRequest& request,
                           std::uint64_t floor) {
  std::array<Entry, compared_page_entries_max + 1> entries;
  ComparisonBuffer buffer;
  PageResponse page{.next = request.range.last + 1};
  Writer out(MutableBytes(buffer).first(
      entry_bytes_max() - (to.fleet ? label_overhead(shard_.options.fleet_label) : 0)));
  for (const Entry& entry : lowest(request.range, floor, to, entries)) {
    const bool full = &entry == &entries.back();
    if (!full && !request.knows(entry.key, fingerprint_of(entry.term))) write(entry.handle, out);
    if (full || !out.ok()) {
      page.next = entry.key;
      break;
    }
    page.entries = out.written();
  }
  send(to, PullStep{id, page});
}

void Comparison::continue_pull(Instant now) {
  now_ = now;
  shard_.walks.cancel(timer_);
  while (may_respond(shard_) && !shard_.walks.pending(timer_)) {
    const std::optional<Pull::Request> request = pull_->next_request(now, *this);
    if (!request) break;
    std::visit(
        [&](const auto& body) {
          send(source_.peer, PullStep{request->id, body}, source_.floor);
        },
        request->body);
    if (shard_.walks.budget_spent()) shard_.walks.resume(timer_);
  }
  if (pull_->running())
    return shard_.wheel.arm(timer_,
                            std::max(pull_->next_due(), now + std::chrono::milliseconds(1)));
  shard_.wheel.cancel(timer_);
  if (pull_->state() == Pull::State::completed) end_survey();
  if (!source_.root.last) {
    const RangeSums ours = sums({});
    if (ours != source_.root.sums) send(source_.peer, SetRoot{ours, true}, source_.floor);
  }
  if (next_) begin_pull(*std::exchange(next_, std::nullopt));
}

}  // namespace starling
