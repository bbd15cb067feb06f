#include "core/digest/pull.h"

#include <algorithm>
#include <bit>

namespace starling {
namespace {

// A node pulls a set from one peer at a time, so its start is no larger than that of a few links.
constexpr std::uint32_t pull_window_initial = 16;
constexpr Duration pull_timeout_margin = std::chrono::milliseconds(20);
// Up to this time, each repetition waits longer than the previous one.
constexpr Duration pull_backoff_max = std::chrono::milliseconds(150);

}  // namespace

void Pull::begin(Instant now, const Plan& plan, const PulledSet& set) {
  plan_ = plan;
  state_ = State::running;
  last_id_ = plan.first_id;
  // A pull is no evidence of life, so it keeps the queue short.
  path_ = Path(Path::ceiling_min, pull_window_initial);
  in_flight_ = 0;
  heard_at_ = now;
  branched_ = 0;
  opened_ = 1;
  open_[0] = is_large(set.size(), plan.peer_entries) ? Open{{}, 0} : Open{plan.scope};
  renew_budget(now, set.size());
  if (!plan.peer_sums) return;
  descend({}, *plan.peer_sums, set);
  close(open_[0]);
}

void Pull::renew_budget(Instant now, std::uint32_t entries) {
  entries_max_ = entries;
  requests_left_ = requests_base + 2 * entries;
  deadline_ = now + time_max;
}

bool Pull::is_large(std::uint32_t ours, std::uint32_t theirs) const {
  return ours > PageRequest::known_max || theirs > plan_.paged_entries_max;
}

Duration Pull::timeout() const {
  return path_.timeout(plan_.round_trip) + pull_timeout_margin;
}

Instant Pull::send_time() const {
  const bool has_request = in_flight_ < opened_ || branched_ > 0;
  return has_request && in_flight_ < plan_.window ? path_.send_time(in_flight_) : Instant::max();
}

std::optional<Pull::Request> Pull::next_request(Instant now, const PulledSet& set) {
  if (!running()) return std::nullopt;
  if (now >= deadline_ || requests_left_ == 0) state_ = State::exhausted;
  if (now - heard_at_ >= std::max(silence_max, 8 * timeout())) state_ = State::silent;
  for (Open& request : open()) {
    if (request.due > now) continue;
    request.due = Instant::max();
    path_.release(1, in_flight_--);
    path_.on_lost(now, {request.last_sent, request.depth ? 0 : sync_message_bytes_max});
  }
  if (!running() || now < send_time()) return std::nullopt;
  if (in_flight_ == opened_) open_next_part();
  return send(now, *std::ranges::find(open(), Instant::max(), &Open::due), set);
}

Instant Pull::next_due() const {
  if (!running()) return Instant::max();
  return std::min(std::max(heard_at_, send_time()),
                  std::ranges::min_element(std::span(open_).first(opened_), {}, &Open::due)->due);
}

void Pull::open_next_part() {
  Branch& branch = branches_[branched_ - 1];
  const auto index = static_cast<unsigned>(std::countr_zero(branch.differing));
  const KeyRange part = SumsRequest{branch.prefix, branch.depth}.part(index);
  Open& request = open_[opened_++];
  request = {{std::max(part.first, plan_.scope.first), std::min(part.last, plan_.scope.last)}};
  // Each open request can add a branch.
  if ((branch.large >> index & 1) != 0 && branch.depth < SumsRequest::depth_max &&
      branched_ + opened_ <= branches_.size())
    request.depth = static_cast<std::uint8_t>(branch.depth + 1);
  branch.differing ^= static_cast<std::uint16_t>(1U << index);
  if (branch.differing == 0) --branched_;
}

Pull::Request Pull::send(Instant now, Open& request, const PulledSet& set) {
  if (request.attempts == 0) {
    request.id = last_id_ = (last_id_ & 0xff00'0000) | ((last_id_ + 2) & (narrow_request_bit - 2));
    request.first_sent = now;
    --requests_left_;
  }
  const std::uint32_t id =
      request.id + (request.attempts > 0 ? 1 : 0) + (path_.is_narrow(now) ? narrow_request_bit : 0);
  if (request.attempts < UINT8_MAX) ++request.attempts;
  request.due = now + std::max(timeout(), std::min(timeout() * request.attempts, pull_backoff_max));
  request.last_sent = now;
  path_.on_sent(now, in_flight_++);
  if (request.depth) return {id, SumsRequest{request.range.first, *request.depth}};

  std::array<PulledSet::Known, PageRequest::known_max + 1> own;
  std::size_t count = set.list(request.range, own);
  KeyRange range = request.range;
  if (count == own.size()) range.last = own[--count - 1].key;
  Writer known(known_);
  for (const PulledSet::Known& entry : std::span(own).first(count)) {
    known.u64(entry.key);
    known.u32(fingerprint_of(entry.term));
  }
  return {id, PageRequest{range, known.written()}};
}

Pull::Open* Pull::find(std::uint32_t id) {
  const auto found = std::ranges::find_if(open(), [id](const Open& request) {
    return request.attempts > 0 && request.id == (id & ~(narrow_request_bit | 1));
  });
  return running() && found != open().end() ? &*found : nullptr;
}

void Pull::acknowledge(Instant now, std::uint32_t id, Open& request) {
  heard_at_ = now;
  if (request.due != Instant::max()) path_.release(1, in_flight_--);
  const bool is_first = id % 2 == 0;  // the others are ambiguous (Karn and Partridge 1987)
  if (is_first) path_.on_round_trip(now, now - request.first_sent);
  path_.on_acked(now, 1,
                 {is_first ? request.first_sent : request.last_sent,
                  request.depth ? 0 : sync_message_bytes_max});
}

void Pull::close(Open& request) {
  request = open_[--opened_];
  if (opened_ == 0 && branched_ == 0) state_ = State::completed;
}

void Pull::on_response(Instant now, std::uint32_t id, const SumsResponse& response,
                       PulledSet& set) {
  Open* const request = find(id);
  if (request == nullptr || !request->depth) return;
  acknowledge(now, id, *request);
  descend({request->range.first, *request->depth}, response.sums, set);
  close(*request);
}

void Pull::descend(const SumsRequest& asked, const RangeSums& theirs, const PulledSet& set) {
  const RangeSums ours = set.sums(asked);
  // A page of an empty part can only report departures. A peer that lacks much is new, and has
  // none.
  const bool peer_is_new = entries_in(ours) > 2 * entries_in(theirs) + PageRequest::known_max;
  Branch branch{asked.prefix, kernels_.compare(ours, theirs), 0, asked.depth};
  for (std::size_t i = 0; i < range_parts; ++i) {
    const auto bit = static_cast<std::uint16_t>(1U << i);
    if (asked.part(i).last < plan_.scope.first || asked.part(i).first > plan_.scope.last ||
        (peer_is_new && theirs[i] == 0))
      branch.differing &= static_cast<std::uint16_t>(~bit);
    if (is_large(entries_in(ours[i]), entries_in(theirs[i]))) branch.large |= bit;
  }
  if (branch.differing != 0) branches_[branched_++] = branch;
}

void Pull::on_response(Instant now, std::uint32_t id, const PageResponse& response,
                       PulledSet& set) {
  Open* const request = find(id);
  const std::uint32_t before = set.size();
  if (request == nullptr || request->depth) return;
  if (!set.merge(response.entries)) return void(requests_left_ -= std::min(requests_left_, 1U));
  acknowledge(now, id, *request);
  if (set.size() > entries_max_) renew_budget(now, set.size());
  const KeyRange range = request->range;
  std::uint64_t next = response.next;
  // Entries with the same key can fill several pages, each of which must add one.
  if (next != 0 && next <= range.first) next = range.first + (set.size() > before ? 0 : 1);
  if (next == 0 || next > range.last) return close(*request);
  *request = {{next, range.last}};
}

}  // namespace starling
