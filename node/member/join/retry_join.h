// Retries a join until it succeeds. See protocol/serf section 16.1.
//
// As in Serf, a `tries_max` of N allows N+1 attempts, and zero means unlimited. Names are resolved
// again for each attempt. A jitter of up to 10% is added to the interval, so that members whose
// joins failed together do not retry together. Owned by Member; control thread only.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "core/base/rng.h"
#include "node/member/base/durations.h"
#include "node/member/commands/context.h"

namespace starling::member {

class RetryJoin {
 public:
  struct Options {
    std::vector<std::string> targets;
    bool replay = false;
    Duration interval = std::chrono::seconds(30);
    int tries_max = 0;  // retries after the first attempt; 0: unlimited
    std::uint64_t seed = 0;
  };
  using Done = std::function<void(std::size_t count, const std::string& error)>;
  using Join = std::function<void(std::vector<std::string>, bool replay, Done)>;

  // `exhausted` is called when the last attempt has failed.
  RetryJoin(Context& context, Join join, Options options, std::function<void()> exhausted)
      : context_(context),
        join_(std::move(join)),
        options_(std::move(options)),
        exhausted_(std::move(exhausted)),
        rng_(options_.seed) {}
  ~RetryJoin() { context_.timers.cancel(timer_); }
  RetryJoin(const RetryJoin&) = delete;
  RetryJoin& operator=(const RetryJoin&) = delete;

  void start();

 private:
  Context& context_;
  Join join_;
  Options options_;
  std::function<void()> exhausted_;
  Rng rng_;
  int tries_ = 0;
  Timers::Id timer_ = 0;
};

}  // namespace starling::member
