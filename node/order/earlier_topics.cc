#include "node/order/earlier_topics.h"

namespace starling::order {
namespace {

// The informed members double in each round, so this suffices if one in a thousand is not new.
constexpr int topic_pulls = 16;
constexpr Duration topic_pause_min = std::chrono::milliseconds(250),
                   topic_pause_max = std::chrono::minutes(1);

}  // namespace

void EarlierTopics::add(TopicHash topic, Instant sent) {
  const auto [first, added] = first_sent_.try_emplace(TopicMarks::bucket_of(topic), sent);
  if (added) new_.push_back(topic);
  first->second = std::min(first->second, sent);
  has_any_ |= sent == Instant::min();
}

bool EarlierTopics::contains(std::string_view topic) const {
  if (!has_any_ || topic.empty()) return has_any_;
  const auto first = first_sent_.find(TopicMarks::bucket_of(hash_topic(topic)));
  return first != first_sent_.end() && first->second == Instant::min();
}

void EarlierTopics::on_request(const ReplyTo& from, const EarlierTopicsRequest& request) {
  const Instant joined = state_.now.at - std::chrono::milliseconds(
                                             std::min<std::uint64_t>(request.age_ms, UINT32_MAX));
  EarlierTopicsResponse response;
  for (auto at = first_sent_.lower_bound(std::to_underlying(request.from));
       at != first_sent_.end() && response.topics.size() < response.topics_max; ++at) {
    if (at->second < joined) response.topics.push_back(static_cast<TopicHash>(at->first));
  }
  state_.reply(from, as_bytes(encode_fields(response)));
}

void EarlierTopics::on_response(const ReplyTo& from, const EarlierTopicsResponse& response) {
  if (!from.proven || !joined_at_) return;
  for (const TopicHash topic : response.topics) add(topic, Instant::min());
  ++state_.arrivals;
  if (response.topics.size() == response.topics_max)
    return state_.reply(from,
                        as_bytes(request_from(std::to_underlying(response.topics.back()) + 1)));
  pulls_ = std::min(pulls_ + 1, topic_pulls);
}

std::string EarlierTopics::request_from(std::uint32_t bucket) const {
  const auto age_ms =
      static_cast<std::uint64_t>((state_.now.at - *joined_at_) / std::chrono::milliseconds(1));
  return encode_fields(EarlierTopicsRequest{age_ms, TopicHash{bucket}});
}

Instant EarlierTopics::poll() {
  const bool alone = state_.live_peers == state_.live_serf_peers;
  if (pulls_ == topic_pulls || (alone && !state_.host.in_fleet())) return Instant::max();
  const Instant now = state_.now.at;
  // For the only member of a cell, the first response of another cell shows its join.
  if (!joined_at_ || (alone && pulls_ == 0)) joined_at_ = now;
  if (now < ask_at_) return ask_at_;
  state_.host.send_to_random_peer(as_bytes(request_from(0)));
  return ask_at_ = now + std::clamp((now - *joined_at_) / 2, topic_pause_min, topic_pause_max);
}

}  // namespace starling::order
