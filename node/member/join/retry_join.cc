#include "node/member/join/retry_join.h"

namespace starling::member {

void RetryJoin::start() {
  context_.log.info("agent: Joining cluster...(replay: {})", options_.replay);
  join_(options_.targets, options_.replay, [this](std::size_t count, const std::string& error) {
    if (error.empty()) {
      context_.log.info("agent: Join completed. Synced with {} initial agents", count);
      return;
    }
    ++tries_;
    if (options_.tries_max > 0 && tries_ > options_.tries_max) {
      context_.log.err("agent: maximum retry join attempts made, exiting");
      if (exhausted_) exhausted_();
      return;
    }
    context_.log.warn("agent: Join failed: {}, retrying in {}", error,
                      format_duration(options_.interval));
    const auto spread = static_cast<std::uint64_t>(options_.interval.count() / 10 + 1);
    const Duration delay =
        options_.interval + Duration(static_cast<std::int64_t>(rng_.below(spread)));
    timer_ = context_.timers.after(delay, [this] {
      timer_ = 0;
      start();
    });
  });
}

}  // namespace starling::member
