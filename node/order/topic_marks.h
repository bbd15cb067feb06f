// TopicMarks: the highest number recorded for each topic, in constant space.
//
// Topics that share a bucket share a mark, so a mark can be too high but never too low.
// Single-threaded.
#pragma once

#include <algorithm>
#include <optional>
#include <vector>

#include "core/base/hash.h"

namespace starling::order {

// Stands for a topic where a collision only causes a needless gap. Journals store it.
enum class TopicHash : std::uint32_t {};
inline TopicHash hash_topic(std::string_view topic) {
  return TopicHash{static_cast<std::uint32_t>(hash_bytes(as_bytes(topic), 0))};
}
// The topics of missing events; nullopt if they are unknown.
using LostTopics = std::optional<std::vector<TopicHash>>;

class TopicMarks {
 public:
  void raise(TopicHash topic, std::uint64_t number) {
    if (buckets_.empty()) buckets_.resize(bucket_count);
    std::uint64_t& mark = buckets_[bucket_of(topic)];
    mark = std::max(mark, number);
    highest_ = std::max(highest_, number);
  }
  void raise_all(std::uint64_t number) {
    floor_ = std::max(floor_, number);
    highest_ = std::max(highest_, number);
  }
  // Returns the mark of one topic, which may be the unnamed one.
  std::uint64_t of(TopicHash topic) const {
    return buckets_.empty() ? floor_ : std::max(floor_, buckets_[bucket_of(topic)]);
  }
  // Like of(), but an empty `topic` selects all topics, as in a Subscription.
  std::uint64_t of_subscription(std::string_view topic) const {
    return topic.empty() ? highest_ : of(hash_topic(topic));
  }
  // Returns the highest argument of raise_all().
  std::uint64_t floor() const { return floor_; }

  static constexpr std::size_t bucket_count = 16'384;
  static std::size_t bucket_of(TopicHash topic) {
    return static_cast<std::size_t>(topic) % bucket_count;
  }

 private:
  std::vector<std::uint64_t> buckets_;
  std::uint64_t floor_ = 0, highest_ = 0;
};

}  // namespace starling::order
