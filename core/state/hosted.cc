#include "core/state/hosted.h"

#include <bit>

#include "wire/base/check.h"

namespace starling {

namespace {

// Returns the size of the name storage. The fixed part fits a few names of the maximum length. The
// part per member assumes names of typical length.
std::size_t names_bytes(std::uint32_t hosted_max) {
  return std::size_t{65'536} + std::size_t{hosted_max} * 96;
}

// Keeps the index at most half full, so that probe sequences stay short.
std::size_t hosted_index_size(std::uint32_t hosted_max) {
  return std::bit_ceil(std::size_t{hosted_max} * 2 + 2);
}

}  // namespace

HostedMembers::HostedMembers(Arena& arena, std::uint32_t hosted_max, std::uint32_t members_max)
    : names_(arena, names_bytes(hosted_max)),
      hosted_(arena.make<Hosted>(hosted_max)),
      index_(arena.make<std::uint32_t>(hosted_index_size(hosted_max))),
      hosted_at_(arena.make<std::uint32_t>(members_max)) {}

std::size_t HostedMembers::footprint(std::uint32_t hosted_max, std::uint32_t members_max) {
  Footprint sum;
  sum.add(Slab::footprint(names_bytes(hosted_max)));
  sum.make<Hosted>(hosted_max);
  sum.make<std::uint32_t>(hosted_index_size(hosted_max));
  sum.make<std::uint32_t>(members_max);
  return sum.total();
}

Hosted* HostedMembers::add(std::string_view name, const Endpoint& advertise,
                           std::int32_t awareness_bound) {
  std::uint32_t index = first_;
  while (index < hosted_.size() && hosted_[index].used) ++index;
  if (index == hosted_.size()) return nullptr;
  Hosted* const hosted = add_at(HostedId{index}, name, advertise, awareness_bound);
  if (hosted != nullptr) first_ = index + 1;
  return hosted;
}

Hosted* HostedMembers::add_at(HostedId id, std::string_view name, const Endpoint& advertise,
                              std::int32_t awareness_bound) {
  const std::uint32_t index = to_number(id);
  CHECK(index < hosted_.size());
  Hosted& hosted = hosted_[index];
  if (hosted.used) remove(hosted);
  const SlabRef stored = names_.put(as_bytes(name));
  if (stored == SlabRef::none) return nullptr;
  hosted = Hosted();
  hosted.used = true;
  hosted.id = id;
  hosted.name = stored;
  hosted.hash = hash_name(name);
  hosted.advertise = advertise;
  hosted.awareness = Awareness(awareness_bound);
  std::size_t at = home(hosted.hash);
  while (index_[at] != 0) at = (at + 1) & (index_.size() - 1);
  index_[at] = index + 1;
  end_ = std::max(end_, index + 1);
  lowest_ = std::min(lowest_, index);
  lowest_staying_ = std::min(lowest_staying_, index);
  ++size_;
  return &hosted;
}

void HostedMembers::remove(Hosted& hosted) {
  CHECK(hosted.used);
  // Backward-shift deletion: moves later entries of the run into the hole, so that lookups find
  // them.
  std::size_t hole = index_position(hosted);
  const std::size_t mask = index_.size() - 1;
  for (std::size_t at = (hole + 1) & mask; index_[at] != 0; at = (at + 1) & mask) {
    const std::size_t target = home(hosted_[index_[at] - 1].hash);
    if (((at - target) & mask) < ((at - hole) & mask)) continue;
    index_[hole] = index_[at];
    hole = at;
  }
  index_[hole] = 0;
  if (hosted.slot != no_slot) {
    hosted_at_[index_of(hosted.slot)] = 0;
    count(hosted, static_cast<std::uint32_t>(-1));
  }
  names_.release(hosted.name);
  hosted.used = false;
  hosted.slot = no_slot;
  first_ = std::min(first_, to_number(hosted.id));
  while (end_ > 0 && !hosted_[end_ - 1].used) --end_;
  --size_;
}

void HostedMembers::settle(Hosted& hosted, Slot slot) {
  if (hosted.slot == no_slot) count(hosted, 1);
  hosted.slot = slot;
  hosted_at_[index_of(slot)] = to_number(hosted.id) + 1;
}

void HostedMembers::set_leave(Hosted& hosted, LeaveStage stage) {
  const bool counted = hosted.slot != no_slot;
  if (counted) count(hosted, static_cast<std::uint32_t>(-1));
  hosted.leave = stage;
  if (counted) count(hosted, 1);
}

void HostedMembers::count(const Hosted& hosted, std::uint32_t by) {
  if (hosted.leave == LeaveStage::none) staying_ += by;
  if (hosted.leave != LeaveStage::left) present_ += by;
}

Hosted* HostedMembers::find(std::string_view target) {
  // Fast path: most engines host one member, and every ping looks it up.
  if (end_ == 1) return name(hosted_[0]) == target ? &hosted_[0] : nullptr;
  const NameHash hash = hash_name(target);
  for (std::size_t at = home(hash); index_[at] != 0; at = (at + 1) & (index_.size() - 1)) {
    Hosted& hosted = hosted_[index_[at] - 1];
    if (hosted.hash == hash && name(hosted) == target) return &hosted;
  }
  return nullptr;
}

bool HostedMembers::has(NameHash hash) const {
  for (std::size_t at = home(hash); index_[at] != 0; at = (at + 1) & (index_.size() - 1)) {
    if (hosted_[index_[at] - 1].hash == hash) return true;
  }
  return false;
}

Hosted* HostedMembers::representative() {
  const auto stays = [](const Hosted& hosted) {
    return hosted.used && hosted.leave == LeaveStage::none;
  };
  while (lowest_staying_ < end_ && !stays(hosted_[lowest_staying_])) ++lowest_staying_;
  if (lowest_staying_ < end_) return &hosted_[lowest_staying_];
  while (lowest_ < end_ && !hosted_[lowest_].used) ++lowest_;
  return lowest_ < end_ ? &hosted_[lowest_] : nullptr;
}

std::size_t HostedMembers::index_position(const Hosted& hosted) const {
  std::size_t at = home(hosted.hash);
  while (index_[at] != to_number(hosted.id) + 1) at = (at + 1) & (index_.size() - 1);
  return at;
}

}  // namespace starling
