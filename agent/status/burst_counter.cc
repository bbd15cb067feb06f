#include "agent/status/burst_counter.h"

#include <utility>

namespace starling::agent {

bool BurstCounter::add_other(std::string_view name) {
  if (timer_ == 0) timer_ = loop_.after(period, [this] { flush(); });
  if (singles_ < singles_max_) {
    ++singles_;
    return true;
  }
  auto at = sums_.find(name);
  if (at == sums_.end()) {
    at = sums_.try_emplace(std::string(sums_.size() < names_max ? name : ""), 0).first;
  }
  last_ = &*at;
  ++at->second;
  return false;
}

void BurstCounter::flush() {
  loop_.cancel(std::exchange(timer_, 0));
  singles_ = 0;
  last_ = nullptr;
  for (const auto& [name, count] : std::exchange(sums_, {})) on_sum_(name, count);
}

}  // namespace starling::agent
