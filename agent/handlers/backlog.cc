#include "agent/handlers/backlog.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "wire/log_event.h"

namespace starling::agent {

Backlog::Backlog(BacklogPool& pool, std::string name, std::function<void()> evict,
                 std::size_t limit_bytes)
    : pool_(pool),
      name_(std::move(name)),
      evict_(std::move(evict)),
      limit_bytes_(std::min(limit_bytes, pool.bytes_max_ / 4)) {
  pool_.backlogs_.insert(this);
}

Backlog::~Backlog() {
  resize(0);
  pool_.backlogs_.erase(this);
}

bool Backlog::admits_essential(std::size_t bytes) {
  return bytes_ < limit_bytes_ + event_bytes_upper + lag_bytes && has_space(bytes);
}

bool Backlog::recovers() {
  if (state_ != State::refusing || bytes_ > recovery_bytes_) return false;
  set_state(bytes_ > lag_bytes / 2 ? State::catching_up : State::current);
  return true;
}

bool Backlog::make_space(std::size_t bytes) {
  std::vector<Backlog*> largest(pool_.backlogs_.begin(), pool_.backlogs_.end());
  std::ranges::sort(largest, std::greater(), &Backlog::bytes);
  for (Backlog* const other : largest) {
    const std::size_t before = other->bytes_;
    if (before <= 2 * bytes_ + std::min(2 * bytes, lag_bytes)) break;
    const State state = other->state_;
    if (state != State::refusing) other->recovery_bytes_ = before / 2;
    other->set_state(State::refusing);
    other->evict_();
    if (other->bytes_ == before) {  // a running handler keeps its event
      other->set_state(state);
      continue;
    }
    pool_.log_.count_limit("consumer_memory", other->name_);
    if (pool_.bytes_ + bytes <= pool_.bytes_max_) return true;
  }
  return false;
}

void Backlog::refuse() {
  if (state_ == State::refusing) return;
  recovery_bytes_ = bytes_ / 2;
  set_state(State::refusing);
  pool_.log_.count_limit("consumer_backlog", name_);
}

void Backlog::set_state(State state) {
  const bool lagged = pool_.lagging_ > 0;
  pool_.lagging_ -= std::exchange(state_, state) == State::lagging;
  pool_.lagging_ += state == State::lagging;
  if (lagged != (pool_.lagging_ > 0)) pool_.on_lag_(!lagged);
}

void MissedCounts::add(const HandlerEvent& event) {
  const bool is_gap = event.kind == HandlerEvent::Kind::gap;
  if (is_gap && event.name == "*") return void(any_sender_ = true);
  if (event.kind == HandlerEvent::Kind::incident) return add({.kind = HandlerEvent::Kind::member});
  counts_.at(std::to_underlying(is_gap ? event.missed_kind : event.kind)) +=
      is_gap ? event.missed : 1;
}

void MissedCounts::take(const std::function<void(HandlerEvent)>& report) {
  std::uint8_t kind = 0;
  for (const std::uint64_t count : std::exchange(counts_, {})) {
    if (count > 0)
      report({.kind = HandlerEvent::Kind::gap,
              .missed = count,
              .missed_kind = HandlerEvent::Kind{kind}});
    ++kind;
  }
  if (std::exchange(any_sender_, false))
    report({.kind = HandlerEvent::Kind::gap, .name = "*", .missed = 1});
}

}  // namespace starling::agent
