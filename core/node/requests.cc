#include "core/node/requests.h"

namespace starling {

namespace {

// Longer than a busy lane's turn; a ring is full for a burst of packets at most.
constexpr Duration between_questions = std::chrono::milliseconds(20);

void ask_again_later(Node& node, Instant now) {
  const TimerId again = timer(FixedTimer::requests);
  if (!node.wheel.armed(again)) node.wheel.arm(again, now + between_questions);
}

void ask_missing(Node& node, const Request& request) {
  for_each_lane(request.missing, [&](ShardId lane) { request.ask(node, lane, request.number); });
}

Request& request_for(Node& node, Purpose purpose) {
  return node.requests[static_cast<std::size_t>(purpose)];
}

}  // namespace

std::uint64_t ask_lanes(Node& node, Instant now, Purpose purpose, std::uint32_t lanes,
                        Request::Ask ask, Duration patience) {
  Request& request = request_for(node, purpose);
  request = {.ask = ask,
             .number = request.number + 1,
             .missing = lanes,
             .until = patience == Duration::max() ? Instant::max() : now + patience};
  ask_missing(node, request);
  if (lanes != 0) ask_again_later(node, now);
  return request.number;
}

bool awaits(const Node& node, Purpose purpose, ShardId from, std::uint64_t number) {
  const Request& request = node.requests[static_cast<std::size_t>(purpose)];
  return request.number == number && (request.missing & bit_of(from)) != 0;
}

bool take_answer(Node& node, Purpose purpose, ShardId from, std::uint64_t number) {
  if (!awaits(node, purpose, from, number)) return false;
  Request& request = request_for(node, purpose);
  request.missing &= ~bit_of(from);
  return request.missing == 0;
}

bool under_way(const Node& node, Purpose purpose) {
  return node.requests[static_cast<std::size_t>(purpose)].missing != 0;
}

void give_up(Node& node, Purpose purpose) {
  request_for(node, purpose).missing = 0;
}

void ask_again(Node& node, Instant now) {
  bool missing = false;
  for (Request& request : node.requests) {
    if (now >= request.until) request.missing = 0;
    ask_missing(node, request);
    missing |= request.missing != 0;
  }
  if (missing) ask_again_later(node, now);
}

}  // namespace starling
