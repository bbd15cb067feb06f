#include "agent/cluster/kv_manager.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace starling::agent {
namespace {

constexpr Duration unchanged_save_interval = std::chrono::hours(1);

order::KvReplica::Time map_time() {
  const auto since_1970 = std::chrono::system_clock::now().time_since_epoch();
  const auto us = std::chrono::duration_cast<std::chrono::microseconds>(since_1970).count();
  return {.now = EventLoop::now(),
          .clock = Hlc{static_cast<std::uint64_t>(std::max<std::int64_t>(us, 0))}};
}

KvEntry entry_of(const order::MapEntry& entry) {
  return {.key = std::string(entry.key),
          .value = std::string(entry.value),
          .writer = std::string(entry.writer),
          .id = to_number(entry.hlc)};
}

KvChange change_of(const order::MapEntry& entry) {
  return {.key = std::string(entry.key),
          .value = std::string(entry.value),
          .writer = std::string(entry.writer),
          .id = to_number(entry.hlc),
          .deleted = entry.deleted};
}

}  // namespace

KvManager::KvManager(Parts parts, std::optional<order::MapFile> file)
    : parts_(std::move(parts)),
      own_name_(parts_.config.node_name),
      map_({.keys_max = static_cast<std::size_t>(parts_.config.kv_keys_max),
            .bytes_max = static_cast<std::size_t>(parts_.config.kv_bytes_max)}),
      sync_(
          map_, parts_.post, {.seed = parts_.seed},
          [this](const order::MapEntry& entry) {
            changed_ = true;
            parts_.on_change(change_of(entry));
          },
          EventLoop::now()),
      has_file_(!parts_.config.kv_file.empty()),
      saver_(parts_.config.kv_file),
      saved_at_(EventLoop::now()),
      old_file_(std::move(file)),
      started_(EventLoop::now()) {
  changed_ = has_file_ && !old_file_;  // save early, so that a wrong path is reported at startup
  if (old_file_ && !old_file_->is_old(map_time().clock)) use_old_file();
  if (has_file_) save_timer_ = parts_.loop.after(save_interval, [this] { save(); });
  wait();
}

void KvManager::set_members(std::size_t living) {
  sync_.set_members(living, EventLoop::now());
  wait();
}

void KvManager::take(const order::ReplyTo& from, Bytes message) {
  const std::uint64_t refused = sync_.counters().entries_refused;
  sync_.take(from, message, map_time());
  if (sync_.counters().entries_refused > refused) {
    parts_.log.refused("kv-full").warn(
        "agent: kv: store full, rejecting remote writes; raise kv_keys_max or kv_bytes_max");
  }
  wait();
}

void KvManager::tick() {
  tick_timer_ = 0;
  decide_on_old_file();
  sync_.poll(map_time());
  wait();
}

void KvManager::wait() {
  const Instant next = old_file_ ? std::min(sync_.next_deadline(), started_ + isolated_start_delay)
                                 : sync_.next_deadline();
  if (tick_timer_ != 0 && tick_at_ <= next) return;
  parts_.loop.cancel(tick_timer_);
  tick_at_ = next;
  tick_timer_ = parts_.loop.at(next, [this] { tick(); });
}

// ---- clients ------------------------------------------------------------------------------------

std::expected<KvResponse, std::string> KvManager::handle(const KvRequest& request) {
  const std::string& what = request.operation;
  if (what == "set" || what == "delete") return write(request);
  KvResponse answer;
  if (what == "get") {
    const auto found = map_.find(request.key);
    if (!found || found->deleted) return std::unexpected("key not found: '" + request.key + "'");
    answer.entries.push_back(entry_of(*found));
  } else if (what == "list") {
    map_.list(request.key, [&answer](const order::MapEntry& entry) {
      answer.entries.push_back(entry_of(entry));
    });
  } else if (what == "sum") {
    const order::LwwMap::Sum sum = map_.sum(request.key);
    answer.total = sum.total;
    answer.numbers = sum.numbers;
    answer.others = sum.others;
  } else {
    return std::unexpected("unknown operation '" + what + "'");
  }
  return answer;
}

std::expected<KvResponse, std::string> KvManager::write(const KvRequest& request) {
  const bool deletes = request.operation == "delete";
  const auto entry = sync_.write({.key = request.key,
                                  .value = deletes ? std::string_view() : request.value,
                                  .writer = own_name_,
                                  .deletes = deletes},
                                 map_time());
  if (!entry) return std::unexpected(entry.error());
  wait();
  KvResponse answer;
  answer.entries.push_back(entry_of(*entry));
  return answer;
}

void KvManager::add_stats(Tags& numbers) const {
  const order::KvReplica::Counters& counters = sync_.counters();
  numbers["kv_keys"] = std::to_string(map_.keys() - map_.deleted());
  numbers["kv_keys_deleted"] = std::to_string(map_.deleted());
  numbers["kv_bytes"] = std::to_string(map_.bytes());
  numbers["kv_entries_in"] = std::to_string(counters.entries_in);
  numbers["kv_entries_refused"] = std::to_string(counters.entries_refused);
  numbers["kv_messages_sent"] = std::to_string(counters.direct_messages_sent);
}

// ---- persistence --------------------------------------------------------------------------------

void KvManager::use_old_file() {
  old_file_->merge_into(map_, map_time().clock, [this](const order::MapEntry& entry) {
    parts_.on_change(change_of(entry));
  });
  old_file_.reset();
  changed_ = true;  // at least the file's timestamp must be updated
}

void KvManager::decide_on_old_file() {
  if (!old_file_) return;
  const order::KvReplica::Others& others = sync_.others();
  if (others.have_entries) {
    const std::string aside = parts_.config.kv_file + ".unused";
    std::rename(parts_.config.kv_file.c_str(), aside.c_str());
    parts_.log.warn(
        "agent: kv: Ignoring file that is older than a day, because peers have entries: file={} "
        "moved_to={}",
        parts_.config.kv_file, aside);
    old_file_.reset();
  } else if (others.answers >= order::KvReplica::responses_min ||
             EventLoop::now() >= started_ + isolated_start_delay) {
    use_old_file();
  }
}

void KvManager::save() {
  save_timer_ = parts_.loop.after(save_interval, [this] { save(); });
  if (saver_.busy()) return;
  if (const std::string error = saver_.take_error(); !error.empty()) {
    parts_.log.refused("kv-file").err("agent: kv: {}", error);
    changed_ = true;
  }
  const Instant now = EventLoop::now();
  if (old_file_ || (!changed_ && now < saved_at_ + unchanged_save_interval)) return;
  saver_.save(write_map_file(map_, map_time().clock));
  changed_ = false;
  saved_at_ = now;
}

void KvManager::stop() {
  parts_.loop.cancel(std::exchange(tick_timer_, 0));
  if (save_timer_ == 0) return;
  // Acknowledged writes must be saved. That overwrites the stale file, so merge it first.
  if (old_file_ && changed_) use_old_file();
  saver_.finish();
  save();
  saver_.finish();
  if (const std::string error = saver_.take_error(); !error.empty()) {
    parts_.log.err("agent: kv: {}", error);
  }
  parts_.loop.cancel(std::exchange(save_timer_, 0));
}

}  // namespace starling::agent
