#include "core/state/shard_requests.h"

#include "core/state/route.h"

namespace starling {

namespace {

// Longer than one poll of a busy shard. A ring stays full for at most one burst of packets.
constexpr Duration resend_interval = std::chrono::milliseconds(20);

void schedule_resend(ShardState& shard, Instant now) {
  const TimerId again = requests_timer;
  if (!shard.wheel.armed(again)) shard.wheel.arm(again, now + resend_interval);
}

void send_to_missing(ShardState& shard, const Request& request) {
  for_each_shard(request.missing,
                 [&](ShardId shard_id) { request.ask(shard, shard_id, request.number); });
}

Request& request_for(ShardState& shard, Purpose purpose) {
  return shard.requests[static_cast<std::size_t>(purpose)];
}

}  // namespace

std::uint64_t request_from_shards(ShardState& shard, Instant now, Purpose purpose,
                                  std::uint32_t shards, Request::Ask ask, Duration timeout) {
  Request& request = request_for(shard, purpose);
  request = {.ask = ask,
             .number = request.number + 1,
             .missing = shards,
             .until = timeout == Duration::max() ? Instant::max() : now + timeout};
  send_to_missing(shard, request);
  if (shards != 0) schedule_resend(shard, now);
  return request.number;
}

bool awaits(const ShardState& shard, Purpose purpose, ShardId from, std::uint64_t number) {
  const Request& request = shard.requests[static_cast<std::size_t>(purpose)];
  return request.number == number && (request.missing & bit_of(from)) != 0;
}

bool record_shard_response(ShardState& shard, Purpose purpose, ShardId from, std::uint64_t number) {
  if (!awaits(shard, purpose, from, number)) return false;
  Request& request = request_for(shard, purpose);
  request.missing &= ~bit_of(from);
  return request.missing == 0;
}

bool request_pending(const ShardState& shard, Purpose purpose) {
  return shard.requests[static_cast<std::size_t>(purpose)].missing != 0;
}

void cancel_request(ShardState& shard, Purpose purpose) {
  request_for(shard, purpose).missing = 0;
}

void resend_requests(ShardState& shard, Instant now) {
  bool missing = false;
  for (Request& request : shard.requests) {
    if (now >= request.until) request.missing = 0;
    send_to_missing(shard, request);
    missing |= request.missing != 0;
  }
  if (missing) schedule_resend(shard, now);
}

}  // namespace starling
