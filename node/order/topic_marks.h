// TopicMarks: the highest number recorded for each topic, in constant space.
//
// Topics that share a bucket share a mark, so a mark can be too high but never too low.
// Single-threaded.
#pragma once

#include <algorithm>
#include <vector>

#include "core/base/hash.h"

namespace starling::order {

class TopicMarks {
 public:
  void raise(std::string_view topic, std::uint64_t number) {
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
  std::uint64_t of(std::string_view topic) const {
    return buckets_.empty() ? floor_ : std::max(floor_, buckets_[bucket_of(topic)]);
  }
  // Like of(), but an empty `topic` selects all topics, as in a Subscription.
  std::uint64_t of_subscription(std::string_view topic) const {
    return topic.empty() ? highest_ : of(topic);
  }

 private:
  static constexpr std::size_t bucket_count = 16'384;
  static std::size_t bucket_of(std::string_view topic) {
    return hash_bytes(as_bytes(topic), 0) % bucket_count;
  }

  std::vector<std::uint64_t> buckets_;
  std::uint64_t floor_ = 0, highest_ = 0;
};

}  // namespace starling::order
