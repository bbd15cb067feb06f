#include "core/engine/memory_budget.h"

#include "core/engine/engine.h"
#include "core/shard/components.h"
#include "core/state/shard_state.h"

namespace starling {

namespace {
constexpr std::size_t name_bytes_typical = 16;
}  // namespace

std::size_t MemoryBudget::reserved_bytes() const {
  std::size_t sum = 0;
  for (const MemoryPart& part : parts) sum += part.reserved_bytes;
  return sum;
}

std::size_t MemoryBudget::row_bytes_reserved() const {
  std::size_t sum = 0;
  for (std::size_t i = 0; i < row_parts; ++i) sum += parts[i].reserved_bytes;
  return sum;
}

std::size_t MemoryBudget::member_bytes() const {
  std::size_t sum = 0;
  for (const MemoryPart& part : parts) sum += part.member_bytes;
  return sum;
}

MemoryBudget budget_of(const EngineOptions& options) {
  const CapacityOptions& capacity = options.capacity;
  const std::uint32_t members = capacity.members_max;
  const std::size_t table = MemberTable::footprint(members, capacity.slab_bytes());
  const std::size_t slab = capacity.slab_bytes();
  Footprint reports;
  reports.make<std::uint8_t>(members);
  reports.make<Slot>(members);

  MemoryBudget budget;
  budget.parts = {{
      {"member rows", table - slab, MemberTable::row_bytes},
      {"names and metadata", slab, Slab::block_bytes(name_bytes_typical)},
      {"probe order", PeerList::footprint(members), sizeof(Slot)},
      {"Serf member state", SerfMembers::footprint(members), SerfMembers::alive_row_bytes},
      {"suspicions", Suspicions::footprint(members), 0},
      {"timers", TimerWheel::footprint(TimerLayout(options).end), 0},
      {"pending member events", reports.total(), 0},
      {"stream sessions", sessions_footprint(options), 0},
      {"rings",
       ring_footprint(capacity.event_ring_bytes) + ring_footprint(capacity.log_ring_bytes) +
           2 * ring_footprint(capacity.command_ring_bytes),
       0},
      // All remaining memory. Per member it holds only bookkeeping: a reference to the member's
      // queued update, the push/pull that listed it as left, its branch of the tree, and a checksum
      // of its last alive message.
      {"queues, events, packets", 0,
       sizeof(std::uint32_t) + sizeof(std::uint8_t) + KnownAlives::member_bytes},
  }};
  budget.parts.back().reserved_bytes = Engine::footprint(options) - budget.reserved_bytes();
  return budget;
}

}  // namespace starling
