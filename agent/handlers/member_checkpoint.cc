#include "agent/handlers/member_checkpoint.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "core/base/hash.h"

namespace starling::agent {
namespace {

constexpr const char *departed_key = "departed:", *handled_members_key = "members:",
                     *delayed_key = "delayed:";

}  // namespace

MemberCheckpoint::MemberCheckpoint(const node::Checkpoints& checkpoints, node::Snapshot& snapshot)
    : snapshot_(snapshot) {
  const std::vector<std::uint64_t> departed = checkpoints.saved(departed_key)[""];
  const std::vector<std::uint64_t> handled = checkpoints.saved(handled_members_key)[""];
  if (!departed.empty()) {
    saved_version_ = current_.version = departed.front();
    earlier_ = Handled{};
  }
  if (handled.size() == 2) earlier_ = Handled{handled[0], handled[1]};
  const std::vector<std::uint64_t> delayed = checkpoints.saved(delayed_key)[""];
  if (!delayed.empty()) earlier_delayed_ = delayed.front();
}

void MemberCheckpoint::on_member(std::string_view name, bool live) {
  const std::uint64_t hash = to_number(hash_name(name));
  // A subscribed member that moves to this cell has no further remote event.
  if (!live || remote_.erase(hash) == 0) count(hash, live);
}

void MemberCheckpoint::count(std::uint64_t hash, bool live) {
  current_.checksum += live ? hash : 0 - hash;
  if (!live && current_.version == saved_version_)
    snapshot_.set_cursors({{departed_key, std::to_string(++current_.version)}});
}

void MemberCheckpoint::on_remote_member(std::string_view name, bool live) {
  const std::uint64_t hash = to_number(hash_name(name));
  if (live ? remote_.insert(hash).second : remote_.erase(hash) > 0) count(hash, live);
}

std::uint64_t MemberCheckpoint::take_gap() {
  const bool differs = std::exchange(earlier_, std::nullopt).value_or(current_) != current_;
  return std::max<std::uint64_t>(std::exchange(earlier_delayed_, 0), differs);
}

void MemberCheckpoint::save(node::Cursors& changes, std::size_t delayed) {
  if (earlier_) return;
  saved_version_ = current_.version;
  changes[handled_members_key] = fmt::format("{} {}", current_.version, current_.checksum);
  changes[delayed_key] = delayed > 0 ? std::to_string(delayed) : "";
}

}  // namespace starling::agent
